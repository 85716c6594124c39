/** Which txns an established leader proposes, how many at a time, and when it asks for a ping. */
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { Proposer } from '../../../lib/core/replica/leader/proposer.js'
import { VoterChanges } from '../../../lib/core/replica/leader/voter-change.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'

const FIRST = makeZxid(1, 1)

/** The leader of an empty tree, which may have three undecided proposals. */
function scene(options = {}, txnBytes = 1) {
  const meta = { acceptedEpoch: 1, currentEpoch: 1, registry: { asOf: 0, voters: [] } }
  const disk = { meta, base: 0, entries: [] }
  const history = new History<Txn>(disk as never, 0, new Journal(), () => txnBytes)
  const [tree, pings] = [new Tree(), [] as number[]]
  const leading = {
    canPropose: true,
    get nextZxid() {
      return FIRST + history.length
    },
    propose: (zxid: number, txn: Txn) => history.append([{ zxid, txn }]),
    pingAt: (time: number) => pings.push(time),
    pings: 0,
  }
  const all = { bounds: { ...DEFAULT_BOUNDS, outstandingProposalsMax: 3 }, ...options }
  const proposer = new Proposer(0, leading as never, history, tree, all, {} as never)
  /** Proposes and commits at that time, and returns the kinds of the txns. */
  const step = (mono = 0): string[] => {
    proposer.propose({ mono, wall: 0 })
    return history.commit(history.lastZxid).map((entry) => {
      proposer.applied(mono, entry, tree.apply(entry, 'strict').changes)
      return entry.txn.body.kind
    })
  }
  let number = 0
  const open = (incarnationKey = 5, changes = {}, now = 0): void => {
    const origin = { replica: 2, incarnationKey, view: 1, number: ++number }
    proposer.receive(now, [{ kind: 'createSession', origin, timeoutMs: 1000, ...changes }])
  }
  const register = (incarnationKey: number, vote = false, databaseId = 'a'): string[] => {
    const member = { replicaId: 2, databaseId, incarnation: incarnationKey, incarnationKey }
    proposer.register({ ...member, process: undefined }, vote)
    return step()
  }
  return { proposer, history, pings, step, open, register }
}

test('requests wait while too many proposals are undecided, or the log exceeds 128 MiB', (t) => {
  for (const [txnBytes, later] of [
    [2 ** 25, 3],
    [2 ** 25 + 1, 0],
  ] as const) {
    const { proposer, history, step, open } = scene({}, txnBytes)
    open()
    step()
    for (let count = 0; count < 7; count++) open()
    for (const mono of [0, 1]) proposer.propose({ mono, wall: 0 })
    t.is(history.length, 4)
    step()
    t.is(step().length, later)
  }
})

test('a member is registered once, and its restart ends its sessions unless directories may be copies', (t) => {
  for (const [options, databaseId, kinds] of [
    [{}, 'a', ['closeSession', 'register']],
    [{}, 'b', ['register']],
    [{ instance: {} }, 'a', ['register']],
  ] as const) {
    const { step, open, register } = scene(options)
    open()
    step()
    t.deepEqual([register(5), register(5), register(5, true)], [['register'], [], ['register']])
    t.deepEqual(register(6, false, databaseId), [...kinds])
  }
})

test('a process owns only its local sessions, and its end closes each of them once', (t) => {
  const { proposer, step, open, register } = scene()
  register(5)
  open(5, { password: new Uint8Array(16) })
  open(6)
  step()
  t.deepEqual(proposer.owners(), [])
  open()
  step()
  t.deepEqual(proposer.owners(), [{ replica: 2, incarnationKey: 5, process: undefined }])
  t.deepEqual(
    [3, 2, 2].map((replica) => proposer.processGone(replica, 5)),
    [0, 1, 0],
  )
  t.deepEqual(step(), ['closeSession'])
})

test('a session needs a ping at once for its first heartbeat, and otherwise in a tenth of its timeout', (t) => {
  const { proposer, pings, step, open } = scene()
  open()
  step(10)
  proposer.report(20, [[FIRST, 1]], 'self')
  proposer.confirm(1)
  proposer.report(30, [[FIRST, 2]], 'self')
  t.deepEqual([proposer.expire(40), pings], [0, [110, 20, 140]])
})

test('a session outlives its timeout if its client attaches it again before its end is proposed', (t) => {
  const { proposer, step, open } = scene()
  const password = new Uint8Array(16)
  open(5, { password })
  step()
  open(6, { password, attach: { session: FIRST, from: FIRST } }, 500)
  t.deepEqual([proposer.nextExpiry, proposer.expire(1500)], [1500, 1])
  t.deepEqual([step(1600), proposer.nextExpiry], [['attachSession'], 2600])
  t.deepEqual([proposer.expire(2600), step(2600)], [1, ['closeSession']])
})

test('the list of members has at most 64 voters and 255 observers', (t) => {
  const addressOf = (id: number): string => `tcp://host:${id}`
  for (const [voters, observers, isObserver, expected] of [
    [63, 0, false, 'NEW_CONFIG_NO_QUORUM'],
    [64, 0, false, 'BAD_ARGUMENTS'],
    [64, 254, true, 'propose'],
    [1, 255, true, 'BAD_ARGUMENTS'],
  ] as const) {
    const servers = Array.from({ length: voters + observers }, (_, at) => {
      return { id: at + 1, address: addressOf(at + 1), isObserver: at >= voters }
    })
    const voterIds = servers.slice(0, voters).map(({ id }) => id)
    const history = { registry: { isChangedAfter: () => false } }
    const zab = { links: { all: () => [] }, history, voterIds, options: { id: 1 } }
    const leading = { learners: [], isQuorumOf: () => true }
    const changes = new VoterChanges(zab as never, leading as never, { servers })
    const add = { id: 999, address: addressOf(999), isObserver }
    const body = { kind: 'reconfigure', add, remove: undefined, version: -1 } as const
    const decision = changes.judge(new Tree() as never, body, [{ scheme: 'super', id: '' }], FIRST)
    t.is(decision.kind === 'refuse' ? decision.code : decision.kind, expected)
  }
})

test('the lease of an attached session begins again when that txn is applied', (t) => {
  const { proposer, step, open } = scene()
  const password = new Uint8Array(16)
  open(5, { password })
  step()
  open(6, { password, attach: { session: FIRST, from: FIRST } }, 500)
  t.deepEqual(step(900), ['attachSession'])
  t.deepEqual([proposer.expire(1899), proposer.expire(1900)], [0, 1])
})
