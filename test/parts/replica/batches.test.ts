/** Which txns a replica passes on or stores at once, and which wait for a batch. */
import test from 'ava'
import { keyOfWatch } from '../../../lib/core/protocol/watch-keys.js'
import { DiskBatches } from '../../../lib/core/replica/disk-batches.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import { DirectLinks } from '../../../lib/core/replica/leader/direct-links.js'
import { Waiters } from '../../../lib/core/replica/leader/waiters.js'
import { DEFAULT_REPLICA_TIMING as timing } from '../../../lib/core/replica/options.js'
import { Following } from '../../../lib/core/zab/following.js'
import { Journal } from '../../../lib/core/zab/journal.js'

/** Each txn has one byte, so a zxid is also a position in bytes. */
const bytesBetween = (from: number, to: number): number => to - from
const keysOf = (path: string) => ({ added: [keyOfWatch(path, 'znode')], removed: [] })
const NO_KEYS = { added: [], removed: [] }

/** Replica 1 has used up the burst for its Views, which watch /own. Its learners are 2 and 3. */
function busyLeader() {
  const history = { committed: 0, bytesBetween }
  const learners = [2, 3].map((id) => {
    return { id, link: { link: id }, phase: 'serving', needed: 0, commitSent: 17 }
  })
  const leading = { learners, batchAt: Infinity }
  const zab = { history, options: { id: 1 } }
  const own = new Set(keysOf('/own').added)
  const waiters = new Waiters(
    zab as never,
    leading as never,
    own,
    new DirectLinks(history as never, () => undefined),
    timing.pace!,
  )
  const apply = (owner?: number | 'all', path = '/other'): void =>
    waiters.applied(
      { zxid: ++history.committed, txn: { body: { kind: 'sync' } } as never },
      owner,
      [{ kind: 'data', path, parent: '/' }],
    )
  while (history.committed < 17) {
    apply()
    waiters.releaseToViews(0)
  }
  return { history, leading, waiters, apply, needed: () => learners.map(({ needed }) => needed) }
}

test('a learner needs the txns of its sessions and of its watches, and those that follow them', (t) => {
  for (const [owner, path, expected] of [
    [undefined, '/a', [19, 17]],
    [3, '/other', [17, 19]],
    ['all', '/other', [19, 19]],
    [1, '/own', [17, 17]],
  ] as const) {
    const { waiters, apply, needed } = busyLeader()
    waiters.onWatching(2, keysOf('/a'))
    waiters.onWatching(3, NO_KEYS)
    apply(owner, path)
    apply()
    t.deepEqual(needed(), [...expected])
  }
})

test('a new watch or a sync of a learner ends its wait, and a removed watch does not', (t) => {
  const { leading, waiters, apply, needed } = busyLeader()
  leading.learners[1]!.phase = 'synchronized'
  for (const link of [2, 3, 4]) waiters.onWatching(link, keysOf('/a'))
  apply()
  waiters.onWatching(2, { added: [], removed: keysOf('/a').added })
  apply(3, '/a')
  t.deepEqual(needed(), [17, 0])
  waiters.onWatching(2, keysOf('/b'))
  waiters.onSync(2, 18)
  waiters.onSync(3, 18)
  t.deepEqual([needed(), waiters.releaseToViews(0)], [[19, 18], 17])
})

test("a leader's Views wait for a batch unless they need a txn, or lack 64 KiB", (t) => {
  const rows: [(scene: ReturnType<typeof busyLeader>) => unknown, isHeld: boolean][] = [
    [({ apply }) => apply(2), true],
    [({ apply }) => apply(1), false],
    [({ apply }) => apply('all'), false],
    [({ apply }) => [apply(2, '/own'), apply(2)], false],
    [({ waiters }) => waiters.onViewsWatching(NO_KEYS), true],
    [({ waiters }) => waiters.onViewsWatching(keysOf('/a')), false],
    [({ waiters }) => waiters.onSync('self', 17), true],
    [({ waiters }) => waiters.onSync('self', 18), false],
    [({ history }) => (history.committed = 17 + 65_535), true],
    [({ history }) => (history.committed = 17 + 65_536), false],
  ]
  for (const [act, isHeld] of rows) {
    const scene = busyLeader()
    const { waiters } = scene
    scene.apply()
    act(scene)
    const expected = isHeld ? [17, 5] : [Infinity, Infinity]
    t.deepEqual([waiters.releaseToViews(4), waiters.deadline], expected, String(act))
    scene.leading.batchAt = 3
    t.deepEqual([waiters.deadline, waiters.releaseToViews(5)], [3, Infinity])
  }
})

/** An observer that has used up the burst for its disk at the time 0, and has one more append. */
function busyObserver() {
  const role = Object.create(Following.prototype, { isServing: { value: true, writable: true } })
  const history = { durableZxid: 0, lastZxid: 1, bytesBetween }
  const zab = { history, role, isBound: false, options: { timing, windowBytes: 2 ** 24 } }
  const journal = new Journal<Write>()
  const batches = new DiskBatches(zab as never, journal)
  for (let count = 0; count < 17; count++) {
    journal.write({ kind: 'append', entries: [] })
    batches.takeDue(0)
  }
  return { zab, journal, batches }
}

test('only a served observer delays its appends, by 200 ms, and up to 256 KiB or half a window', (t) => {
  const rows: [(scene: ReturnType<typeof busyObserver>) => unknown, waits: boolean][] = [
    [({ journal }) => journal.write({ kind: 'append', entries: [] }), true],
    [({ journal }) => journal.write({ kind: 'trim', upTo: 1 }), false],
    [({ zab }) => (zab.isBound = true), false],
    [({ zab }) => (zab.role.isServing = false), false],
    [({ zab }) => (zab.history.lastZxid = 262_143), true],
    [({ zab }) => (zab.history.lastZxid = 262_144), false],
    [({ zab }) => (zab.options.windowBytes = 3), true],
    [({ zab }) => (zab.options.windowBytes = 2), false],
  ]
  for (const [act, waits] of rows) {
    const scene = busyObserver()
    const { batches } = scene
    act(scene)
    const seen = [batches.takeDue(199).length, batches.deadline, batches.takeDue(200).length]
    t.deepEqual(seen, waits ? [0, 200, 1] : [1, Infinity, 0], String(act))
  }
})

test('delayed appends can be stored early, but not with the writes of an unfinished step', (t) => {
  const writes = [{ kind: 'append', entries: [] }]
  t.deepEqual(busyObserver().batches.takeWaiting(), [{ kind: 'persist', ticket: 17, writes }])
  const { journal, batches } = busyObserver()
  journal.write({ kind: 'trim', upTo: 1 })
  t.deepEqual(batches.takeWaiting(), [])
})
