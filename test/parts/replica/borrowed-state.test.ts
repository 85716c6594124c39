/** A state that a replica takes from elsewhere: another replica of its thread, or a backup. */
import test from 'ava'
import { CONFIG_PATH } from '../../../lib/core/protocol/voter-list.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { loadState } from '../../../lib/core/replica/load.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import { SharedTree } from '../../../lib/core/replica/shared-tree.js'
import { warmStartOf } from '../../../lib/core/replica/warm-start.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import { Leading } from '../../../lib/core/zab/leading.js'
import { Leader, create, setData } from '../tree/leader.js'

const at = (counter: number): number => makeZxid(7, counter)
const META = {
  clusterId: 'c',
  acceptedEpoch: 7,
  currentEpoch: 7,
  registry: { asOf: 0, voters: [] },
}

/** Five txns: a session, and its writes. */
function logOf(path = '/c'): Leader['log'] {
  const leader = new Leader()
  const session = leader.openSession()
  for (const each of ['/a', '/b', path])
    leader.submit(session, create(each, { ephemeral: each === '/b' }))
  leader.submit(session, setData(CONFIG_PATH, 'voters'), [{ scheme: 'super', id: '' }])
  return leader.log
}

function diskOf(decided: number, changes: object = {}): Recovered {
  return { meta: META, base: 0, entries: logOf(), decided: at(decided), ...changes } as never
}

const load = (recovered: Recovered) => loadState(recovered, new Journal(), undefined, undefined)

test('a warm start needs the same cluster, and the same txn where the two logs join', (t) => {
  const { shared } = load(diskOf(4))
  const end = diskOf(3, { entries: logOf().slice(2) })
  t.deepEqual(warmStartOf(end, shared)?.entries, logOf())
  t.is(warmStartOf(diskOf(5), shared)?.warmStart?.joinPoint, at(4))
  for (const disk of [
    diskOf(2, { entries: logOf().slice(2) }),
    diskOf(4, { entries: logOf('/other') }),
    diskOf(3, { meta: { ...META, clusterId: 'd' } }),
  ])
    t.is(warmStartOf(disk, shared), undefined)
})

test('a replica behind a shared tree pins the log, and compares its txns with the applied ones', (t) => {
  const first = load(diskOf(4)).shared
  const { shared, history } = load(warmStartOf(diskOf(2), first)!)
  t.deepEqual(
    [shared.isBehind, first.users, first.pinned, shared.pinned],
    [true, 2, at(2), Infinity],
  )
  t.deepEqual(shared.entriesAfter(at(1)), logOf().slice(1, 4))
  t.false(shared.catchUp({ history } as never), 'only a leader must catch up')
  t.deepEqual([shared.commit(logOf()[2]!), first.pinned], [undefined, at(3)])
  t.throws(() => shared.commit(logOf('/other')[3]!), {
    name: 'SharingEndedError',
    message: /^the other replica of this process does not confirm txn \S+$/,
  })
  shared.leave()
  t.is(first.users, 1)
})

test('a txn that does not fit a shared tree ends the sharing for all of its replicas', (t) => {
  const { shared } = load(diskOf(4))
  const entries = logOf().with(4, { ...logOf()[1]!, zxid: at(5) })
  t.throws(() => load(warmStartOf(diskOf(5, { entries }), shared)!), { name: 'DivergenceError' })
  t.is(shared.users, 1)
  t.throws(() => shared.check(), {
    message: 'the other replica of this process has found a wrong state',
  })
})

test('a restored state has the log after its fuzzy snapshot, and no sessions or voters', (t) => {
  const [log, tree, restoration] = [logOf(), new Tree(), new Restoration()]
  for (const entry of log.slice(0, 2)) tree.apply(entry, 'strict')
  const walk = tree.walk(at(2))
  restoration.znodes(walk.next(1))
  tree.apply(log[2]!, 'strict')
  restoration.znodes(walk.next(Infinity))
  restoration.tail(tree.tail(at(2)))
  restoration.log(log)
  t.deepEqual(
    [restoration.tree.digest, restoration.lastTime],
    [log[4]!.txn.digest, log[4]!.txn.time],
  )
  restoration.endSessions(99, 9)
  const { tree: restored } = restoration
  t.deepEqual(
    [restored.sessions.size, restored.get('/b'), restored.get('/c')?.czxid],
    [0, undefined, at(4)],
  )
  t.like(restored.get(CONFIG_PATH)?.stat, {
    dataLength: 0,
    version: 2,
    mtime: 99,
    mzxid: makeZxid(9, 2),
  })
  restoration.endSessions(99, 10)
  t.is(restored.lastZxid, makeZxid(9, 2), 'an empty list needs no txn')
})

test('a warm start borrows 16,384 entries, and the registrations of the earlier ones', (t) => {
  const row = { replica: 2, databaseId: 'db-2', incarnation: 1, incarnationKey: 2 }
  const entries = Array.from({ length: 16_390 }, (_, index) => {
    const registration = index === 1 ? { ...row, vote: true } : undefined
    return { zxid: at(index + 1), txn: { digest: index }, registration }
  })
  const startOf = (base: number, asOf: number, otherAsOf = 0) => {
    const meta = { ...META, registry: { asOf: otherAsOf, voters: [] } }
    const other = new History<Txn>({ meta, base: 0, entries } as never, 0, new Journal(), () => 1)
    const shared = SharedTree.of({ lastZxid: other.lastZxid } as never, other, undefined)
    const own = { ...META, registry: { asOf, voters: [], voterIds: [1] } }
    const end = { meta: own, base, entries: entries.slice(-1), decided: other.lastZxid }
    const start = warmStartOf(end as never, shared)
    return start && [start.base, start.entries.length, start.meta.registry]
  }
  t.deepEqual(startOf(0, 0), [at(6), 16_384, { asOf: at(6), voters: [row], voterIds: [1] }])
  t.deepEqual(startOf(0, at(6)), [at(6), 16_384, { asOf: at(6), voters: [], voterIds: [1] }])
  t.deepEqual(startOf(at(9), 0), [at(9), 16_381, { asOf: 0, voters: [], voterIds: [1] }])
  t.truthy(startOf(0, 0, at(16_390)))
  t.is(startOf(0, 0, at(16_391)), undefined, 'the other registry is ahead of the join point')
  t.truthy(startOf(0, at(16_391)))
})

test('an elected leader commits its log up to the shared tree, unless another has led since', (t) => {
  const catchUp = (decided: number, isEstablished: boolean, entries = logOf()) => {
    const { shared, history } = load(
      warmStartOf(diskOf(decided, { entries }), load(diskOf(4)).shared)!,
    )
    const role = Object.create(Leading.prototype, { isEstablished: { value: isEstablished } })
    const delivered: number[] = []
    const deliver = (zxid: number) => delivered.push(zxid)
    return [shared.catchUp({ role, history, deliver } as never), ...delivered]
  }
  t.deepEqual([catchUp(2, false), catchUp(4, true)], [[true, at(4)], [false]])
  const message = 'another leader has served the other replica of this process'
  t.throws(() => catchUp(2, true), { message })
  t.throws(() => catchUp(2, false, logOf().slice(0, 3)), { message })
})

test('a replica behind a shared tree pins 96 MiB at most, and nothing that is trimmed', (t) => {
  for (const [approximateBytes, base, pinned, lacking] of [
    [48 * 2 ** 20, 2, at(2), 2],
    [48 * 2 ** 20 + 1, 2, Infinity, 2],
    [1, 3, Infinity, undefined],
  ] as const) {
    const entries = logOf().map(({ zxid, txn }) => ({ zxid, txn: { ...txn, approximateBytes } }))
    const first = load(diskOf(4, { entries }))
    const { shared } = load(warmStartOf(diskOf(2), first.shared)!)
    first.history.trim(at(base))
    t.deepEqual([first.shared.pinned, shared.entriesAfter(at(2))?.length], [pinned, lacking])
  }
})
