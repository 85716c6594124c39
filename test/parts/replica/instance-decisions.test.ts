/** When instances found an ensemble, revive one or leave it, and what they tell the operator. */
import test from 'ava'
import type { NodeDescriptor } from '../../../lib/core/protocol/descriptor.js'
import { ArchiveGate } from '../../../lib/core/replica/instance/archive-gate.js'
import { Founding } from '../../../lib/core/replica/instance/founding.js'
import { Leave } from '../../../lib/core/replica/instance/leave.js'
import { continues } from '../../../lib/core/replica/instance/lineage.js'
import {
  missingIn,
  nameWarningOf,
  peersOf,
  warningOf,
} from '../../../lib/core/replica/instance/neighbors.js'
import { Revival } from '../../../lib/core/replica/instance/revival.js'

/** The cluster `c` after a revival at epoch 2 and zxid 50. */
const REVIVED = '0123456789abcdef-c-2-50'

function member(id: number, changes: Partial<NodeDescriptor> = {}): NodeDescriptor {
  return {
    service: 's',
    id,
    incarnationKey: id,
    address: `host${id}`,
    clusterId: 'c',
    hasData: true,
    epoch: 2,
    zxid: 50,
    voter: true,
    leader: undefined,
    founders: undefined,
    known: [],
    ...changes,
  }
}

function empty(id: number, founders?: number[]): NodeDescriptor {
  return member(id, { clusterId: '', hasData: false, voter: false, zxid: 0, founders })
}

function rosterOf(uncertainty?: string, otherServices: NodeDescriptor[] = []): never {
  return { uncertainty: () => uncertainty, otherServices } as never
}

function founding(options: object = {}): Founding {
  return new Founding(2, { mainId: 2, founders: 2, size: 3, ...options } as never)
}

test('an empty instance says why it founds no ensemble', (t) => {
  const leader = (id: number, changes = {}) => member(id, { leader: id, ...changes })
  const tooFew =
    'an ensemble to join, or 2 empty instances to found one (there are 1; the option `founders` sets that number, or VIVARIUM_FOUNDERS for `open`)'
  const rows: [options: object, roster: never, found: NodeDescriptor[], waitingFor: string][] = [
    [{}, rosterOf(), [leader(1, { epoch: 3 }), leader(3)], 'a link to the leader at host1'],
    [
      {},
      rosterOf(),
      [leader(1), leader(3, { clusterId: 'd' })],
      'one of two ensembles to end: their leaders are at host1 and host3, and it joins neither',
    ],
    [
      {},
      rosterOf(),
      [member(1, { hasData: false, leader: 3 })],
      'a leader of the ensemble to which the instance at host1 belongs (`vivarium status` there shows why it has none)',
    ],
    [
      {},
      rosterOf(undefined, [member(4, { isNamed: true }), member(5)]),
      [],
      'an ensemble with its own name: the listed instance at host5 has another',
    ],
    [{ isNamed: true }, rosterOf('a lookup', [member(5)]), [], 'a lookup'],
    [
      { founders: 0 },
      rosterOf(),
      [],
      'an ensemble to join: it has found none, and `founders` is 0',
    ],
    [{}, rosterOf(), [empty(1)], tooFew],
    [{ mainId: 9 }, rosterOf(), [empty(1, [])], tooFew],
  ]
  for (const [options, roster, found, waitingFor] of rows)
    t.deepEqual(founding(options).propose(0, roster, found), {
      founders: [],
      isAgreed: false,
      waitingFor,
      ...(waitingFor.startsWith('an ensemble to join') && { lacksInstances: true }),
    })
})

test('the lowest ids found an ensemble when all of them propose the same list', (t) => {
  const all = [1, 2, 3]
  for (const [size, found, founders, isAgreed] of [
    [3, [empty(4, all), empty(3, all), empty(1, all)], all, true],
    [3, [empty(4, all), empty(3, [2, 3]), empty(1, all)], all, false],
    [3, [empty(10, [2, 10])], [2, 10], true],
    [1, [empty(1, [])], [1], false],
  ] as const)
    t.deepEqual(founding({ size }).propose(0, rosterOf(), found), {
      founders,
      isAgreed,
      waitingFor: `instances ${founders.join(', ')} to found an ensemble`,
    })
})

test('an instance founds nothing for thirty seconds after it has seen data', (t) => {
  const own = founding({ founders: 1 })
  own.propose(1000, rosterOf(), [member(1)])
  t.is(own.propose(30_999, rosterOf(), []).waitingFor, 'an ensemble that it has seen a moment ago')
  t.true(own.propose(31_000, rosterOf(), []).isAgreed)
})

test('a founder waits for its archive, and asks it one question at a time', (t) => {
  const effects: unknown[] = []
  const gate = new ArchiveGate(2, (effect) => effects.push(effect))
  const proposal = { founders: [2, 3], isAgreed: true, waitingFor: 'others' }
  const step = (now: number, founders = [2, 3]) => [
    gate.pass(now, { ...proposal, founders }).waitingFor,
    ...effects.splice(0),
  ]
  t.deepEqual(step(0, [1, 3]), ['others'])
  t.deepEqual(step(0), ['its archive', { kind: 'askArchive', isFirst: true }])
  t.deepEqual(gate.pass(900, proposal), {
    founders: [],
    isAgreed: false,
    waitingFor: 'its archive',
  })
  gate.onVerdict(1000, { kind: 'wait', waitingFor: 'a claim' })
  t.deepEqual(step(1499), ['a claim'])
  t.deepEqual(step(1500, [1, 2]), ['a claim', { kind: 'askArchive', isFirst: false }])
  gate.onVerdict(2000, { kind: 'empty' })
  t.deepEqual(gate.pass(2000, proposal), proposal)
  step(2000, [1, 3])
  t.deepEqual(step(2000), ['its archive'], 'a verdict ends when the instance is no founder')
  const restored = { kind: 'restored', warning: 'it is old' } as never
  gate.onVerdict(3000, restored)
  t.is(gate.takeRestored(), undefined)
  gate.onVerdict(3000, restored)
  step(3000)
  t.deepEqual([gate.takeRestored(), gate.takeRestored()], [restored, undefined])
  t.deepEqual(effects, [{ kind: 'warn', text: 'it is old' }])
})

test('only the survivor with the newest state revives an ensemble without a quorum', (t) => {
  const observer = { voter: false }
  const isNewer = (id: number) =>
    `the replica at host${id} has the newest state, so only its instance can`
  for (const [found, refusal] of [
    [[], undefined],
    [[member(3, { clusterId: 'd', leader: 3 })], undefined],
    [[member(3, observer), member(4)], undefined],
    [[member(1, { ...observer, zxid: 49 })], undefined],
    [[member(1, observer)], isNewer(1)],
    [[member(4, { zxid: 51 })], isNewer(4)],
    [[member(4, { epoch: 3, zxid: 1 })], isNewer(4)],
    [[member(3)], 'a majority of the voters answers'],
    [[member(3, { leader: 1 })], 'the instance at host3 has a leader'],
    [[member(3, { clusterId: REVIVED })], 'the instance at host3 has been revived already'],
  ] as const) {
    const revival = new Revival()
    revival.see(1000, member(2), found, [1, 2, 3])
    t.is(revival.refusal(6999, member(2), 0, 0), refusal)
    t.is(revival.refusal(7000, member(2), 0, 0), undefined)
  }
})

test('a revival needs data, and waits for the leases of the lost leader', (t) => {
  for (const [own, leaderlessSince, refusal] of [
    [member(1), undefined, 'the ensemble has a leader'],
    [empty(1), 0, 'this instance has no data'],
    [member(1), 1001, 'the locks of the lost leader may hold for 4000 ms after its end'],
    [member(1), 1000, undefined],
  ] as const)
    t.is(new Revival().refusal(5000, own, leaderlessSince, 4000), refusal)
})

test('a revived ensemble continues the members that are not ahead of its survivor', (t) => {
  const changes = [{}, { epoch: 1, zxid: 99 }, { zxid: 51 }, { epoch: 3 }, { clusterId: 'd' }]
  t.deepEqual(
    changes.map((change) => continues(REVIVED, member(1, change))),
    [true, true, false, false, false],
  )
})

test('an instance links with the voters, and without a leader with those who may elect one', (t) => {
  const locations = [1, 2, 4, 5, 6].map((id) => ({ id, address: `host${id}` }))
  locations.push({ id: 1, address: '' })
  const found = [member(4), member(5, { voter: false }), member(6, { clusterId: 'd', leader: 6 })]
  for (const [own, others, ids] of [
    [member(2, { leader: 1 }), found, [1]],
    [member(2), found, [1, 4]],
    [empty(2), found, [1, 6]],
    [empty(2), [...found, member(5, { leader: 5 })], [1]],
  ] as const)
    t.deepEqual(
      [...peersOf(own, others, [3, 2, 1], locations)],
      ids.map((id) => [id, `host${id}`]),
    )
  const peers = new Map([1, 2, 3, 4].map((id) => [id, `host${id}`]))
  t.is(
    missingIn(peers, [1, 2, 3], (id) => id === 2),
    'replica 1 at host1, replica 3 at host3',
  )
})

test('an instance warns of its twin, of a second ensemble and of another name', (t) => {
  t.deepEqual(warningOf(member(1), member(1, { incarnationKey: 7, address: 'copy' })), {
    topic: 'twin',
    text: 'the instance at copy has the same id as this one (1), so one directory is probably a copy of the other. Their data and their locks may be separate. End one of them, and give each instance a directory of its own',
  })
  const [foreign, revived] = [member(2, { clusterId: 'd' }), member(2, { clusterId: REVIVED })]
  t.deepEqual(warningOf(member(1), foreign), {
    topic: 'd',
    text: 'this service has two ensembles, with separate data and locks: this instance belongs to c, and the one at host2 to d. Nothing is merged or deleted. Make a backup of both, and choose one. End all instances of the other at once, and only then start empty ones in their place',
  })
  t.is(warningOf(member(1, { leader: 1 }), revived)?.topic, REVIVED)
  for (const other of [member(1), member(2), revived, { ...foreign, hasData: false }])
    t.deepEqual([warningOf(member(1), other), warningOf(other, member(1))], [undefined, undefined])

  const named = member(2, { service: 'x', isNamed: true })
  t.deepEqual(nameWarningOf(empty(1), [named]), {
    topic: 'name x',
    text: 'the listed instance at host2 has data under the name "x", and this one has the name "s", so they share nothing. The default of `name` (VIVARIUM_NAME) is the host name in `discover`. If both are one service, keep that instance running, and give this one the same name. Otherwise give this one a `name` of its own',
  })
  t.is(nameWarningOf({ ...empty(1), isNamed: true }, [named]), undefined)
  t.is(nameWarningOf(member(1), [named]), undefined)
})

test('a leaving instance waits half a second for a lookup, and five for a newcomer', (t) => {
  for (const [listedAt, hasNewcomer, waitMs] of [
    [999, false, 500],
    [1000, true, 5000],
    [1000, false, 0],
  ] as const) {
    const roster = { listedAt, hasNewcomer, refresh: () => {} }
    const leave = new Leave({} as never, roster as never, () => {})
    t.false(leave.awaitsSuccessor(1000))
    for (const now of [1000, 1200]) leave.begin(now)
    t.is(leave.awaitsSuccessor(999 + Math.max(waitMs, 1)), waitMs > 0)
    t.false(leave.awaitsSuccessor(1000 + waitMs))
  }
})

test('only the last instance without an archive warns that it has the only copy', (t) => {
  const warningFor = (dir: string) => ({
    kind: 'warn',
    text: `the last instance ends, and no other has taken over. The only copy of the data may be in ${dir}. Keep the directories of the instances that ended last, and start them together`,
  })
  for (const [options, isLast, warnings] of [
    [{ dir: '/d' }, true, [warningFor('/d')]],
    [{}, true, [warningFor('its directory')]],
    [{ hasArchive: true }, true, []],
    [{}, false, []],
  ] as const) {
    const effects: unknown[] = []
    const roster = { refresh: () => {} } as never
    const leave = new Leave(options as never, roster, (effect) => effects.push(effect))
    leave.end(true)
    leave.begin(0)
    leave.end(isLast)
    leave.end(isLast)
    t.deepEqual(effects, [...warnings, { kind: 'left' }])
  }
})
