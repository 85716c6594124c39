/**
 * The work of each row of recipes.ts. It uses only the public API, so that it also runs with
 * another release.
 */
import { once } from 'node:events'
import type { Session } from 'vivarium'
import type * as Recipes from 'vivarium/recipes'

export interface Stage {
  readonly recipes: typeof Recipes
  /** A session that is closed after the run. */
  readonly zk: Session
  /** A path that no earlier run has used, and its last component. */
  readonly path: string
  readonly name: string
  readonly size: number
}

type Work = () => Promise<unknown>

export interface Case {
  /** The usual size. */
  readonly size: number
  /** Returns the work that is measured. */
  readonly prepare: (stage: Stage) => Work | Promise<Work>
}

/** More calls at once would exceed the limit of a session that does not wait for capacity. */
const BATCH = 500
const EXPIRING_TIMEOUT_MS = 3000

const nothing = (): undefined => undefined

function all<T>(count: number, call: (index: number) => T): Promise<Awaited<T>[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => call(index)))
}

async function inBatches(count: number, call: (index: number) => unknown): Promise<void> {
  for (let from = 0; from < count; from += BATCH)
    await all(Math.min(BATCH, count - from), (index) => call(from + index))
}

/** Asks after each round trip. */
async function until(zk: Session, isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await zk.sync()
}

/** `done` resolves after `count` calls of `tick`. */
function countdown(count: number): { tick: () => void; done: Promise<void> } {
  let tick = nothing as () => void
  const done = new Promise<void>((resolve) => {
    tick = () => void ((count -= 1) === 0 && resolve())
  })
  return { tick, done }
}

/** All calls are made at once, each with a new object. */
function atOnce(call: (stage: Stage, index: number) => unknown, size = 300): Case {
  return { size, prepare: (stage) => () => all(stage.size, (index) => call(stage, index)) }
}

/**
 * Calls wait for a lock that stays held. Returns the promise that settles when all of them have
 * ended.
 */
async function blocked(
  { recipes, zk, path, size }: Stage,
  session: Session,
  signal?: AbortSignal,
): Promise<{ ended: Promise<unknown> }> {
  await new recipes.Lock(zk, path).acquire()
  const ended = all(size, () => new recipes.Lock(session, path).acquire({ signal }).catch(nothing))
  await until(zk, () => zk.existsSync(path)?.numChildren === size + 1)
  return { ended }
}

/** Sleeps without processor time until the session has expired. */
async function expire(session: Session): Promise<void> {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1.5 * EXPIRING_TIMEOUT_MS)
  await session.nextSession()
}

async function filled({ recipes, zk, path, size }: Stage): Promise<Recipes.Queue> {
  const queue = new recipes.Queue(zk, path)
  await inBatches(size, () => queue.put('item'))
  return queue
}

async function filledSet({ recipes, zk, path, size }: Stage): Promise<Recipes.ConfigSet> {
  await zk.create(path)
  await inBatches(size, (key) => zk.create(`${path}/${key}`, '0'))
  return new recipes.ConfigSet(zk, path)
}

export const CASES: Readonly<Record<string, Case>> = {
  'Lock, waiters': atOnce(({ recipes, zk, path }) => new recipes.Lock(zk, path).with(nothing)),
  'Lock, keys': atOnce(({ recipes, zk, path }, key) =>
    new recipes.Lock(zk, `${path}/${key}/lock`).with(nothing),
  ),
  'Lock, waiters that abort': {
    size: 300,
    prepare: async (stage) => {
      const { zk, path } = stage
      const stop = new AbortController()
      await blocked(stage, zk, stop.signal)
      return () => {
        stop.abort()
        return until(zk, () => zk.existsSync(path)?.numChildren === 1)
      }
    },
  },
  'Lock, waiters at a close': {
    size: 300,
    prepare: async (stage) => {
      const session = await stage.zk.replica.openSession({ timeout: stage.zk.timeout })
      const { ended } = await blocked(stage, session)
      return () => Promise.all([session.close(), ended])
    },
  },
  'Lock, waiters that resume after an expiry': {
    size: 300,
    prepare: async (stage) => {
      const { zk, path, size } = stage
      const session = await zk.replica.openSession({ timeout: EXPIRING_TIMEOUT_MS, resume: true })
      await blocked(stage, session)
      return async () => {
        await expire(session.current)
        await until(zk, () => zk.existsSync(path)?.numChildren === size + 1)
        await session.close()
      }
    },
  },
  'SimpleLock, waiters': atOnce(({ recipes, zk, path }) =>
    new recipes.SimpleLock(zk, path).with(nothing),
  ),
  'ReadWriteLock, waiters': atOnce(({ recipes, zk, path }, index) =>
    new recipes.ReadWriteLock(zk, path)[index % 4 === 0 ? 'write' : 'read'].with(nothing),
  ),
  'Semaphore, waiters': atOnce(({ recipes, zk, path }) =>
    new recipes.Semaphore(zk, path, 10).with(nothing),
  ),
  'LeaderElection, candidates and an observer': {
    size: 300,
    prepare: ({ recipes, zk, path, size }) => {
      const election = new recipes.LeaderElection(zk, path)
      return async () => {
        const leaders = election.observe()
        await all(size, async () => (await election.campaign()).resign())
        await leaders.return?.()
      }
    },
  },
  'singleton, names that run once': atOnce(({ recipes, zk, name }, index) => {
    const stop = new AbortController()
    return recipes
      .singleton(zk, `${name}-${index}`, () => stop.abort(), { signal: stop.signal })
      .catch(nothing)
  }),
  'schedule, names that run once': {
    size: 100,
    prepare:
      ({ recipes, zk, name, size }) =>
      () =>
        all(size, (key) => {
          const stop = new AbortController()
          const job = (): void => stop.abort()
          return recipes
            .schedule(zk, `${name}-${key}`, '* * * * * *', job, { signal: stop.signal })
            .catch(nothing)
        }),
  },
  'shards, a member joins and leaves': {
    size: 1000,
    prepare: async ({ recipes, zk, name, size }) => {
      let started = countdown(size)
      const job = async (signal: AbortSignal): Promise<void> => {
        started.tick()
        await once(signal, 'abort')
      }
      const failed = recipes.shards(zk, name, size, job)
      await Promise.race([started.done, failed])
      const other = await zk.replica.openSession({ timeout: zk.timeout })
      return async () => {
        const stop = new AbortController()
        started = countdown(size / 2)
        const left = recipes.shards(other, name, size, job, { signal: stop.signal })
        await Promise.race([started.done, failed, left])
        started = countdown(size / 2)
        stop.abort()
        await Promise.race([started.done, failed])
        await other.close()
      }
    },
  },
  'GroupMembership, members': {
    size: 300,
    prepare: ({ recipes, zk, path, size }) => {
      const group = new recipes.GroupMembership(zk, path)
      return async () => {
        const memberships = await all(size, (index) => group.join(index))
        await all(size, (index) => memberships[index]?.leave())
      }
    },
  },
  'GroupMembership, members in 1,000 reads': {
    size: 300,
    prepare: async ({ recipes, zk, path, size }) => {
      const group = new recipes.GroupMembership(zk, path)
      await inBatches(size, (index) => group.join(index))
      return async () => {
        for (let read = 0; read < 1000; read += 1) await zk.sync().then(() => group.members)
      }
    },
  },
  'Cache, keys, with `size` at each change': {
    size: 300,
    prepare: async ({ recipes, zk, path, size }) => {
      await zk.create(path)
      const cache = new recipes.Cache(zk, path)
      cache.on('change', () => cache.size)
      return () => inBatches(size, (key) => zk.create(`${path}/${key}`, 'value'))
    },
  },
  'Cache, objects that resume after an expiry': {
    size: 300,
    prepare: async ({ recipes, zk, path, size }) => {
      const session = await zk.replica.openSession({ timeout: EXPIRING_TIMEOUT_MS })
      const { tick, done } = countdown(size)
      await all(size, (key) => new recipes.Cache(session, `${path}/${key}`).on('resume', tick))
      return async () => {
        await Promise.all([expire(session), done])
        const next = await session.nextSession()
        await all(size, (key) => new recipes.Cache(next, `${path}/new-${key}`))
        await next.close()
      }
    },
  },
  'Config, concurrent updates': atOnce(async ({ recipes, zk, path }) => {
    const config = new recipes.Config(zk, path, { validate: Number.isFinite, initial: 0 })
    await config.update((value) => value + 1)
    config.close()
  }),
  'ConfigSet, keys that are each read': {
    size: 300,
    prepare: async (stage) => {
      const set = await filledSet(stage)
      return () => {
        const { values } = set
        return all(stage.size, (key) => values?.[key])
      }
    },
  },
  'ConfigSet, keys that each change': {
    size: 300,
    prepare: async (stage) => {
      const set = await filledSet(stage)
      return () => inBatches(stage.size, (key) => set.change({ [key]: 1 }))
    },
  },
  'Rendezvous, waiters': atOnce(({ recipes, zk, path, size }, index) => {
    const rendezvous = new recipes.Rendezvous(zk, path)
    return index === size - 1 ? rendezvous.offer('here') : rendezvous.wait()
  }),
  'Barrier, waiters': {
    size: 300,
    prepare: async ({ recipes, zk, path, size }) => {
      const barrier = new recipes.Barrier(zk, path)
      await barrier.close()
      return async () => {
        const passed = all(size, () => new recipes.Barrier(zk, path).wait())
        await zk.sync()
        await Promise.all([barrier.open(), passed])
      }
    },
  },
  'DoubleBarrier, members': atOnce(async ({ recipes, zk, path, size }) => {
    const member = new recipes.DoubleBarrier(zk, path, size)
    await member.enter()
    await member.leave()
  }, 50),
  'Queue, puts': atOnce(({ recipes, zk, path }) => new recipes.Queue(zk, path).put('item'), 1000),
  'Queue, items of one consumer': {
    size: 300,
    prepare: async (stage) => {
      const queue = await filled(stage)
      const { tick, done } = countdown(stage.size)
      return () => Promise.race([done, queue.consume(tick)])
    },
  },
  'Queue, takers': atOnce(async ({ recipes, zk, path }) => {
    const queue = new recipes.Queue(zk, path)
    const [item] = await Promise.all([queue.takeLocked(), queue.put('item')])
    await item.done()
    queue.close()
  }),
  'Queue, items that await a retry, and close': {
    size: 800,
    prepare: async (stage) => {
      const queue = await filled(stage)
      const { tick, done } = countdown(stage.size)
      const fail = (): never => {
        tick()
        throw new Error('try again')
      }
      return async () => {
        const consumers = all(8, () => queue.consume(fail, { attempts: 2, retryDelay: 600_000 }))
        await Promise.race([done, consumers])
        queue.close()
        await stage.zk.close()
      }
    },
  },
  'Counter, concurrent additions': atOnce(({ recipes, zk, path }) =>
    new recipes.Counter(zk, path).add(1),
  ),
  'RateLimiter, waiters': atOnce(({ recipes, zk, path, size }) =>
    new recipes.RateLimiter(zk, path, { limit: size / 3, interval: 200 }).acquire(),
  ),
  'RateLimiter, keys': atOnce(({ recipes, zk, path }, key) =>
    new recipes.RateLimiter(zk, `${path}/${key}`, { limit: 10, interval: 1000 }).acquire(),
  ),
  'PersistentEphemeral, objects made at once': atOnce(async ({ recipes, zk, path }, key) => {
    const options = { sessionTimeout: zk.timeout }
    const znode = new recipes.PersistentEphemeral(zk.replica, `${path}/${key}`, '', options)
    await znode.ready()
    await znode.close()
  }),
  'PersistentEphemeral, objects made in turn': {
    size: 300,
    prepare:
      ({ recipes, zk, path, size }) =>
      async () => {
        const options = { sessionTimeout: zk.timeout }
        const znodes: Recipes.PersistentEphemeral[] = []
        for (let key = 0; key < size; key += 1) {
          znodes.push(new recipes.PersistentEphemeral(zk.replica, `${path}/${key}`, '', options))
          await znodes[key]?.ready()
        }
        await all(size, (key) => znodes[key]?.close())
      },
  },
}
