// A queue's stored schedules. ../queue-model/schedule-property.ts checks them under faults.
import type { Coordinator } from '../../../../lib/index.js'
import type { Queue } from '../../../../lib/recipes/index.js'
import { inBoth, leftoversIn } from './support.js'

/** Starts a worker, and returns the growing list of its jobs' data. */
function work(queue: Queue<Coordinator>): string[] {
  const jobs: string[] = []
  void queue.consume((data) => void jobs.push(String(data)))
  return jobs
}

inBoth('each time puts one job, until unschedule', async (t, { world, zk, queue, worker }) => {
  const jobs = work(worker)
  t.true(await queue.schedule('a', { every: 2000 }, 'old', { key: 'k' }))
  await world.advance(5000)
  t.false(await queue.schedule('a', { every: 2000 }, 'old', { key: 'k' }))
  t.true(await queue.schedule('a', { every: 2000 }, 'new'))
  await world.advance(1500)
  t.deepEqual(jobs, ['old', 'old', 'new'])
  t.true(await queue.schedule('a', '* * * * * *', 'cron'))
  await world.until(() => jobs.length === 5)
  t.like(await worker.schedules(), [{ id: 'a', when: '* * * * * *', timeZone: 'UTC' }])
  t.deepEqual(await Promise.all([queue.unschedule('a'), queue.unschedule('a')]), [true, false])
  await world.advance(20_000)
  t.deepEqual([jobs.length, leftoversIn(zk)], [5, []])
})

inBoth(
  'the times without a worker, or in a pause, get one job',
  async (t, { world, queue, worker }) => {
    await queue.schedule('a', { every: 2000 }, '')
    await world.advance(8500)
    const jobs = work(worker)
    await world.advance(700)
    t.is(jobs.length, 1)
    await queue.pause({ duration: 7000 })
    await world.advance(8000)
    t.is(jobs.length, 2)
  },
)

inBoth(
  'overlap: false skips and counts the times until the last job has ended',
  async (t, { world, queue, worker }) => {
    // The names of its jobs have only a hash of this id.
    const store = (overlap: boolean, data = ''): Promise<boolean> =>
      queue.schedule('a'.repeat(100), { every: 2000 }, data, { overlap })
    const ids: unknown[] = []
    await store(false)
    void worker.consume(
      async (_, item) => {
        if (ids.push(item.id) === 1) await item.requeue({ delay: 4000 })
        else if (item.id === ids[0]) throw new Error('no luck')
      },
      { attempts: 2, retryDelay: () => 5000, onError: () => undefined },
    )
    await world.advance(10_500)
    t.deepEqual(ids, [ids[0], ids[0]])
    t.deepEqual([await store(false), await store(false, 'new')], [false, true])
    await world.advance(4000)
    t.deepEqual([new Set(ids).size, (await queue.counts()).dead], [3, 1])
    t.like(await queue.schedules(), [{ overlap: false, skipped: 4 }])
    t.true(await store(true, 'new'))
    t.like(await queue.schedules(), [{ overlap: undefined, skipped: undefined }])
  },
)
