/** The lock and the rate limit that users of Redis build from its commands. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Redis } from 'ioredis'

const LOCK_TTL_MS = 30_000
/** A lock of Redis has no wait queue, so a caller asks again after this time. */
const LOCK_RETRY_MS = 1
const UNLOCK = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return 0`
/** A counter that expires, as rate limiters keep it in Redis. */
const COUNT = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return { count, redis.call('PTTL', KEYS[1]) }`

/** Resolves with a function that acquires a lock, runs `hold`, and releases it. */
export async function redisLock(
  redis: Redis,
): Promise<(name: string, hold?: () => unknown) => Promise<void>> {
  const unlock = String(await redis.script('LOAD', UNLOCK))
  return async (name, hold) => {
    const [key, token] = [`lock:${name}`, randomUUID()]
    while ((await redis.set(key, token, 'PX', LOCK_TTL_MS, 'NX')) === null)
      await delay(LOCK_RETRY_MS)
    await hold?.()
    await redis.evalsha(unlock, 1, key, token)
  }
}

/** Resolves with a function that counts one hit of a key. */
export async function redisRateLimit(
  redis: Redis,
  intervalMs: number,
): Promise<(key: string) => Promise<unknown>> {
  const count = String(await redis.script('LOAD', COUNT))
  return (key) => redis.evalsha(count, 1, `limit:${key}`, intervalMs)
}
