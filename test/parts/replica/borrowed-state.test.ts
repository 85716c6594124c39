/** A state that a replica takes from elsewhere: another replica of its thread, or a backup. */
import test from 'ava'
import { CONFIG_PATH } from '../../../lib/core/protocol/voter-list.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { loadState } from '../../../lib/core/replica/load.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import { warmStartOf } from '../../../lib/core/replica/warm-start.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { Journal } from '../../../lib/core/zab/journal.js'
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
