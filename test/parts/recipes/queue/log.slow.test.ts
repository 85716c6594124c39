// The public calls of the queue on the log.
import test from 'ava'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, watchesOf } from '../support.js'
import { HOUR_MS, PATH, fail, inBoth, never, queueOf, segmentsIn } from './log-support.js'
import { spyOn, valuesIn, work } from './log-support.js'

const keepCompleted = { count: 100 }

inBoth('get, list and counts show each job in its state', async (t, { queue }) => {
  for (const id of ['dead', 'running', 'second']) await queue.put(id, { id })
  await (await queue.takeLocked()).bury(new Error('no luck'))
  await queue.takeLocked()
  await queue.put('first', { priority: 1 })
  await queue.put('later', { delay: 2 * HOUR_MS })
  await queue.put('sooner', { id: 'delayed', key: 'a', delay: HOUR_MS })
  t.deepEqual(await queue.counts(), { waiting: 2, running: 1, delayed: 2, dead: 1 })
  t.deepEqual(await valuesIn(queue, 'waiting'), ['first', 'second'])
  t.deepEqual(await valuesIn(queue, 'waiting', 1), ['second'])
  t.deepEqual(await valuesIn(queue, 'delayed'), ['sooner', 'later'])
  t.deepEqual(await valuesIn(queue, 'running'), ['running'])
  t.like(await queue.get('dead'), { state: 'dead', attempts: 1, error: 'no luck' })
  t.like(await queue.get('delayed'), { state: 'delayed', key: 'a', priority: 100 })
  t.is(await queue.get('unknown'), undefined)
})

inBoth('result gives what a job has returned, or why there is nothing', async (t, { queue }) => {
  for (const id of ['good', 'bad', 'gone']) await queue.put(id, { id })
  const outcomes = [queue.result('good'), codeOf(queue.result('bad')), codeOf(queue.result('gone'))]
  await queue.cancel('gone')
  work(queue, (value) => (value === 'bad' ? fail() : { sum: 3 }), { attempts: 2, keepCompleted })
  t.deepEqual(await Promise.all(outcomes), [{ sum: 3 }, 'JOB_FAILED', 'NO_RESULT'])
  t.is(await codeOf(queue.result('unknown')), 'NO_RESULT')
})

inBoth('the largest value and a large result are stored', async (t, { queue }) => {
  await queue.put(Buffer.alloc(1_000_000, 'a'), { id: 'a' })
  work(queue, (value) => value, { keepCompleted })
  t.is(((await queue.result('a')) as string).length, 1_000_000)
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

inBoth('a dead letter is retried or deleted once', async (t, { queue }) => {
  for (const id of ['a', 'b']) await queue.put(id, { id })
  for (const _ of 'ab') await (await queue.takeLocked()).bury('no luck')
  const [one, two] = await queue.deadLetters()
  t.like(one, { id: 'a', error: 'no luck', attempts: 1 })
  await one!.retry()
  t.is(await codeOf(one!.retry()), 'NO_NODE')
  await queue.put('other', { id: 'b' })
  t.is(await codeOf(two!.retry()), 'NODE_EXISTS')
  await two!.delete()
  t.is(await codeOf(two!.delete()), 'NO_NODE')
  t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'other'])
})

inBoth('retryAll and clear change the jobs that their filter picks', async (t, { queue }) => {
  for (const value of 'abc') await queue.put(value)
  for (const _ of 'abc') await (await queue.takeLocked()).bury('no luck')
  await queue.put('d', { delay: HOUR_MS })
  t.is(await queue.retryAll({ filter: ({ data }) => String(data) !== 'b' }), 2)
  t.is(await queue.clear('waiting', { filter: ({ data }) => String(data) === 'a' }), 1)
  t.deepEqual([await queue.clear('delayed'), await queue.clear('dead')], [1, 1])
  t.deepEqual(await queue.counts(), { waiting: 1, running: 0, delayed: 0, dead: 0 })
  t.is(String(await queue.take()), 'c')
})

inBoth('a job that has timed out counts as running until its function ends', async (t, scene) => {
  const { world, queue } = scene
  await queue.put('a')
  const options = { timeout: 100, retryDelay: 0, concurrency: 2 }
  const { runs, errors } = work(
    queue,
    (_, item) => item.attempt > 1 || world.advance(5000),
    options,
  )
  await world.advance(4000)
  t.is(runs.length, 1)
  await world.advance(2000)
  t.is(runs.length, 2)
  t.like(errors, [{ code: 'ETIMEDOUT' }])
})

inBoth('get shows the newest progress of the present attempt', async (t, { world, queue }) => {
  await queue.put('a', { id: 'a' })
  const item = await queue.takeLocked()
  for (const share of [0.1, 0.2, 0.3]) item.progress(share)
  await world.advance(500)
  t.is((await queue.get('a'))?.progress, 0.3)
  await item.requeue()
  t.is((await queue.get('a'))?.progress, undefined)
})

test('a rate limits the starts of all workers together', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  await Promise.all(Array.from({ length: 12 }, () => queueOf(other).put('a')))
  const starts: number[] = []
  const options = { concurrency: 5, rate: { limit: 3, interval: 2000 } }
  for (const session of [client, other])
    work(queueOf(session), () => starts.push(world.now), options)
  await world.until(() => starts.length === 12)
  t.true(starts.slice(3).every((at, index) => at - starts[index]! > 1950))
})

test('a job that has blocked its thread beyond its session still succeeds', async (t) => {
  const { world, other } = await simulated(t)
  const session = await world.join(2, { resume: true })
  await queueOf(other).put('a', { id: 'a' })
  const job = (): Promise<number> => world.blockMainThread(2, 2 * session.timeout).then(() => 7)
  const { runs } = work(queueOf(session), job, { keepCompleted })
  t.is(await queueOf(other).result('a', { timeout: 120_000 }), 7)
  t.is(runs.length, 1)
})

inBoth('the values of jobs that were put one at a time share a segment', async (t, scene) => {
  const { world, queue } = scene
  const values = Array.from({ length: 20 }, (_, at) => `value ${at}`)
  for (const value of values) await queue.put(value)
  await world.advance(10_000)
  await queue.pause()
  work(queue)
  await world.advance(10_000)
  t.is(segmentsIn(scene).length, 1)
  t.deepEqual(await valuesIn(queue, 'waiting'), values)
})

test('a client that puts one job downloads no value', async (t) => {
  const scene = await simulated(t, { size: 1 })
  await queueOf(scene.other).put('backlog '.repeat(1000))
  const hasDownloaded = spyOn(scene, 'backlog')
  await queueOf(scene.client).put('a')
  await scene.world.advance(20_000)
  t.false(hasDownloaded())
  await valuesIn(queueOf(scene.client), 'waiting')
  t.true(hasDownloaded())
})

inBoth('an emptied queue leaves no znode and no watch', async (t, { world, queue, other }) => {
  const watches = watchesOf(other)
  await queue.put('a')
  const worker = work(queue)
  await world.until(() => worker.runs.length === 1)
  await worker.stop()
  await world.advance(120_000)
  t.deepEqual(namesIn(other, PATH), [])
  t.is(watchesOf(other), watches)
})

test('close ends the waiting calls, and counts as no crash', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  await queueOf(other).put('a', { id: 'a' })
  const first = work(queueOf(client), never)
  await world.until(() => first.runs.length === 1)
  const waits = [queueOf(client).result('a'), queueOf(client).take()].map(codeOf)
  await client.close()
  t.deepEqual(await Promise.all(waits), ['SESSION_CLOSED', 'SESSION_CLOSED'])
  work(queueOf(other), () => 7, { deaths: 1, keepCompleted })
  t.is(await queueOf(other).result('a'), 7)
})

test('drain lets the running job finish, and starts no other', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  for (const value of 'ab') await queueOf(other).put(value)
  const { runs } = work(queueOf(client), () => world.advance(1000))
  await world.until(() => runs.length === 1)
  await client.drain()
  t.deepEqual(await valuesIn(queueOf(other), 'waiting'), ['b'])
  t.deepEqual(runs, ['a'])
})
