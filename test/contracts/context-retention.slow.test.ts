/**
 * An object that outlives a request keeps that request's `AsyncLocalStorage` stores in memory only
 * for a callback of the program.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import test from 'ava'
import { open } from '../../lib/index.js'
import * as recipes from '../../lib/recipes/index.js'
import { pause } from '../support.js'
import { virtualScene } from './context-scene.js'
import type { VirtualScene } from './context-scene.js'

class Request {
  readonly row: string

  constructor(row: string) {
    this.row = row
  }
}

const outsideRequests = AsyncLocalStorage.snapshot()

/** Resolves with the object and the results of its calls. */
async function used<T>(object: T, ...calls: ((object: T) => unknown)[]): Promise<unknown[]> {
  const results: unknown[] = []
  for (const call of calls) results.push(await call(object))
  return [object, ...results]
}

/** A handle that is held keeps its context, for the listeners of its signal. */
async function ended(handle: AsyncDisposable): Promise<void> {
  await handle[Symbol.asyncDispose]()
}

/** Each row returns what the program keeps. */
const ROWS: Record<string, (scene: VirtualScene, path: string) => Promise<unknown>> = {
  Lock: ({ zk }, path) => used(new recipes.Lock(zk, path), (lock) => lock.acquire().then(ended)),
  SimpleLock: ({ zk }, path) =>
    used(new recipes.SimpleLock(zk, path), (lock) => lock.acquire().then(ended)),
  Semaphore: ({ zk }, path) =>
    used(new recipes.Semaphore(zk, path, 2), (lock) => lock.acquire().then(ended)),
  ReadWriteLock: ({ zk }, path) =>
    used(new recipes.ReadWriteLock(zk, path), (lock) => lock.write.acquire().then(ended)),
  LeaderElection: ({ zk }, path) =>
    used(
      new recipes.LeaderElection(zk, path),

      (one) => one.ready(),
      (one) => one.observe(),
    ),
  GroupMembership: ({ zk }, path) =>
    used(new recipes.GroupMembership(zk, path), (group) => group.join(1).then(ended)),
  PersistentEphemeral: ({ zk }, path) =>
    used(new recipes.PersistentEphemeral(zk, path, ''), (one) => one.ready()),
  DoubleBarrier: ({ zk }, path) =>
    used(new recipes.DoubleBarrier(zk, path, 1), (one) => one.enter()),
  Cache: ({ zk }, path) => new recipes.Cache(zk, path).ready(),
  ConfigSet: ({ zk }, path) => used(new recipes.ConfigSet(zk, path), (set) => set.change({ a: 1 })),
  Counter: ({ zk }, path) =>
    used(
      new recipes.Counter(zk, path),
      (one) => one.ready(),
      (one) => one.add(1),
    ),
  Store: ({ zk }, path) =>
    used(
      new recipes.Store(zk, path),
      (one) => one.ready(),
      (one) => one.set('k', 1, { ttl: 600_000 }),
    ),
  Topic: ({ zk }, path) =>
    used(
      new recipes.Topic(zk, path),
      (one) => one.subscribe(),
      (one) => one.publish(1),
    ),
  Queue: ({ zk }, path) =>
    used(
      new recipes.Queue(zk, path),
      (one) => one.put('later', { delay: 600_000 }),
      (one) => one.put('now'),
      (one) => one.take(),
      (one) => one.pause({ duration: 600_000 }),
    ),
  settings: async ({ shared }, name) =>
    used(await shared.settings(name, { initial: 0 }), (one) => one.set(1)),
  store: ({ shared }, name) =>
    used(
      shared.store(name),
      (one) => one.set('k', 1),
      (one) => one.get('k'),
    ),
  topic: ({ shared }, name) => used(shared.topic(name), (one) => one.publish(1)),
  queue: ({ shared }, name) =>
    used(
      shared.queue(name),
      (one) => one.put(1),
      (one) => one.counts(),
    ),
  result: async ({ shared, pass }, name) => {
    const queue = shared.queue(name)
    await queue.put(1, { id: 'i' })
    await queue.put(1, { id: 'later' })
    const first = queue.result('i').catch(() => undefined)
    await pass(100)
    // A call of another request still waits, and shares what the first call has set up.
    outsideRequests(() => void queue.result('later').catch(() => undefined))
    await pass(100)
    await queue.cancel('i', { running: true })
    return [queue, await first]
  },
  progress: async ({ zk }, path) => {
    const queue = new recipes.Queue(zk, path)
    await queue.put('x')
    return used(await outsideRequests(() => queue.takeLocked()), (item) => item.progress(1))
  },
  schedule: ({ shared }, name) =>
    used(
      shared.queue(name),
      (one) => one.schedule('i', '0 3 * * *', 1),
      (one) => one.schedules(),
      (one) => one.unschedule('i'),
    ),
  limit: ({ shared }, name) =>
    used(shared.limit(name, { limit: 5, interval: 600_000 }), (one) => one.consume('k')),
  withListener: ({ zk }, path) => new recipes.Cache(zk, path).on('change', () => undefined).ready(),
}

for (const kind of ['replica', 'client'] as const)
  test.serial(`only an object with a callback keeps its first request (${kind})`, async (t) => {
    const withOnError = await virtualScene(t, kind)
    const scene = { ...withOnError, shared: await open({ session: withOnError.zk }) }
    const storage = new AsyncLocalStorage<Request>()
    const objects: unknown[] = []
    const requests: WeakRef<Request>[] = []
    t.teardown(() => void [storage.disable(), objects.splice(0)])
    for (const [row, make] of Object.entries(ROWS))
      await storage.run(new Request(row), async () => {
        requests.push(new WeakRef(storage.getStore()!))
        objects.push(await make(scene, `/${row}`))
      })
    await scene.pass(15_000)
    await pause(0)
    setFlagsFromString('--expose-gc')
    runInNewContext('gc')()
    t.deepEqual(
      requests.flatMap((request) => request.deref()?.row ?? []),
      ['withListener'],
    )
  })
