/** Which peers a member refuses, and what its status, counters and warnings say about them. */
import test from 'ava'
import type { Member } from '../../../lib/core/protocol/member.js'
import { Admission } from '../../../lib/shell/host/admission.js'
import { lostSlotsOf } from '../../../lib/shell/host/lost-slots.js'
import { Traffic } from '../../../lib/shell/host/traffic.js'
import { Twins } from '../../../lib/shell/host/twins.js'
import { memberOf } from '../transport/support.js'

const FOREIGN = 'it belongs to cluster c2, this member to cluster c1'
const ADVICE =
  'Either side may have the data that you need: `vivarium inspect` shows the log of a stopped member'

test('a peer is refused for its id, its service, its voters or its cluster', (t) => {
  const differ = 'voter lists differ: the peer has 1, 2, 4, this member has 1, 2, 3'
  const rows: [own: Partial<Member>, peer: Partial<Member>, reason: string | undefined][] = [
    [{}, {}, undefined],
    [{}, { replicaId: 1 }, 'it claims to be replica 1, which is this one'],
    [{}, { service: 'a' }, 'it is an instance of "a", and this member is no instance'],
    [{ empty: true }, { empty: true, voterIds: [1, 2, 4] }, differ],
    [{}, { empty: true, voterIds: [1, 2, 4] }, undefined],
    [{}, { voterIds: [1, 2, 4] }, undefined],
    [{}, { clusterId: 'c2' }, FOREIGN],
    [{}, { clusterId: '' }, undefined],
    [{ clusterId: '' }, {}, undefined],
    [{}, { clusterId: 'c2', empty: true }, undefined],
    [{ empty: true }, { clusterId: 'c2' }, undefined],
  ]
  for (const [own, peer, reason] of rows)
    t.is(new Admission([1, 2, 3]).objectionTo(memberOf(1, own), memberOf(2, peer)), reason)
})

test('foreign voters cause one warning, and a failure when no quorum is left', (t) => {
  const warnings: string[] = []
  const admission = new Admission([1, 2, 3], (text) => warnings.push(text))
  const meet = (id: number) => admission.objectionTo(memberOf(1), memberOf(id, { clusterId: 'c2' }))
  meet(2)
  meet(9)
  t.is(admission.foreignMajority(), undefined)
  meet(3)
  t.is(
    admission.foreignMajority(),
    `replica 2 was refused: ${FOREIGN}; replica 3 was refused: ${FOREIGN}. ${ADVICE}`,
  )
  t.deepEqual(warnings, [
    `two ensembles have met, and replica 2 is refused: ${FOREIGN}. Nothing is merged or deleted. ${ADVICE}`,
  ])
  admission.objectionTo(memberOf(1), memberOf(2))
  admission.refused('BAD_PROOF', 'a wrong secret')
  t.is(admission.describe(), `; refused: replica 3: ${FOREIGN}; a wrong secret`)
  admission.linked(memberOf(3))
  t.is(admission.describe(), '')
  for (let number = 3; number < 30; number++)
    admission.objectionTo(memberOf(1), memberOf(2, { clusterId: `c${number}` }))
  t.is(warnings.length, 16)
})

test('the status names only those refusals that a configuration causes', (t) => {
  const admission = new Admission([1])
  for (const refusal of [
    'BAD_CERTIFICATE',
    'BAD_PROOF',
    'PROTOCOL_VERSION',
    'TLS_FAILED',
    'TLS_MISMATCH',
    'UNKNOWN_PEER',
  ] as const) {
    admission.refused(refusal, refusal)
    admission.refused('NOT_A_MEMBER', 'a port scan')
    t.is(admission.describe(), `; refused: ${refusal}`)
  }
})

test('only an observer is refused because another database is linked with its id', (t) => {
  const linked = [memberOf(2), memberOf(4)]
  const peers = [memberOf(4), ...[2, 5, 4].map((id) => memberOf(id, { databaseId: 'other' }))]
  t.deepEqual(
    peers.map((peer) => new Admission([1, 2, 3]).idConflictOf(peer, linked)),
    [undefined, undefined, undefined, 'another process is linked with this id'],
  )
})

test('a conflict of ids causes one warning after three seconds, and is then forgotten', (t) => {
  const warnings: string[] = []
  const twins = new Twins((text) => warnings.push(text))
  for (const now of [1000, 4001, 7000]) twins.refused(now, 'id 4')
  t.deepEqual(warnings, [])
  for (const now of [7001, 7002]) twins.refused(now, 'id 4')
  twins.refused(7003, 'id 5')
  t.deepEqual(warnings, ['id 4. Each member needs its own id'])
  t.deepEqual(
    [10_002, 10_003, 10_004].map((now) => twins.describe(now)),
    ['; id 4; id 5', '; id 5', ''],
  )
})

test('the counters of traffic count links, frames, bytes and refusals', (t) => {
  const traffic = new Traffic()
  traffic.up()
  traffic.up()
  traffic.down()
  for (const bytes of [1, 2, 4]) traffic.received(new Uint8Array(bytes))
  for (const bytes of [8, 16]) traffic.sent(new Uint8Array(bytes))
  traffic.refused('BAD_PROOF')
  t.deepEqual(Object.fromEntries(Object.entries(traffic.counters).filter(([, n]) => n !== 0)), {
    linksUp: 2,
    linksDown: 1,
    framesIn: 3,
    framesOut: 2,
    bytesIn: 7,
    bytesOut: 24,
    'refused.BAD_PROOF': 1,
  })
})

test('a lost quorum is reported when the databases of too many slots are gone', (t) => {
  const status = { id: 1, role: 'looking', voters: [1, 2, 3], connected: [], lastLogged: 5 }
  const lost =
    '. No leader can be elected, because 2 of 3 voters have lost their data (2, 3). If their files still exist, as on a volume that is not mounted, start them with those files. ' +
    'Otherwise stop all members, and run `vivarium recover` on the one for which `vivarium inspect` shows the newest log, or restore a newer backup. ' +
    'Writes that only the lost voters had are then missing'
  const voteless = 'replica 2 (its data is lost: it has no vote until a leader refills it)'
  const rows: [changes: object, databases: number[], text: string][] = [
    [{}, [1], lost],
    [{}, [1, 2], ''],
    [{}, [], ''],
    [{ role: 'following' }, [1], ''],
    [{ lastLogged: 0 }, [1], ''],
    [{ waitingFor: lost }, [1], ''],
    [{ connected: [2] }, [1], ''],
    [{ connected: [2], waitingFor: voteless }, [1, 2], lost],
    [
      { voters: [1, 2, 3, 4] },
      [1, 4],
      '. No leader can be elected, because 2 of 4 voters have lost their data (2, 3). A voter without a link may have the newest data, so start it first. If it is gone for good, see "Recovering from a lost quorum" in docs/running/backup.md',
    ],
  ]
  for (const [changes, databases, text] of rows)
    t.is(
      lostSlotsOf({ ...status, ...changes } as never, (id) => databases.includes(id)),
      text,
    )
})
