/** One process of calls.ts or store-mix.ts: a replica and a client of Redis. */
import { setTimeout as delay } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import type { Session } from 'vivarium'
import type * as Recipes from 'vivarium/recipes'
import {
  countCalls,
  joinOptions,
  library,
  load,
  redisSocket,
  takeOrders,
} from '../rivals/beside-redis-process.js'
import { redisLock, redisRateLimit } from '../rivals/redis-recipes.js'

export type Work =
  | 'getSync'
  | 'get'
  | 'getLocal'
  | 'getCached'
  | 'set'
  | 'consume'
  | 'lock'
  | 'holdLock'

interface Call {
  readonly call: () => Promise<unknown>
  /** Writes one of the keys that `call` reads. */
  readonly write?: () => Promise<unknown>
}
type Calls = Partial<Record<Work, Call>>

const KEYS = Array.from({ length: 10_000 }, (_, index) => `user:${index}`)
const VALUE = 'x'.repeat(100)
const TTL_MS = 600_000
/** No key reaches this limit, so each call must be counted. */
const LIMIT = 1_000_000
/**
 * Awaiting a call and reading the clock take longer than a synchronous read, so one call makes this
 * many.
 */
const LOCAL_READS = 100
const HOLD_MS = 5

const shared = await library.open(joinOptions)
const zk = shared.zk as Session
const { Store } = await load<typeof Recipes>('recipes.js')
const store = shared.store('values', { ttl: TTL_MS })
const local = new Store(zk, store.path)
const limit = shared.limit('hits', { limit: LIMIT, interval: TTL_MS })

/** A prime step visits all keys, and each process begins elsewhere. */
let position = process.pid * 3331
const nextKey = (keys = KEYS): string => keys[(position = (position + 7919) % KEYS.length)]!

function check(value: unknown): void {
  if (typeof value !== 'string' || value.length !== VALUE.length)
    throw new Error(`expected the stored value, found ${String(value)}`)
}

let longestWaitMs = 0

function lockCalls(lock: (hold: () => unknown) => Promise<unknown>): Calls {
  const holdFor = (holdMs: number) => (): Promise<unknown> => {
    const calledMs = performance.now()
    return lock(() => {
      longestWaitMs = Math.max(longestWaitMs, performance.now() - calledMs)
      return holdMs > 0 ? delay(holdMs) : undefined
    })
  }
  return { lock: { call: holdFor(0) }, holdLock: { call: holdFor(HOLD_MS) } }
}

/** Opens its store at the first call, so that a checkout without the option runs the other rows. */
function localReads(): Call {
  let opened: typeof store | undefined
  const its = (): typeof store =>
    (opened ??= shared.store('local', { ttl: TTL_MS, consistency: 'local' }))
  return { call: () => its().get(nextKey()).then(check), write: () => its().set(nextKey(), VALUE) }
}

const set = (): Promise<unknown> => store.set(nextKey(), VALUE)
const ours: Calls = {
  getSync: {
    call: async () => {
      for (let made = 0; made < LOCAL_READS; made += 1) check(local.get(nextKey()))
    },
    write: set,
  },
  get: { call: () => store.get(nextKey()).then(check), write: set },
  getLocal: localReads(),
  set: { call: set },
  consume: { call: () => limit.consume(nextKey()) },
  ...lockCalls((hold) => shared.lock('one', hold)),
}

/**
 * ioredis has no cache. node-redis gets its own keys, so that it does not slow the other writes.
 */
async function connectWithCache(): Promise<Call> {
  const socket = { path: redisSocket, tls: false } as const
  const client = await createClient({ socket, RESP: 3, clientSideCache: {} }).connect()
  const keys = KEYS.map((key) => `cached:${key}`)
  const options = { expiration: { type: 'PX', value: TTL_MS } } as const
  return {
    call: () => client.get(nextKey(keys)).then(check),
    write: () => client.set(nextKey(keys), VALUE, options),
  }
}

async function connectToRedis(): Promise<Calls> {
  // With this option, ioredis sends the commands of one tick together, as vivarium does.
  const redis = new Redis({ path: redisSocket, enableAutoPipelining: true })
  const [lock, count] = [await redisLock(redis), await redisRateLimit(redis, TTL_MS)]
  const write = (): Promise<unknown> => redis.set(nextKey(), VALUE, 'PX', TTL_MS)
  const get: Call = { call: () => redis.get(nextKey()).then(check), write }
  return {
    getSync: get,
    get,
    getLocal: get,
    getCached: await connectWithCache(),
    set: { call: write },
    consume: { call: () => count(nextKey()) },
    ...lockCalls((hold) => lock('one', hold)),
  }
}

const rival = redisSocket === '' ? undefined : await connectToRedis()
const filled = new Set<Call['write']>()

/** In steps, because one burst makes V8 allocate later calls in its old generation. */
async function callForEachKey(call: Call['call']): Promise<void> {
  for (let made = 0; made < KEYS.length; made += 200)
    await Promise.all(Array.from({ length: 200 }, call))
}

takeOrders<Work>(zk, async (order) => {
  const { contender, work, readsPerWrite } = order
  const { call, write } = (contender === 'vivarium' ? ours : rival!)[work]!
  if (write !== undefined && !filled.has(write)) {
    filled.add(write)
    await callForEachKey(write)
    if (work === 'getCached') await callForEachKey(call)
  }
  if (call === ours.getSync!.call) await local.ready()
  longestWaitMs = 0
  const { calls, tookMs } = await countCalls(
    order,
    readsPerWrite === undefined
      ? call
      : () => (Math.random() * (readsPerWrite + 1) < 1 ? write!() : call()),
  )
  return { calls: call === ours.getSync!.call ? calls * LOCAL_READS : calls, tookMs, longestWaitMs }
})
