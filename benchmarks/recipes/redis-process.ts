/**
 * One process of redis.ts: a replica and a client of Redis. Arguments: directory, size, the port of
 * Redis.
 */
import { Redis } from 'ioredis'
import { join } from 'vivarium'
import { RateLimiter, Store, Topic } from 'vivarium/recipes'
import { redisRateLimit } from '../rivals/redis-recipes.js'

export type Contender = 'vivarium' | 'redis'
export type Operation = 'get' | 'consume' | 'add' | 'set' | 'publish'

export interface Order {
  readonly contender: Contender
  readonly operation: Operation
  readonly durationMs: number
}

const CALLERS = 100
const KEYS = Array.from({ length: 10_000 }, (_, index) => `user:${index}`)
const VALUE = 'x'.repeat(100)
const TTL_MS = 600_000
/** No key reaches this limit, so each call must be counted. */
const LIMIT = 1_000_000
/** Reading the clock takes longer than a read from memory. */
const READS_PER_CHECK = 100

const [, , dir = '', size, port] = process.argv
process.on('disconnect', () => process.exit())

const zk = await join({ dir, size: Number(size), sessionTimeout: 60_000 })
const values = new Store(zk, '/values', { ttl: TTL_MS })
const sums = new Store(zk, '/sums')
const limiter = new RateLimiter(zk, '/limits', { limit: LIMIT, interval: TTL_MS })
const topic = new Topic(zk, '/events')

// With this option, ioredis sends the commands of one tick together, as vivarium does.
const redis = new Redis({ host: '127.0.0.1', port: Number(port), enableAutoPipelining: true })
const countInRedis = await redisRateLimit(redis, TTL_MS)
const subscriber = redis.duplicate()
await subscriber.subscribe('events')

// Each process receives all messages.
subscriber.on('message', (_, message) => check(message))
void (async () => {
  for await (const message of topic.subscribe()) check(message)
})()

function check(value: unknown): void {
  if (typeof value !== 'string' || value.length !== VALUE.length)
    throw new Error(`expected the stored value, found ${String(value)}`)
}

const CALLS: Record<Contender, Record<Operation, (key: string) => unknown>> = {
  vivarium: {
    get: (key) => values.get(key),
    consume: (key) => limiter.consume(key),
    add: (key) => sums.add(key, 1),
    set: (key) => values.set(key, VALUE),
    publish: () => topic.publish(VALUE),
  },
  redis: {
    get: (key) => redis.get(key),
    consume: (key) => countInRedis(key),
    add: (key) => redis.incrby(`sum:${key}`, 1),
    set: (key) => redis.set(key, VALUE, 'PX', TTL_MS),
    publish: () => redis.publish('events', VALUE),
  },
}

/** A prime step visits all keys, and each process begins elsewhere. */
let position = process.pid * 3331
const nextKey = (): string => KEYS[(position = (position + 7919) % KEYS.length)]!

/**
 * Returns the calls a second. Each caller waits for its call to end before it makes the next one.
 */
async function rateOf({ contender, operation, durationMs }: Order): Promise<number> {
  const call = CALLS[contender][operation]
  const isSynchronous = contender === 'vivarium' && operation === 'get'
  const startMs = performance.now()
  let calls = 0
  const repeat = async (): Promise<void> => {
    while (performance.now() < startMs + durationMs) {
      if (isSynchronous) {
        for (let made = 0; made < READS_PER_CHECK; made += 1) check(call(nextKey()))
        calls += READS_PER_CHECK
      } else {
        const result = await call(nextKey())
        if (operation === 'get') check(result)
        calls += 1
      }
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, repeat))
  return (calls * 1000) / (performance.now() - startMs)
}

for (let from = 0; from < KEYS.length; from += CALLERS) {
  const keys = KEYS.slice(from, from + CALLERS)
  await Promise.all(keys.flatMap((key) => [CALLS.vivarium.set(key), CALLS.redis.set(key)]))
}
process.on('message', (order: Order) => void rateOf(order).then((rate) => process.send?.(rate)))
process.send?.(0)
