// A worker takes the jobs whose names it knows, and leaves the others.
import test from 'ava'
import { open } from '../../../lib/index.js'
import type { ErrorContext } from '../../../lib/index.js'
import { services, withVoters } from './support.js'

const inBoth = withVoters(1)

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const item of items) list.push(item)
  return list
}

inBoth(test, 'a job waits for a worker that knows its name', async (t, { one, two, world }) => {
  const queue = one.queue<number>('q')
  const ran: string[] = []
  const run = (value: number, { name }: { name: string | undefined }) =>
    ran.push(`${name} ${value}`)
  await queue.addAll([
    { value: 1, name: 'new', priority: 1 },
    { value: 2, name: 'a' },
    { value: 3 },
    { value: 4, name: 'b' },
    { value: 5, name: 'a' },
    { value: 6, name: 'b', priority: 50 },
    { value: 7, name: 'constructor' },
  ])
  queue.work({ a: run, b: run })
  await world.advance(10_000)
  t.deepEqual(ran.splice(0), ['b 6', 'a 2', 'b 4', 'a 5'])
  t.like(await all(queue.list('waiting', { name: 'new' })), [
    { value: 1, name: 'new', attempts: 0 },
  ])
  t.like(await queue.counts(), { waiting: 3, running: 0 })
  two.queue<number>('q').work(run)
  await world.until(() => ran.length === 3)
  t.deepEqual(ran, ['new 1', 'undefined 3', 'constructor 7'])
})

inBoth(test, 'workers with other names have their own concurrency', async (t, { one, world }) => {
  const queue = one.queue('q')
  let count = 0
  await queue.addAll(['slow', 'slow', 'fast', 'fast', 'fast'].map((name) => ({ name, value: 0 })))
  queue.work({ slow: () => new Promise(() => undefined) })
  queue.work({ fast: () => (count += 1) })
  await world.until(() => count === 3)
  await world.advance(3000)
  t.like(await queue.counts(), { waiting: 1, running: 1 })
})

inBoth(test, 'a name stays through retries and as a dead letter', async (t, { one, world }) => {
  const queue = one.queue('q')
  const names: unknown[] = []
  await queue.add(1, { name: 'a', attempts: 2, retryDelay: 0 })
  const worker = queue.work({ a: () => Promise.reject(new Error('no')) })
  worker.on('failed', ({ name }) => names.push(name))
  await world.until(() => names.length === 2)
  t.like(await queue.deadLetters(), [{ name: 'a' }])
  await queue.retryAll({ filter: ({ name }) => name === 'a' })
  await world.until(() => names.length === 4)
  t.deepEqual(names, ['a', 'a', 'a', 'a'])
})

inBoth(test, 'a schedule and a replacement give a job its name', async (t, { one, world }) => {
  const queue = one.queue<string>('q')
  const ran: string[] = []
  await queue.add('old', { id: 'x', name: 'other' })
  await queue.schedule('s', { every: 5000 }, 'due', { name: 'a', maxRetryDelay: Infinity })
  t.like(await queue.schedules(), [{ name: 'a' }])
  queue.work({ a: (value) => ran.push(value) })
  await world.advance(1000)
  await queue.add('new', { id: 'x', name: 'a', replace: true })
  await world.until(() => ran.length === 2)
  t.deepEqual(ran, ['new', 'due'])
})

test('a worker does not shorten the backoffs of other names', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q')
  await queue.add(1, { name: 'a' })
  queue.work({ a: () => Promise.reject(new Error('no')) }, { retryDelay: 60_000 })
  await world.advance(1000)
  queue.work({ b: () => undefined }, { retryDelay: 10 })
  await world.advance(5000)
  t.like(await all(queue.list('delayed')), [{ attempts: 1 }])
})

test('a job that gets another name while it is being taken keeps waiting', async (t) => {
  const { one, world, errors } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q')
  await queue.addAll(['first', 'second'].map((id) => ({ id, name: 'a', value: 0 })))
  // The replacement is in the batch of the next take.
  queue.work({ a: () => void queue.add(1, { id: 'second', name: 'b', replace: true }) })
  await world.advance(500)
  t.like(await queue.get('second'), { name: 'b', state: 'waiting', attempts: 0 })
  t.deepEqual(errors, [])
})

test('a retry does not wait for a worker of its own process', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q')
  let count = 0
  await queue.add(0, { name: 'b' })
  queue.work({ b: () => undefined })
  await world.advance(500)
  await queue.addAll(['a', 'a', 'a'].map((name) => ({ name, value: 0 })))
  queue.work({ a: () => Promise.reject(new Error(`no ${++count}`)) }, { retryDelay: 0 })
  await world.advance(500)
  t.is(count, 15)
})

test('the jobs of another worker do not let repeats starve a first attempt', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue<string>('q')
  let hasStarted = false
  await queue.addAll(['fails', 'fails', 'waits'].map((value) => ({ name: 'a', value })))
  await queue.addAll(Array.from({ length: 200 }, () => ({ name: 'b', value: '' })))
  const a = async (value: string): Promise<void> => {
    hasStarted ||= value === 'waits'
    await world.advance(400)
    throw new Error('no')
  }
  queue.work({ a }, { attempts: 1000, retryDelay: 0 })
  queue.work({ b: () => world.advance(40) })
  await world.advance(6000)
  t.true(hasStarted)
})

test('work refuses an object without functions', async (t) => {
  const queue = (await services(t, 'replicas', { size: 1 })).one.queue('q')
  t.throws(() => queue.work({}), { code: 'BAD_ARGUMENTS', message: /a function for each name/ })
  // @ts-expect-error -- no function
  t.throws(() => queue.work({ a: 1 }), { code: 'BAD_ARGUMENTS', message: /job .a. must be a f/ })
})

test('onError gets the name of a failed job, and that of its queue', async (t) => {
  const { world, zk } = await services(t, 'replicas', { size: 1 })
  const contexts: ErrorContext[] = []
  const shared = await open({ session: zk, onError: (_, context) => contexts.push(context) })
  const queue = shared.queue('q')
  await queue.put(1, { name: 'a' })
  await queue.put(2)
  queue.work(() => Promise.reject(new Error('no')), { attempts: 1 })
  await world.until(() => contexts.length === 2)
  const context = { kind: 'queue', name: 'q', attempt: 1 }
  t.deepEqual(contexts, [{ ...context, jobName: 'a' }, context])
})

test('the name decides the types of the value and the result', async (t) => {
  const { one } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q').withNames<{ text: string; count: number }, { text: 1; count: 2 }>()
  // @ts-expect-error -- the value of another name
  await queue.add(1, { name: 'text' })
  // @ts-expect-error -- the value of another name
  await queue.addAll([{ name: 'count', value: '' }])
  await queue.clear('waiting')
  // @ts-expect-error -- the result of another name
  await queue.work({ text: () => 2 as const }).stop()
  const job = await queue.get(await queue.add('abc', { name: 'text' }))
  t.is(job?.name === 'text' && job.value?.toUpperCase(), 'ABC')
  for await (const { value } of queue.list('waiting', { name: 'text' })) t.is(value?.length, 3)
})
