/** A follower of listed members can commit before its leader, which saves a round trip. */
import test from 'ava'
import { Story } from './story.js'

const LATENCY_MS = 20
const WRITES = 50

async function roundTripsAtFollower(size: number): Promise<number> {
  const options = { networkLatencyMs: LATENCY_MS, diskLatencyMs: 0.1, canVotersChange: true }
  const story = await Story.begin(size, options)
  const session = await story.open(story.followers[0]!)
  const begun = story.now
  for (let write = 0; write < WRITES; write++) await story.settled(session.setData('/', 'x'))
  return Math.round((story.now - begun) / WRITES / (2 * LATENCY_MS))
}

test('a write at a follower of three listed voters takes one round trip', async (t) => {
  t.is(await roundTripsAtFollower(3), 1)
})

test('a write at a follower of five voters takes two round trips, because it needs a third disk', async (t) => {
  t.is(await roundTripsAtFollower(5), 2)
})

test('the leader confirms a heartbeat that overtakes the ack of its new session', async (t) => {
  const story = await Story.begin(3, { networkLatencyMs: LATENCY_MS, canVotersChange: true })
  const leader = story.process(story.theLeader).replica.loaded!
  const [id = 0] = story.followers
  const follower = story.process(id).replica.loaded!
  const confirmed: (readonly number[])[] = []
  follower.onLease = (_now, _link, sessions) => void confirmed.push(...sessions)
  story.kill(story.followers[1]!)
  await story.calm()
  const session = await story.open(id)
  t.false(leader.tree.hasSession(session.id))
  const heartbeat = 1_000_000
  leader.onReport({ mono: leader.zab.now, wall: 0 }, leader.zab.links.of(id)!.link, [
    [session.id, heartbeat],
  ])
  // No later heartbeat arrives.
  leader.onReport = () => undefined
  await story.run(1000)
  t.deepEqual(confirmed[0], [session.id, heartbeat])
})
