/** The ids of `add`, the facts of a running item, and the events of a worker. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import test from 'ava'
import type { QueueWorker } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { inBoth } from './support.js'

const fail = (): never => {
  throw new Error('broken')
}

function eventsOf<T, Result>(worker: QueueWorker<T, Result>): unknown[][] {
  const events: unknown[][] = []
  worker
    .on('completed', ({ value, attempt, result }) => events.push([value, attempt, result]))
    .on('failed', ({ value, attempt, error, isDead }) =>
      events.push([value, attempt, String(error), isDead ? 'dead' : 'stays']),
    )
  return events
}

inBoth(test, 'add resolves with the given id, or with a new one', async (t, { world, one }) => {
  const queue = one.queue<string>('q')
  const [first, second] = await Promise.all([queue.add('a'), queue.add('b', { key: 'k' })])
  t.regex(first, /^[\da-f-]{36}$/)
  t.like(await queue.get(second), { value: 'b', key: 'k' })
  t.is(await queue.add('c', { id: 'own' }), 'own')
  t.is(await queue.add('duplicate', { id: 'own' }), 'own')
  await t.throwsAsync(queue.add('d', { replace: true }), { code: 'BAD_ARGUMENTS' })
  const seen: unknown[] = []
  queue.work((value, { id }) => seen.push([value, id]))
  await world.advance(1000)
  t.deepEqual(seen, [
    ['a', first],
    ['b', second],
    ['c', 'own'],
  ])
})

inBoth(test, 'an item tells its time of put, and its last attempt', async (t, { world, one }) => {
  const queue = one.queue<string>('q')
  const id = await queue.add('delayed', { delay: 5000 })
  await queue.put('once', { attempts: 1 })
  const { createdAt } = (await queue.get(id))!
  const seen: unknown[] = []
  queue.work(
    (value, item) => {
      seen.push([value, item.isLastAttempt])
      if (item.id === id) t.deepEqual(item.createdAt, createdAt)
      fail()
    },
    { attempts: 2 },
  )
  await world.advance(20_000)
  t.deepEqual(seen, [
    ['once', true],
    ['delayed', false],
    ['delayed', true],
  ])
})

inBoth(test, 'a worker reports each end of an attempt once', async (t, { world, one, two }) => {
  const queue = one.queue<string>('q')
  const worker = queue.work(
    async (value, item) => {
      if (value === 'requeued' && item.attempt === 1 && !seen.has(value))
        return (seen.add(value), item.requeue())
      if (value === 'postponed' && !seen.has(value))
        return (seen.add(value), item.requeue().then(fail))
      if (value === 'buried') return item.bury('hopeless')
      if (value === 'acknowledged') return item.done().then(fail)
      if (value === 'cancelled') return queue.cancel(value, { running: true }).then(fail)
      if (value === 'broken' || (value === 'retried' && item.attempt === 1)) fail()
      return value.length
    },
    { attempts: 2 },
  )
  const [seen, events] = [new Set<string>(), eventsOf(worker)]
  const values = [
    'good',
    'requeued',
    'postponed',
    'buried',
    'acknowledged',
    'cancelled',
    'retried',
    'broken',
  ]
  for (const value of values) {
    await two.queue('q').add(value, { id: value })
    await world.advance(10_000)
  }
  await new Queue(two.zk, queue.path).put('no JSON', { attempts: 1 })
  await world.advance(1000)
  t.like(events.pop(), [undefined, 1])
  t.deepEqual(events, [
    ['good', 1, 4],
    ['requeued', 1, 8],
    ['postponed', 1, 9],
    ['buried', 1, 'hopeless', 'dead'],
    ['acknowledged', 1, undefined],
    ['retried', 1, 'Error: broken', 'stays'],
    ['retried', 2, 7],
    ['broken', 1, 'Error: broken', 'stays'],
    ['broken', 2, 'Error: broken', 'dead'],
  ])
})

inBoth(test, 'a job is reported only when its end is stored', async (t, { world, one, two }) => {
  const [queue, states] = [one.queue<number>('q'), [] as unknown[]]
  const job = async (value: number): Promise<void> => {
    if (value === 1) await two.queue('q').put(2, { id: 'a', replace: true })
    if (value === 3) fail()
  }
  const look = async ({ id, value }: { id: string | undefined; value: unknown }) =>
    states.push([value, (await two.queue('q').get(id!))?.state])
  queue
    .work(job, { attempts: 1, keepCompleted: { count: 10 } })
    .on('completed', look)
    .on('failed', look)
  await queue.add(1, { id: 'a' })
  await world.advance(5000)
  await queue.add(3)
  await world.advance(5000)
  t.deepEqual(states, [
    [2, 'completed'],
    [3, 'dead'],
  ])
})

inBoth(test, 'a worker reports a death by crashes', async (t, { world, one, expire }) => {
  const queue = one.queue<string>('q')
  const untilLost = (_: string, { lost }: { lost: AbortSignal }): Promise<unknown> =>
    new Promise((resolve) => lost.addEventListener('abort', resolve))
  const events = eventsOf(queue.work(untilLost, { deaths: 1 }))
  await queue.add('poison')
  await world.advance(1000)
  await expire(one)
  await world.advance(5000)
  t.is(events.length, 1)
  t.regex(events[0]!.join(), /^poison,1,Error: 1 (process|session) has .*,dead$/)
})

inBoth(test, 'a listener that throws harms no job', async (t, { world, one, errors }) => {
  const queue = one.queue<string>('q')
  const worker = queue.work(() => 'result')
  worker.on('completed', fail).once('completed', async () => fail())
  const events = eventsOf(worker)
  await queue.put('a')
  await world.advance(1000)
  worker.off('completed', fail)
  await queue.put('b')
  await world.advance(5000)
  t.deepEqual(events.flat(), ['a', 1, 'result', 'b', 1, 'result'])
  t.deepEqual(errors, ['queue q: broken', 'queue q: broken'])
})

inBoth(test, 'a drain waits for the listeners of its last jobs', async (t, { world, one }) => {
  const [queue, storage, seen] = [one.queue('q'), new AsyncLocalStorage(), [] as unknown[]]
  const sleep = () => new Promise<void>((resolve) => void one.zk.clock.setTimer(1000, resolve))
  const worker = queue.work(sleep)
  storage.run('of on', () =>
    worker.on('completed', async () => {
      await sleep()
      seen.push(storage.getStore(), await one.store('s').set('k', 1).then(Boolean, String))
    }),
  )
  await queue.put(1)
  await world.advance(500)
  t.true(await one.drain())
  t.deepEqual(seen, ['of on', true])
})

inBoth(
  test,
  'a listener that comes after the return gets value and result',
  async (t, { world, one }) => {
    let isValid = true
    const queue = one.queue('q', { validate: () => isValid || fail() })
    await queue.add('a')
    const events: unknown[] = []
    const worker = queue.work(() => {
      isValid = false
      one.zk.clock.setTimer(0, () =>
        worker.once('completed', ({ value, result }) => events.push(value, result)),
      )
      return 42
    })
    await world.advance(1000)
    t.deepEqual(events, ['a', 42])
  },
)

inBoth(test, 'an attempt that close cuts off is not reported', async (t, { world, one }) => {
  const queue = one.queue('q')
  const events = eventsOf(queue.work((_, { signal }) => once(signal, 'abort').then(fail)))
  await queue.add('a')
  await world.advance(1000)
  await one.close()
  await world.advance(1000)
  t.deepEqual(events, [])
})

inBoth(test, 'a job that fails just after its cancellation is not reported', async (t, scene) => {
  const { world, zk, one, two } = scene
  // The job fails when the leader has the cancellation, and its own process does not yet.
  const job = async (_: unknown, { id, path }: { id: string | undefined; path: string }) => {
    const isGone = new Promise((resolve) => void zk.existsSync(path, { watch: resolve }))
    void two.queue('q').cancel(id!, { running: true })
    return isGone.then(fail)
  }
  const events = eventsOf(one.queue('q').work(job))
  await one.queue('q').add('a')
  await world.advance(5000)
  t.deepEqual(events, [])
})
