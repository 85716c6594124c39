/**
 * `/api/store` and `/api/limit`: look up one key of a store or a rate limiter. No report lists
 * keys, because they may be secrets.
 */
import type { Session } from '../../app/session/session.js'
import { ANY_RATE, RateLimiter, usedPointsOf } from '../../recipes/limits/rate-limiter.js'
import { listLogZnodes } from '../../recipes/log/log-znodes.js'
import type { LogRef } from '../../recipes/log/log-znodes.js'
import { Store } from '../../recipes/store/store.js'
import { storedTextOf } from '../shown-text.js'
import { valueFieldsOf } from '../shown-value.js'
import type { ValueFields } from '../shown-value.js'
import type { Query } from './query.js'
import { WAIT_MS } from './znode-writes.js'

export const KEY_PARAMETERS: readonly string[] = ['path', 'key']

export interface StoreKeyReport extends ValueFields {
  readonly isFound: boolean
  readonly expiresAt?: number
}

export async function storeKeyReport(session: Session, query: Query): Promise<StoreKeyReport> {
  const [path, key] = [query.required('path'), query.required('key')]
  if (!hasKeys({ session, path, kind: 'store' })) return { isFound: false }
  const store = new Store(session, path)
  try {
    await store.ready({ timeout: WAIT_MS })
    const entry = store.entry(await storedTextOf(key, (candidate) => store.has(candidate)))
    if (entry === undefined) return { isFound: false }
    const { value, ttl } = entry
    return {
      isFound: true,
      ...valueFieldsOf(value),
      ...(ttl < Infinity && { expiresAt: session.clock.wall() + ttl }),
    }
  } finally {
    store.close()
  }
}

export async function limitKeyReport(
  session: Session,
  query: Query,
): Promise<{ readonly points: number | 'blocked'; readonly expiresAt?: number }> {
  const [path, key] = [query.required('path'), query.required('key')]
  const limiter = await limiterAt(session, path)?.ready({ timeout: WAIT_MS })
  const found = limiter?.peek(await limitKeyOf(limiter, key))
  if (found === undefined || found.remaining === ANY_RATE.limit) return { points: 0 }
  return {
    points: usedPointsOf(found),
    expiresAt: session.clock.wall() + found.resetAfter,
  }
}

/**
 * Returns the stored key that a pasted key stands for (../shown-text.ts): the first candidate that
 * has used points.
 */
export function limitKeyOf(limiter: RateLimiter, shown: string): Promise<string> {
  return storedTextOf(shown, (key) => limiter.peek(key).remaining < ANY_RATE.limit)
}

/**
 * @returns `undefined` if no rate limiter has keys at that path, so that a mistyped path creates no
 *   znodes.
 */
export function limiterAt(session: Session, path: string): RateLimiter | undefined {
  return hasKeys({ session, path, kind: 'limits' })
    ? new RateLimiter(session, path, ANY_RATE)
    : undefined
}

function hasKeys(place: LogRef): boolean {
  const { batches, others } = listLogZnodes(place)
  return batches.length + others.length > 0
}
