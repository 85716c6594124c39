/**
 * What the service does for a request. Each route makes new recipe objects, and most use a key that
 * was never used before. The program deletes only the data that it has stored. The recipes must
 * remove everything else.
 */
import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import type { Session } from 'vivarium'
import {
  Barrier,
  Cache,
  Config,
  ConfigSet,
  Counter,
  DoubleBarrier,
  GroupMembership,
  LeaderElection,
  Lock,
  PersistentEphemeral,
  Queue,
  RateLimiter,
  ReadWriteLock,
  Rendezvous,
  Semaphore,
  shards,
  SimpleLock,
  singleton,
} from 'vivarium/recipes'
import type { Lockable } from 'vivarium/recipes'
import { nowMs } from './journal.js'
import type { Journal } from './journal.js'
import { schema } from '../../schema.js'

/** All workers contend for the same locks during this time. Then they use new ones. */
const SHARED_KEY_MS = 5000
const HOLD_MS = 100
/** With this data the log is trimmed every few minutes. */
const PAYLOAD = 'x'.repeat(48_000)

export interface Call {
  readonly zk: Session
  readonly journal: Journal
  readonly key: string
  /** A new path whose parent is new too. */
  readonly path: string
}

function sharedPath(name: string): string {
  return `/keys/shared-${Math.floor(nowMs() / SHARED_KEY_MS)}/${name}`
}

function hold({ journal }: Call, lock: Lockable, path: string, share: number): Promise<void> {
  return lock.with((handle) =>
    journal.hold(
      path,
      share,
      () => handle.held,
      () => delay(HOLD_MS),
    ),
  )
}

export const ROUTES: Readonly<Record<string, (call: Call) => Promise<unknown>>> = {
  lock: ({ zk, path }) => new Lock(zk, path).with(() => undefined),

  'shared-lock': (call) => {
    const path = sharedPath('lock')
    return hold(call, new Lock(call.zk, path), path, 1)
  },

  'aborted-lock': async ({ zk, path }) => {
    const lock = new Lock(zk, path)
    await lock.with(async () => {
      const signal = AbortSignal.timeout(20)
      await lock
        .with(() => undefined, { signal })
        .catch((error: unknown) => assert.equal(error, signal.reason))
    })
  },

  'simple-lock': (call) => {
    const path = sharedPath('simple')
    return hold(call, new SimpleLock(call.zk, path), path, 1)
  },

  'read-write-lock': async (call) => {
    const path = sharedPath('read-write')
    const { read, write } = new ReadWriteLock(call.zk, path)
    await Promise.all([hold(call, read, path, 1 / 1024), hold(call, write, path, 1)])
  },

  semaphore: async (call) => {
    const path = sharedPath('semaphore')
    await Promise.all([1, 2, 3].map(() => hold(call, new Semaphore(call.zk, path, 2), path, 1 / 2)))
  },

  election: async ({ zk, path }) => (await new LeaderElection(zk, path).campaign()).resign(),

  singleton: async ({ zk, key }) => {
    const stop = new AbortController()
    await singleton(zk, `key-${key}`, () => stop.abort(), { signal: stop.signal }).catch(
      (error: unknown) => assert.equal(error, stop.signal.reason),
    )
  },

  shards: async ({ zk, key }) => {
    const stop = new AbortController()
    await shards(zk, `key-${key}`, 2, () => stop.abort(), { signal: stop.signal }).catch(
      (error: unknown) => assert.equal(error, stop.signal.reason),
    )
  },

  group: async ({ zk, path, key }) => {
    const group = new GroupMembership(zk, path)
    try {
      await (await group.join({ key })).leave()
    } finally {
      group.close()
    }
  },

  cache: async ({ zk, path, key }) => {
    const cache = new Cache(zk, path, { encoding: 'json' })
    try {
      const config = new Config(zk, path, { validate: schema(String) })
      await config.set(key + PAYLOAD).finally(() => config.close())
      assert.equal((await cache.ready()).get(path)?.data, key + PAYLOAD)
      await zk.deleteRecursive(`/keys/${key}`)
    } finally {
      cache.close()
    }
  },

  config: async ({ zk, path, key }) => {
    const config = new Config(zk, path, { validate: schema(String), initial: key })
    try {
      assert.equal(await config.update((value) => value + PAYLOAD), key + PAYLOAD)
      await zk.deleteRecursive(`/keys/${key}`)
    } finally {
      config.close()
    }
  },

  'config-set': async ({ zk, path, key }) => {
    const set = new ConfigSet(zk, path, { ready: true })
    try {
      await set.replace({ key, payload: PAYLOAD })
      assert.equal((await set.ready())['key'], key)
      await zk.deleteRecursive(`/keys/${key}`)
    } finally {
      set.close()
    }
  },

  rendezvous: async ({ zk, path, key }) => {
    const [met] = await Promise.all([
      new Rendezvous(zk, path).wait(),
      new Rendezvous(zk, path).offer(key),
    ])
    assert.equal(String(met.data), key)
    await zk.delete(path)
  },

  barrier: async ({ zk, path }) => {
    const barrier = new Barrier(zk, path)
    await barrier.close()
    await Promise.all([barrier.wait(), barrier.open()])
  },

  'double-barrier': async ({ zk, path }) => {
    const members = [1, 2].map(() => new DoubleBarrier(zk, path, 2))
    await Promise.all(members.map((member) => member.enter()))
    await Promise.all(members.map((member) => member.leave()))
  },

  counter: async ({ zk, path, key }) => {
    assert.equal(await new Counter(zk, path).add(2), 2)
    await zk.deleteRecursive(`/keys/${key}`)
  },

  'shared-counter': async ({ zk, journal }) => {
    journal.note('sum', await new Counter(zk, '/total').add(1))
  },

  queue: async ({ zk, path, key }) => {
    const queue = new Queue(zk, path)
    try {
      const [data] = await Promise.all([queue.take(), queue.put(key)])
      assert.equal(String(data), key)
    } finally {
      queue.close()
    }
  },

  'shared-queue': async ({ zk, journal, key }) => {
    await new Queue(zk, '/jobs').put(key, { delay: Number(key) % 3 === 0 ? 500 : 0 })
    journal.note('put', key)
  },

  'rate-limiter': async ({ zk, path }) => {
    const limiter = new RateLimiter(zk, path, { limit: 1, interval: 100 })
    await Promise.all([limiter.acquire(), limiter.acquire()])
  },

  'persistent-ephemeral': async ({ zk, path, key }) => {
    const znode = new PersistentEphemeral(zk.replica, path, key, { sessionTimeout: zk.timeout })
    try {
      await znode.ready()
    } finally {
      await znode.close()
    }
  },
}
