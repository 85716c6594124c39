/** One process of calls.ts: a replica and a client of Redis. */
import { Redis } from 'ioredis'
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

export type Work = 'getLocally' | 'get' | 'set' | 'consume' | 'lock'
type Calls = Record<Work, () => Promise<unknown>>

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

const shared = await library.open(joinOptions)
const zk = shared.zk as Session
const { Store } = await load<typeof Recipes>('recipes.js')
const store = shared.store('values', { ttl: TTL_MS })
const local = new Store(zk, store.path)
const limit = shared.limit('hits', { limit: LIMIT, interval: TTL_MS })

/** A prime step visits all keys, and each process begins elsewhere. */
let position = process.pid * 3331
const nextKey = (): string => KEYS[(position = (position + 7919) % KEYS.length)]!

function check(value: unknown): void {
  if (typeof value !== 'string' || value.length !== VALUE.length)
    throw new Error(`expected the stored value, found ${String(value)}`)
}

const ours: Calls = {
  getLocally: async () => {
    for (let made = 0; made < LOCAL_READS; made += 1) check(local.get(nextKey()))
  },
  get: () => store.get(nextKey()).then(check),
  set: () => store.set(nextKey(), VALUE),
  consume: () => limit.consume(nextKey()),
  lock: () => shared.lock('one', () => undefined),
}

async function connectToRedis(): Promise<Calls> {
  // With this option, ioredis sends the commands of one tick together, as vivarium does.
  const redis = new Redis({ path: redisSocket, enableAutoPipelining: true })
  const [lock, count] = [await redisLock(redis), await redisRateLimit(redis, TTL_MS)]
  const get = (): Promise<void> => redis.get(nextKey()).then(check)
  return {
    getLocally: get,
    get,
    set: () => redis.set(nextKey(), VALUE, 'PX', TTL_MS),
    consume: () => count(nextKey()),
    lock: () => lock('one'),
  }
}

const rival = redisSocket === '' ? undefined : await connectToRedis()

async function fill(calls: Calls): Promise<void> {
  await Promise.all(KEYS.map(calls.set))
  if (calls === ours) await local.ready()
}

let filled: Promise<void> | undefined
takeOrders<Work>(zk, async (order) => {
  const calls = order.contender === 'vivarium' ? ours : rival!
  await (filled ??= fill(calls))
  const count = await countCalls(order, calls[order.work])
  return calls[order.work] === ours.getLocally
    ? { ...count, calls: count.calls * LOCAL_READS }
    : count
})
