/** The rows of the cost table for a queue whose others are stored schedules. */
import { Deferred } from '../../../lib/app/api/deferred.js'
import { Queue } from '../../../lib/recipes/index.js'
import type { Bench } from './scenario.js'

const HOURLY = { every: 3_600_000 }

export async function schedules({
  world,
  zk,
  shared,
  other,
  fill,
  one,
  all,
}: Bench): Promise<void> {
  const named = shared.queue('jobs')
  const remote = new Queue(other, named.path)
  await fill((id) => remote.schedule(id, HOURLY, '0'))
  await all('Queue.schedules SharedQueue.schedules', () => named.schedules())

  const aboutOne = async (
    owner: string,
    queue: Pick<typeof remote, 'schedule' | 'unschedule'>,
  ): Promise<void> => {
    await one(`${owner}.schedule: new`, () => queue.schedule('id', HOURLY, '0'))
    await one(`${owner}.schedule: unchanged`, () => queue.schedule('id', HOURLY, '0'))
    await one(`${owner}.schedule: changed`, () => queue.schedule('id', '0 3 * * *', '1'))
    await one(`${owner}.unschedule`, () => queue.unschedule('id'))
  }
  await aboutOne('Queue', new Queue(zk, named.path))

  const started = new Deferred<void>()
  await using _ = await all('SharedQueue.work: loads the schedules', async () => {
    const worker = named.work(() => started.resolve())
    await world.advance(5000)
    return worker
  })
  await aboutOne('SharedQueue', named)
  await one('SharedQueue.work: idle beside schedules', () => world.advance(30_000))
  await remote.schedule('soon', { every: 1000 }, '0')
  await one('SharedQueue.work: a schedule is due', () => started.promise)
}
