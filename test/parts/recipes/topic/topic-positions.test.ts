// `PositionTracker`: a client's position in a topic, also where sequence numbers overflow.
import test from 'ava'
import { nameOf } from '../../../../lib/core/protocol/path.js'
import {
  SEQUENCE_MODULUS,
  ZOOKEEPER_SEQUENCE_HIGH,
  ZOOKEEPER_SEQUENCE_LAST,
} from '../../../../lib/core/protocol/sequence.js'
import type { Stat } from '../../../../lib/core/protocol/stat.js'
import { keptPath, subscribersPath } from '../../../../lib/recipes/topic/topic-messages.js'
import { PositionTracker } from '../../../../lib/recipes/topic/topic-positions.js'

const PATH = '/messages'

/** The stat that a client gets of a znode that has had `created` children. */
function statOf(created: number, fields: Partial<Stat> = {}): Stat {
  const zxids = { czxid: 1, mzxid: 1, pzxid: 2, ctime: 0, mtime: 0 }
  const versions = { version: 0, aversion: 0, cversion: (2 * created) | 0 }
  return { ...zxids, ...versions, ephemeralOwner: 0, dataLength: 0, numChildren: 0, ...fields }
}

interface Tracked {
  readonly tracker: PositionTracker
  readonly cache: Map<string, Stat>
  readonly keep: (path: string, zxid: number) => void
}

function startAt(created: number, server: 'gateway' | 'zookeeper' = 'gateway'): Tracked {
  const cache = new Map([[PATH, statOf(created)]])
  const tracker = new PositionTracker(PATH, {
    statOf: (path) => cache.get(path) ?? null,
    isZooKeeper: () => server === 'zookeeper',
  })
  tracker.onServerStat(statOf(created))
  const keep = (path: string, czxid: number): void => {
    cache.set(path, statOf(0, { czxid }))
    tracker.onCreated(nameOf(path))
  }
  return { tracker, cache, keep }
}

for (const first of [5, SEQUENCE_MODULUS - 1, 3 * SEQUENCE_MODULUS + 5])
  test(`a position at a gateway moves from ${first} past the newest kept write`, (t) => {
    const { tracker, keep } = startAt(first)
    keep(keptPath(PATH, first + 1), 11)
    keep(keptPath(PATH, first), 10)
    const now = { created: first + 2, countedZxid: 11 }
    t.like(tracker.advance(), { before: { created: first }, now, listed: undefined })
    tracker.onServerStat(statOf(first + 3))
    t.like(tracker.advance(), { before: now, now: { created: first + 3 }, hasUnseen: false })
  })

test('a position passes a set after unseen writes only once the server has counted them', (t) => {
  const { tracker, cache, keep } = startAt(5)
  keep(keptPath(PATH, 5), 10)
  tracker.onDeleted(nameOf(keptPath(PATH, 5)))
  cache.set(PATH, statOf(6))
  t.like(tracker.advance(), { now: { created: 5 }, hasUnseen: true })
  const overwritten = statOf(6, { mzxid: 12, version: 1 })
  cache.set(PATH, overwritten)
  t.is(tracker.advance(), undefined)
  tracker.onServerStat(overwritten)
  t.like(tracker.advance(), { before: { created: 5 }, now: { created: 6 }, hasUnseen: false })
})

test('a position in a deleted or recreated znode needs the stat of the server', (t) => {
  const { tracker, cache } = startAt(ZOOKEEPER_SEQUENCE_HIGH, 'zookeeper')
  t.deepEqual(tracker.advance()?.listed, [])
  cache.delete(PATH)
  t.is(tracker.advance(), undefined)
  const recreated = statOf(1, { czxid: 20 })
  cache.set(PATH, recreated)
  t.is(tracker.advance(), undefined)
  tracker.onServerStat(recreated)
  t.like(tracker.advance(), { now: { created: 1 }, listed: undefined })
})

test('a position reports once that the znode of the subscribers was recreated', (t) => {
  const { tracker, cache } = startAt(5)
  const answers = [2, undefined, 9, 9].map((czxid) => {
    if (czxid === undefined) cache.delete(subscribersPath(PATH))
    else cache.set(subscribersPath(PATH), statOf(0, { czxid }))
    return tracker.advance()?.isNewParent
  })
  t.deepEqual(answers, [false, false, true, false])
})

test('a position at the last number of Apache ZooKeeper lists each new write once', (t) => {
  const { tracker, keep } = startAt(ZOOKEEPER_SEQUENCE_LAST, 'zookeeper')
  const writes = [11, 10].map((zxid) => ({ path: `${PATH}/kept-by-${zxid}`, zxid }))
  for (const listed of [writes, []]) {
    for (const { path, zxid } of writes) keep(path, zxid)
    t.deepEqual(tracker.advance()?.listed, listed)
  }
  t.like(tracker.advance(), { now: { created: SEQUENCE_MODULUS, countedZxid: 11 } })
})
