/** A leader answers a sync without a txn, once a quorum has confirmed that it still leads. */
import test from 'ava'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { Story } from './story.js'

const LATENCY_MS = 20
const SYNCS = 50

async function costOf(size: number, place: 'leader' | 'follower' | 'observer'): Promise<number[]> {
  const story = await Story.begin(size, { networkLatencyMs: LATENCY_MS, observers: 1 })
  const ids = { leader: story.theLeader, follower: story.followers[0]!, observer: size + 1 }
  const session = await story.open(ids[place])
  await story.calm()
  const [begun, zxid] = [story.now, story.tree(1).lastZxid]
  for (let sync = 0; sync < SYNCS; sync++) await story.settled(session.sync())
  const roundTrips = Math.round((story.now - begun) / SYNCS / (2 * LATENCY_MS))
  return [roundTrips, story.tree(1).lastZxid - zxid]
}

for (const [size, place, roundTrips] of [
  [1, 'leader', 0],
  [1, 'observer', 1],
  [3, 'leader', 1],
  [3, 'follower', 1],
  [3, 'observer', 2],
  [5, 'follower', 2],
] as const) {
  test(`with ${size} voters, a sync at the ${place} takes ${roundTrips} round trips and no txn`, async (t) => {
    t.deepEqual(await costOf(size, place), [roundTrips, 0])
  })
}

test('a deposed leader answers no sync, neither its own nor that of its observer', async (t) => {
  const story = await Story.begin(3, { observers: 1 })
  const [leader, one = 0, two = 0] = [story.theLeader, ...story.followers]
  const stale = [await story.open(leader, 60_000), await story.open(4, 60_000)]
  const writer = await story.open(one, 60_000)
  for (const id of [leader, 4]) story.process(id).actor.pause()
  for (const near of [leader, 4]) {
    for (const far of [one, two]) story.block(near, far)
    for (const far of [one, two]) story.block(far, near)
  }
  await story.until(() => story.leader !== leader, 'new leader')
  await story.settled(writer.create('/new'))
  // Their timers stay stopped, so both take the old epoch for the present one.
  const replicas = [leader, 4].map((id) => story.process(id).replica)
  for (const replica of replicas)
    Object.defineProperty(replica, 'deadline', { value: Infinity, configurable: true })
  for (const id of [leader, 4]) story.process(id).actor.resume()
  const seen: boolean[] = []
  for (const zk of stale) void zk.sync().then(() => seen.push(zk.existsSync('/new') !== null))
  await story.run(1000)
  t.is(story.process(leader).replica.status?.role, 'leading')
  t.deepEqual(seen, [])
  for (const replica of replicas) Reflect.deleteProperty(replica, 'deadline')
  for (const id of [leader, 4]) story.process(id).resume()
  story.heal()
  await story.until(() => seen.length === 2, 'answers', 30_000)
  t.deepEqual(seen, [true, true])
})

test('a sync sees a write that a follower has committed before the leader', async (t) => {
  const story = await Story.begin(3, { networkLatencyMs: LATENCY_MS, canVotersChange: true })
  const [leader, one = 0, two = 0] = [story.theLeader, ...story.followers]
  const [writer, reader] = [await story.open(one), await story.open(two)]
  // The leader gets the question of the reader before either acknowledgement.
  story.world.network.slow(one, leader, 10)
  story.world.network.slow(leader, two, 10)
  for (let version = 1; version <= 5; version++) {
    await story.settled(writer.setData('/', 'x'))
    t.is(story.tree(leader).get('/')!.version, version - 1)
    t.is((await story.settled(reader.sync().then(() => reader.existsSync('/'))))!.version, version)
  }
})

test('a sync does not wait for the next batch of delayed txns', async (t) => {
  const pace = { batchMs: 1000, observerMsMax: 1000, diskMs: 1000 }
  const story = await Story.begin(1, { observers: 2, timing: { ...DEFAULT_REPLICA_TIMING, pace } })
  const [writer, ...readers] = [await story.open(3), await story.open(1), await story.open(2)]
  for (let write = 1; write <= 30; write++) await story.settled(writer.setData('/', 'x'))
  t.true(readers.every((reader) => reader.existsSync('/')!.version < 30))
  await story.settled(Promise.all(readers.map((reader) => reader.sync())), 20)
  t.true(readers.every((reader) => reader.existsSync('/')!.version === 30))
})

test('the only voter stops publishing while nobody syncs, and begins again at a sync', async (t) => {
  const story = await Story.begin(1, { publishes: true })
  const session = await story.open(1)
  const published = (): number | undefined => story.world.machine(1).published?.zxid
  t.is(published(), story.tree(1).lastZxid)
  for (let write = 0; write < 100; write++) await story.settled(session.setData('/', 'x'))
  t.is(published(), undefined)
  await story.settled(session.sync())
  await story.run(20_000)
  t.is(published(), story.tree(1).lastZxid)
})
