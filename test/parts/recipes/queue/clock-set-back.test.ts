// Pauses, retries and delays that have begun before the leader's clock was set back.
import test from 'ava'
import { simulated } from '../../client/simulated.js'
import { stepClock } from '../support.js'
import { HOUR_MS, YEAR_MS, inBoth, queueOf, stepServers, work } from './support.js'

inBoth('a timed pause starts again at most once when the clock is set back', async (t, scene) => {
  const { world, queue } = scene
  stepServers(world, YEAR_MS)
  await queue.pause({ duration: 3000 })
  stepServers(world, -YEAR_MS)
  await world.advance(2900)
  t.true(await queue.isPaused())
  await world.advance(4300)
  t.false(await queue.isPaused())
})

inBoth('a second pause after a step back gives the longer of both durations', async (t, scene) => {
  const { world, queue, worker } = scene
  for (const [firstMs, secondMs] of [
    [1000, 3000],
    [3000, 1000],
  ] as const) {
    await queue.pause({ duration: firstMs })
    stepServers(world, -YEAR_MS)
    await worker.pause({ duration: secondMs })
    await world.advance(2900)
    t.true(await queue.isPaused())
    await world.advance(500)
    t.false(await queue.isPaused())
  }
})

inBoth('retries wait for at most two backoffs when the clock is set back', async (t, scene) => {
  const { world, queue, worker } = scene
  const runs: string[] = []
  const failOnce = (data: Buffer): void => {
    if (runs.push(String(data)) <= 2) throw new Error('no luck')
  }
  stepServers(world, YEAR_MS)
  await queue.put('soon', { retryDelay: 1000 })
  await queue.put('later', { retryDelay: 3000 })
  void worker.consume(failOnce, { attempts: 2, onError: () => undefined })
  await world.advance(500)
  stepServers(world, -YEAR_MS)
  await world.advance(2400)
  t.deepEqual(runs, ['soon', 'later', 'soon'])
  await world.advance(1500)
  t.deepEqual(runs, ['soon', 'later', 'soon', 'later'])
})

inBoth('a retry waits without writes when the clock returns to its failure', async (t, scene) => {
  const { world, zk, queue, worker } = scene
  let runs = 0
  const failOnce = (): void => {
    if (++runs === 1) throw new Error('no luck')
  }
  const nextZxid = async (): Promise<number> => (await zk.setData('/jobs', '')).mzxid
  await queue.put('', { retryDelay: 10_000 })
  void worker.consume(failOnce, { attempts: 2, onError: () => undefined })
  await world.advance(500)
  stepServers(world, -75_000)
  await world.advance(19_000)
  const before = await nextZxid()
  await world.advance(3000)
  const writes = (await nextZxid()) - before
  if (!t.true(writes < 10, `${writes} writes`)) return
  await world.advance(64_000)
  t.is(runs, 2)
})

for (const stepMs of [-HOUR_MS, HOUR_MS])
  inBoth(`a delayed job starts after a step of the clock by ${stepMs} ms`, async (t, scene) => {
    const { world, queue } = scene
    const { runs } = work(queue)
    await queue.put('a', { delay: 60_000 })
    await world.advance(5000)
    stepServers(world, stepMs)
    await world.advance(stepMs > 0 ? 31_000 : 90_000)
    t.deepEqual(runs, ['a'])
  })

test('a new worker whose clock is behind starts a delayed job on time', async (t) => {
  const { world, client, other } = await simulated(t)
  await queueOf(other).put('a', { delay: 10_000 })
  await world.advance(5000)
  stepClock(client, -20_000)
  const { runs } = work(queueOf(client))
  await world.advance(4000)
  t.deepEqual(runs, [])
  await world.advance(2000)
  t.deepEqual(runs, ['a'])
})

test('a write corrects the counts of a process whose clock is ahead', async (t) => {
  const { client, other } = await simulated(t)
  await queueOf(other).put('a', { delay: HOUR_MS })
  stepClock(client, 2 * HOUR_MS)
  const queue = queueOf(client)
  await queue.counts()
  await queue.put('b')
  t.like(await queue.counts(), { waiting: 1, delayed: 1 })
})
