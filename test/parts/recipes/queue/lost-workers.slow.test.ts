// The jobs of a worker whose session has ended.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { scene } from '../support.js'
import { ignore, never, queueOf, work } from './support.js'

test('a job whose worker has died can be cancelled and cleared', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = queueOf(sessions[0])
  for (const id of 'ab') await queue.put(id, { id })
  const { runs } = work(queueOf(sessions[1]), never, { concurrency: 2 })
  await world.until(() => runs.length === 2)
  await world.expire(sessions[1])
  await world.advance(5000)
  t.like(await queue.counts(), { waiting: 2, running: 0 })
  t.deepEqual([await queue.cancel('a'), await queue.clear('waiting')], [true, 1])
})

test('with deaths: 1, a crashed job is not repeated, although a live process runs another', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = queueOf(sessions[0])
  await queue.put('long')
  const live = work(queue, () => world.advance(20_000), { deaths: 1 })
  await world.until(() => live.runs.length === 1)
  await queue.put('poison', { id: 'poison' })
  const { runs } = work(queueOf(sessions[1]), never, { deaths: 1 })
  await world.until(() => runs.length === 1)
  await world.expire(sessions[1])
  await world.advance(30_000)
  t.deepEqual(live.runs, ['long'])
})

test('a first crash buries no job of a worker with a higher concurrency', async (t) => {
  const { world, sessions } = await scene(t)
  const [queue, options] = [queueOf(sessions[0]), { deaths: 1, concurrency: 2 }]
  await queue.put('a')
  const first = work(queueOf(sessions[1]), never, options)
  await world.until(() => first.runs.length === 1)
  await world.expire(sessions[1])
  const { runs } = work(queue, ignore, options)
  await world.advance(5000)
  t.deepEqual(runs, ['a'])
})

test('a job that has blocked its thread beyond its session still succeeds', async (t) => {
  const { world, other } = await simulated(t)
  const session = await world.join(2, { resume: true })
  await queueOf(other).put('a', { id: 'a' })
  const job = (): Promise<number> => world.blockMainThread(2, 2 * session.timeout).then(() => 7)
  const { runs } = work(queueOf(session), job, { keepCompleted: { count: 1 } })
  t.is(await queueOf(other).result('a', { timeout: 120_000 }), 7)
  t.is(runs.length, 1)
})

test('the crash of a process that holds a job of takeLocked does not count', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  await queue.put('a')
  await queueOf(sessions[1]).takeLocked()
  await world.expire(sessions[1])
  const { runs } = work(queue, ignore, { deaths: 1 })
  await world.advance(5000)
  t.deepEqual(runs, ['a'])
})

test('after an expiry a worker resumes beside its lost job, or else ends after it', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  for (const resume of [true, false]) {
    const session = await other.replica.openSession({ resume })
    const queue = new Queue<Coordinator>(session, `/${resume}`)
    await queue.put('')
    const lost = new Deferred<void>()
    const { runs, stop } = work(queue, () => runs.length > 1 || lost.promise, { concurrency: 2 })
    await world.until(() => runs.length === 1)
    await world.expire(session)
    await world.advance(1000)
    t.is(runs.length, resume ? 2 : 1)
    lost.reject(new Error('lost'))
    t.like(await stop(), resume ? { name: 'AbortError' } : { code: 'SESSION_EXPIRED' })
  }
})
