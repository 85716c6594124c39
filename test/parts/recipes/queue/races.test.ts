// `Queue`: calls with ids and keys that meet other calls.
import test from 'ava'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { scene } from '../support.js'
import { fail, ignore, inBoth, putMany, queueOf, valuesIn, work } from './support.js'

test('an item that has failed is not held any more when cancel removes it', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  const queue = new Queue(other, '/jobs')
  await queue.put('a', { id: 'a' })
  let failed: QueueItem<Coordinator> | undefined
  const consumer = (_: Buffer, item: QueueItem<Coordinator>): never => {
    failed = item
    machine.delayMs = { up: 0, down: 1000 }
    throw new Error('bad luck')
  }
  new Queue(client, '/jobs').consume(consumer, { attempts: 2 }).catch(() => undefined)
  await world.until(() => failed !== undefined)
  await world.advance(100)
  t.deepEqual([await queue.cancel('a'), failed?.held], [true, false])
})

test('the cancels of a client share round trips, also if the queue has had no consumer', async (t) => {
  const { machine, client } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  const ids = Array.from({ length: 100 }, (_, index) => String(index))
  await Promise.all(ids.map((id) => queue.put('', { id })))
  let chunks = 0
  machine.onWrite = () => (chunks += 1)
  t.true((await Promise.all(ids.map((id) => queue.cancel(id)))).every(Boolean))
  t.true(chunks < ids.length, `${chunks} chunks`)
})

test('a distant client takes a job beside urgent puts that cannot run', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  machine.distanceMs = 50
  const queue = new Queue(other, '/jobs')
  await queue.put('head', { key: 'k', delay: 3_600_000 })
  const runs: string[] = []
  void new Queue(client, '/jobs').consume((data) => void runs.push(String(data)))
  for (let round = 0; round < 140; round++) {
    await queue.put('urgent', { key: 'k', priority: 1 })
    if (round === 40) await queue.put('ordinary')
    await world.advance(30)
  }
  t.deepEqual(runs, ['ordinary'])
})

inBoth('a cancelled run frees its id at once, and its key at its end', async (t, scene) => {
  const { world, queue } = scene
  await queue.put('old', { id: 'a', key: 'k' })
  const item = await queue.takeLocked()
  const { signal } = item
  t.false(await queue.cancel('a'))
  t.true(await queue.cancel('a', { running: true }))
  t.truthy(await queue.put('new', { id: 'a', key: 'k' }))
  const { runs } = work(queue)
  await world.advance(2000)
  t.like(signal.reason, { code: 'JOB_CANCELLED' })
  t.deepEqual(runs, [])
  await item.requeue()
  await world.advance(2000)
  t.deepEqual(runs, ['new'])
})

test('a put stays that follows the cancel of a job whose worker has died', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  await queue.put('old', { id: 'a' })
  await queueOf(sessions[1]).takeLocked()
  await world.expire(sessions[1])
  await Promise.all([queue.cancel('a'), queue.put('new', { id: 'a' })])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['new'])
})

inBoth('a job that is cancelled while it waits for a permit does not start', async (t, scene) => {
  const { world, queue } = scene
  for (const id of 'abc') await queue.put(id, { id })
  const { runs } = work(queue, ignore, { rate: { limit: 1, interval: 900 } })
  await world.advance(400)
  t.true(await queue.cancel('b', { running: true }))
  await world.advance(5000)
  t.deepEqual(runs, ['a', 'c'])
})

inBoth('the jobs that make way for an urgent one keep their order', async (t, scene) => {
  const { world, queue } = scene
  await putMany(queue, 8)
  const job = (value: string): void => {
    if (value === '0') void queue.put('urgent', { priority: 1 })
  }
  const { runs } = work(queue, job, { concurrency: 3 })
  await world.advance(2000)
  t.deepEqual(runs, ['0', '1', '2', 'urgent', '3', '4', '5', '6', '7'])
})

test('an error whose properties throw fails its job like any other', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  await queue.put('a')
  const error = Object.defineProperty(new Error('no luck'), 'stack', { get: fail })
  work(queue, () => Promise.reject(error), { attempts: 1 })
  await world.advance(2000)
  t.like(await queue.counts(), { running: 0, dead: 1 })
})

test('retries starve no job of their priority while urgent jobs run between them', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  for (const value of ['failing', 'also failing', 'healthy']) await queue.put(value)
  const job = async (value: string): Promise<void> => {
    await world.advance(100)
    if (!value.includes('failing')) return
    await queue.put('urgent', { priority: 1 })
    fail()
  }
  const { runs } = work(queue, job, { attempts: 1000, retryDelay: 0 })
  await world.advance(5000)
  t.true(runs.includes('healthy'))
})
