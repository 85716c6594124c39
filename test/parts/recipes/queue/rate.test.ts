// A worker that waits for the permits of its `rate`.
import test from 'ava'
import { JobThrottle } from '../../../../lib/recipes/queue/working/job-throttle.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'

test('a job waits up to a second for a permit, and otherwise suspends its worker', async (t) => {
  const { world, other: zk } = await simulated(t, { size: 1 })
  const { signal } = new AbortController()
  const throttleOf = (limit: number, interval: number): JobThrottle =>
    new JobThrottle(zk, `/${interval}`, { limit, interval }, () => undefined)
  t.is(throttleOf(21, 1000).capacity, 5)
  const near = throttleOf(1, 900)
  t.false(await near.permit(signal, () => false))
  const start = world.now
  t.false(await near.permit(signal, () => false))
  t.false(await near.permit(AbortSignal.abort(), () => true))
  t.true(world.now - start < 300, 'an unwanted job does not wait for its permit')
  const waiting = near.permit(signal, () => true)
  t.deepEqual([near.capacity, await waiting, near.capacity], [0, true, 1])
  const far = throttleOf(1, 2000)
  t.deepEqual(
    [await far.permit(signal, () => true), await far.permit(signal, () => true)],
    [true, false],
  )
  await world.advance(1700)
  t.is(far.capacity, 0)
  await world.advance(200)
  t.is(far.capacity, 1)
})

test('consume ends with its session while it waits for the rate', async (t) => {
  const { world, other: zk } = await simulated(t, { size: 1 })
  const queue = new Queue(zk, '/q')
  const session = await zk.replica.openSession()
  for (const name of ['first', 'second']) await queue.put(name)
  const rate = { limit: 1, interval: 600_000 }
  const working = new Queue(session, '/q').consume(() => undefined, { rate })
  const ended = t.throwsAsync(working, { code: 'SESSION_CLOSED' })
  await world.advance(1000)
  const closedAt = world.now
  await session.close()
  await ended
  t.true(world.now - closedAt < 1000)
})
