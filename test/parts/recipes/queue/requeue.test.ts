// `requeue` with a delay or with wrong options, and what a job keeps when it moves.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue, RateLimiter } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import type { RequeueOptions } from '../../../../lib/recipes/queue/options/requeue-options.js'
import { simulated } from '../../client/simulated.js'
import { scene } from '../support.js'
import { NONE, inBoth, queueOf, work } from './support.js'

for (const who of ['client', 'other'] as const) {
  const name = who === 'client' ? 'a client' : 'a replica'
  test(`a delay of requeue lets other items pass, and outlives the session (${name})`, async (t) => {
    const found = await simulated(t)
    const { world } = found
    const [giver, consumer] = [found[who], found[who === 'client' ? 'other' : 'client']]
    const queue = queueOf(giver)
    await queue.put('first', { id: 'a', priority: 1 })
    await queue.put('second')
    const item = await queue.takeLocked()
    const start = world.now
    await item.requeue({ delay: 5000 })
    t.false(item.held)
    await giver.close()
    const next = new Queue(consumer, '/jobs')
    t.is(String(await next.take()), 'second')
    const again = await next.takeLocked()
    t.is(String(again.data), 'first')
    t.like(await next.get('a'), { priority: 1 })
    t.is(Math.floor((world.now - start) / 1000), 5)
  })
}

test('an item can be deferred after its queue was closed, and becomes due by itself', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  await queue.put('job')
  const item = await queue.takeLocked()
  queue.close()
  await item.requeue({ delay: 999.5 })
  t.deepEqual(await queue.counts(), { ...NONE, delayed: 1 })
  await world.advance(2000)
  t.deepEqual(await queue.counts(), { ...NONE, waiting: 1 })
})

test('a consumer paces each key by a limiter, and delivers each item once', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  const limiter = new RateLimiter(sessions[0], '/limits', { limit: 1, interval: 3000 })
  for (const key of ['a', 'a', 'b', 'a']) await queue.put(key)
  const start = world.now
  const given: string[] = []
  const consuming = queue.consume(
    async (data, item) => {
      const { allowed, retryAfter } = await limiter.consume(String(data))
      if (!allowed) return item.requeue({ delay: retryAfter })
      given.push(`${String(data)} ${Math.floor((world.now - start) / 3000)}`)
    },
    { attempts: 1 },
  )
  consuming.catch(() => undefined)
  await world.advance(10_000)
  t.deepEqual(given, ['a 0', 'b 0', 'a 1', 'a 2'])
  t.deepEqual(await queue.counts(), NONE)
})

test('a wrong option of requeue is refused, and the item stays held', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  const path = await queue.put('job')
  const item = await queue.takeLocked()
  const rows: [unknown, RegExp][] = [
    [{ after: 5 }, /^unknown option 'after'/],
    [{ delay: '5' }, /^option 'delay' must be a number of ms .*, not "5"$/],
    [{ delay: Number.NaN }, /^option 'delay' must be a number of ms .*, not NaN$/],
    [{ atEnd: 1 }, /^option 'atEnd' must be a boolean, not 1$/],
    [null, /^options must be an object, not null$/],
  ]
  for (const [options, message] of rows) {
    await t.throwsAsync(item.requeue(options as RequeueOptions), { code: 'BAD_ARGUMENTS', message })
    t.true(item.held)
  }
  // A negative delay counts as none, so the item keeps its place.
  await item.requeue({ delay: -1 })
  t.is((await queue.takeLocked()).path, path)
})

test('items with ids can be deferred below a full quota', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  for (let at = 0; at < 10; at++) await queue.put('0123456789', { id: String(at) })
  await sessions[0].setQuota('/jobs', { hardBytes: 100 })
  let runs = 0
  void queue.consume((_, item) => (++runs <= 3 ? item.requeue({ delay: 1000 }) : undefined))
  await world.advance(5000)
  t.is(runs, 13)
})

for (const [name, options] of Object.entries({ 'no id': {}, 'an id': { id: 'a' } })) {
  inBoth(
    `a job with ${name} keeps its data, time and attempts through delays and requeues`,
    async (t, { world, queue, worker }) => {
      const look = async (state: 'delayed' | 'waiting' | 'dead'): Promise<unknown[]> => {
        const { value: job } = await queue.list(state).next()
        return [job?.id, job?.createdAt?.getTime(), job?.attempts]
      }
      await queue.put('job', { ...options, delay: 1000 })
      const [id, createdAt] = await look('delayed')
      const steps = ['fail', { delay: 10_000 }, 'fail', { atEnd: true }, 'fail'] as const
      const runs: unknown[][] = []
      const job = (value: string, item: QueueItem<Coordinator>): Promise<void> => {
        const step = steps[runs.length]
        runs.push([value, item.id, item.createdAt.getTime(), item.attempt])
        item.data.fill(0)
        return typeof step === 'object' ? item.requeue(step) : Promise.reject(new Error('no'))
      }
      const { stop } = work(worker, job, { attempts: 3, retryDelay: 100 })
      await world.advance(5000)
      t.deepEqual(await look('delayed'), [id, createdAt, 1])
      await world.advance(10_000)
      await stop()
      t.deepEqual(
        runs,
        [1, 2, 2, 3, 3].map((attempt) => ['job', id, createdAt, attempt]),
      )
      t.deepEqual(await look('dead'), [id, createdAt, 3])

      await queue.retryAll()
      const [retriedId, retriedAt, attempts] = await look('waiting')
      t.deepEqual([retriedId, attempts], [id, 0])
      t.true(Number(retriedAt) > Number(createdAt) + 10_000)
    },
  )
}

test('a job keeps its crashes when it is postponed, until it is replaced', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue<Coordinator>(sessions[1], '/jobs')
  let doomed = sessions[0]
  const crash = async (): Promise<void> => {
    let hasStarted = false
    const hang = (): Promise<void> => new Promise(() => (hasStarted = true))
    work(new Queue<Coordinator>(doomed, '/jobs'), hang, { deaths: 2 })
    await world.until(() => hasStarted)
    await world.kill(1)
    await world.restart(1)
    doomed = await world.join(1)
  }
  const runs: string[] = []
  for (const id of ['kept', 'replaced']) {
    await queue.put(id, { id })
    await crash()
    await (await queue.takeLocked()).requeue({ delay: 1000 })
    await world.advance(2000)
    if (id === 'replaced') await queue.put(id, { id, replace: true })
    await crash()
    const { stop } = work(queue, (value) => runs.push(value), { deaths: 2 })
    await world.advance(15_000)
    await stop()
  }
  t.deepEqual(runs, ['replaced'])
  t.like(await queue.get('kept'), { error: '2 processes have died while processing this item' })
})
