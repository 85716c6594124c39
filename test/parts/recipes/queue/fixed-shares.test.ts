/** The share of the state that a queue gives to its completed jobs. */
import test from 'ava'
import { scanCompleted } from '../../../../lib/recipes/old-queue/outcomes/completed-jobs.js'
import { oneVoter, work } from './small-state.js'

test('completed jobs are kept up to a quarter of the limit on the state', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const stop = work(queue, () => 1, { keepCompleted: { count: 9 } })
  for (const text of ['a', 'b', 'c']) await queue.put(text)
  await world.advance(2000)
  const bytes = (await scanCompleted(zk, '/q')).reduce((sum, job) => sum + job.bytes, 0)
  for (const [limitBytes, kept] of [
    [4 * bytes, 3],
    [4 * bytes - 1, 2],
  ] as const) {
    const value = { ...zk.origin, stateLimitBytes: () => limitBytes }
    Object.defineProperty(zk, 'origin', { value, configurable: true })
    await world.advance(2000)
    t.is((await scanCompleted(zk, '/q')).length, kept)
  }
  await stop()
})
