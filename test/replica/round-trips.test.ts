/** The number of network round trips that a write takes, in virtual time. */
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
