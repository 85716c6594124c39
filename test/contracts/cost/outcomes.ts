/** The rows of the cost table for a queue whose others are awaited, and then completed and kept. */
import { strict as assert } from 'node:assert'
import type { Coordinator } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { Deferred } from '../../../lib/app/api/deferred.js'
import { OpenQueue } from '../../../lib/recipes/queue/stored/open-queue.js'
import { collect, finished } from '../stage.js'
import type { Bench } from './scenario.js'

/** The next heartbeat reports the changed watches, which would count against the call after. */
const HEARTBEAT_MS = 20_000

export async function results({
  world,
  zk,
  shared,
  other,
  names,
  fill,
  one,
  all,
}: Bench): Promise<void> {
  const queue = shared.queue<number>('jobs').withResults<number>()
  const remote = new Queue<Coordinator>(other, queue.path)
  // `list` would count against the call, so this looks into the copy that `other` has anyway.
  const keptCount = (): number => OpenQueue.of(other, queue.path).table?.completed.size ?? 0
  const work = (count: number) =>
    queue.work(() => 1, { concurrency: 100, keepCompleted: { count } })
  const rejects = (id: string) => assert.rejects(queue.result(id), { code: 'NO_RESULT' })
  const middle = names[names.length / 2]!
  await fill((id) => remote.put('0', { id }))
  // The scenario of the queue measures this first load.
  await finished(world, queue.counts())

  let waiting: Promise<number>[] = []
  await all('SharedQueue.result: a call for every fifth job', () => {
    waiting = names.filter((_, at) => at % 5 === 0).map((id) => queue.result(id))
    return rejects('absent')
  })
  await world.advance(HEARTBEAT_MS)
  await remote.put('0', { id: 'cancelled' })
  await remote.get('cancelled')
  await one('SharedQueue.result: beside waiting calls', () =>
    Promise.all([rejects('cancelled'), world.advance(100).then(() => remote.cancel('cancelled'))]),
  )
  await one('SharedQueue.result: times out beside waiting calls', () =>
    assert.rejects(queue.result(middle, { timeout: 100 })),
  )
  const worker = await all('SharedQueue.work: keeps each result', async () => {
    const keeping = work(2 * names.length)
    await Promise.all(waiting)
    await world.until(() => keptCount() === names.length)
    return keeping
  })
  await world.advance(HEARTBEAT_MS)

  await all('SharedQueue.get: the first completed id', () => queue.get(middle))
  await one('SharedQueue.get: completed id', () => queue.get(middle))
  await one('SharedQueue.result: completed id', () => queue.result(middle))
  await one('Queue.result: completed id', () => new Queue(zk, queue.path).result(middle))
  await one('SharedQueue.result: absent id', () => rejects('absent'))
  await one('SharedQueue.counts: beside completed jobs', () => queue.counts())
  const runJob = async (id: string): Promise<void> => {
    await Promise.all([queue.put(0, { id }), queue.result(id)])
    // The worker checks the retention once a second.
    await world.advance(2000)
  }
  await one('SharedQueue.work: a job within the retention', () => runJob('within'))
  await worker.stop()
  await all('SharedQueue.list: completed', () => collect(queue.list('completed')))

  const half = names.length / 2
  await using _ = await all('SharedQueue.work: deletes half of the completed jobs', async () => {
    const trimming = work(half)
    await world.until(() => keptCount() === half)
    return trimming
  })
  await world.advance(HEARTBEAT_MS)
  await one('SharedQueue.work: a job beyond the retention', async () => {
    await runJob('beyond')
    await world.until(() => keptCount() === half)
  })
  await all('SharedQueue.clear: completed', () => queue.clear('completed'))
}

/** The others are waiting jobs without a name. */
export async function namesAndEvents({
  world,
  shared,
  other,
  fill,
  one,
  all,
}: Bench): Promise<void> {
  const queue = shared.queue<number>('jobs')
  const remote = new Queue<Coordinator>(other, queue.path)
  await fill((id) => remote.put('0', { id }))
  await finished(world, queue.counts())
  // The first periodic compaction would count against whichever call runs then.
  await world.advance(HEARTBEAT_MS)
  const listener = (): void => undefined
  await one('SharedQueue.{on,once,off}', async () => {
    queue.once('failed', listener).on('completed', listener)
    await world.advance(100)
    queue.off('failed', listener).off('completed', listener)
  })
  let named: { stop(): Promise<void> } | undefined
  const updated = new Deferred<void>()
  await all('SharedQueue.work: sorts the jobs by their names', () => {
    named = queue.work({ rare: (_, job) => job.update(1).then(() => updated.resolve()) })
    return world.advance(1000)
  })
  await one('Job.update: in a worker for one name', () =>
    Promise.all([queue.add(0, { name: 'rare' }), updated.promise]),
  )
  await finished(world, named!.stop())
}
