/**
 * Uses of counters, queues, rate limiters and schedules by two clients. They run in the simulator
 * and at real servers.
 */
import type { ExecutionContext } from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { Counter, Queue, RateLimiter, schedule } from '../../../lib/recipes/index.js'
import type { QueueItem } from '../../../lib/recipes/index.js'
import type { Pair } from './recipe-uses.js'

type Use = (t: ExecutionContext, pair: Pair) => Promise<void>

const NOT_READY = { code: 'CONNECTION_LOSS', message: /await ready\(\) first/ }
const NO_JOBS = { waiting: 0, running: 0, delayed: 0, dead: 0 }

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

const counter: Use = async (t, { one, two, until, cut }) => {
  const shown = new Counter(one, '/deep/count')
  t.throws(() => shown.value, NOT_READY)
  t.is(await shown.ready(), 0)
  const sums: number[] = []
  const addTen = async (each: Counter): Promise<void> => {
    for (const round of numbers(10)) {
      const adding = each.add(1)
      if (round === 5) cut()
      sums.push(await adding)
    }
  }
  await Promise.all([addTen(shown), addTen(new Counter(two, '/deep/count'))])
  // The answers of two sessions have no order.
  t.deepEqual(
    sums.toSorted((left, right) => left - right),
    numbers(20).map((sum) => sum + 1),
  )
  await until(() => shown.value === 20)
  await shown.set(5)
  t.is(shown.value, 5)
  shown.close()
  t.throws(() => shown.value, NOT_READY)
  t.is(await shown.add(2), 7)
}

const queueOrder: Use = async (t, { one, two, cut }) => {
  const [first, second] = [new Queue(one, '/deep/er/jobs'), new Queue(two, '/deep/er/jobs')]
  const putting = Promise.all(numbers(5).map((number) => first.put(String(number))))
  cut()
  await putting
  await second.put('5')
  await first.put('urgent', { priority: 1 })
  await first.put('late', { delay: 300 })
  const taken: string[] = []
  while (taken.length < 8) taken.push(String(await second.take()))
  t.deepEqual(taken, ['urgent', '0', '1', '2', '3', '4', '5', 'late'])
  second.close()
}

const lockedItems: Use = async (t, { one, two, until, cut }) => {
  const [first, second] = [new Queue(one, '/locked'), new Queue(two, '/locked')]
  const taking = first.takeLocked()
  await second.put('a')
  await second.put('b')
  const [a, b] = [await taking, await second.takeLocked()]
  t.deepEqual([a.data, b.data].map(String), ['a', 'b'])
  const requeuing = a.requeue({ atEnd: true })
  cut()
  await requeuing
  // An operator deletes the znodes of the processes that hold jobs.
  for (const name of (await one.patient.getChildren('/locked/log')).children)
    if (name.startsWith('owner-')) await one.patient.delete(`/locked/log/${name}`)
  await until(() => b.lost.aborted)
  const items = [await first.takeLocked(), await first.takeLocked()]
  t.deepEqual(items.map(({ data }) => String(data)).sort(), ['a', 'b'])
  for (const item of items) await item.done()
  t.deepEqual(await first.counts(), NO_JOBS)
  for (const queue of [first, second]) queue.close()
}

const deadLetters: Use = async (t, { one, two, until }) => {
  const [first, second] = [new Queue(one, '/tries'), new Queue(two, '/tries')]
  const attempts: string[] = []
  const consumer = (data: Buffer, { attempt }: QueueItem<Client>): void => {
    attempts.push(`${String(data)} ${attempt}`)
    data.fill('x')
    if (attempts.length <= 2) throw new Error('bad luck')
  }
  const ending = new AbortController()
  const consuming = first.consume(consumer, { attempts: 2, retryDelay: 20, signal: ending.signal })
  await second.put('job')
  let letters = await second.deadLetters()
  while (letters.length === 0) letters = await second.deadLetters()
  t.like(letters, [{ data: Buffer.from('job'), error: 'bad luck', attempts: 2 }])
  await letters[0]!.retry()
  await until(() => attempts.length === 3)
  t.deepEqual(attempts, ['job 1', 'job 2', 'job 1'])
  ending.abort(new Error('enough'))
  await t.throwsAsync(consuming, { message: 'enough' })
  first.close()
  t.deepEqual(await second.counts(), NO_JOBS)
}

const rateLimiter: Use = async (t, { one, two, cut }) => {
  const slow = [one, two].map((zk) => new RateLimiter(zk, '/a/b', { limit: 3, interval: 600_000 }))
  const trying = Promise.all([...slow, ...slow, ...slow].map((limiter) => limiter.tryAcquire()))
  cut()
  t.is((await trying).filter(Boolean).length, 3)
  const fast = [one, two].map((zk) => new RateLimiter(zk, '/a/c', { limit: 2, interval: 200 }))
  const startMs = one.clock.mono()
  await Promise.all([...fast, ...fast].map((limiter) => limiter.acquire()))
  t.true(one.clock.mono() - startMs >= 200)
}

const scheduled: Use = async (t, { one, two, until, cut }) => {
  const ending = new AbortController()
  const times: number[] = []
  const job = (_: AbortSignal, { time }: { readonly time: Date }): void => {
    times.push(time.getTime())
    cut()
  }
  const all = [one, two].map((zk) =>
    schedule(zk, 'job', '* * * * * *', job, { signal: ending.signal }),
  )
  await until(() => times.length === 2)
  t.true(times[0]! < times[1]!)
  ending.abort(new Error('enough'))
  for (const each of all) await t.throwsAsync(each, { message: 'enough' })
}

export const WORK_USES: Readonly<Record<string, Use>> = {
  'a Counter counts each addition once': counter,
  'a Queue gives its items by priority, time and delay': queueOrder,
  'a Queue locks an item for one client': lockedItems,
  'a Queue repeats a failed item, and keeps a dead letter': deadLetters,
  'a RateLimiter gives no more permits than its limit': rateLimiter,
  'a schedule runs each time once': scheduled,
}
