/**
 * Reads and resets the keys of a rate limit, for the console and the command. A limit is either a
 * `RateLimiter`, or a store in which an adapter counts hits.
 */
import type { Coordinator } from '../app/session/coordinator.js'
import { KEY_UNITS_MAX } from '../core/base/limits.js'
import { fetchChildren } from '../recipes/common/reads.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { storedKeyOf } from '../app/api/hit-key.js'
import { knownRateOf } from '../recipes/limits/one-interval.js'
import { ANY_RATE, RateLimiter, usedPointsOf } from '../recipes/limits/rate-limiter.js'
import { parseZnodeName } from '../recipes/log/log-znodes.js'
import { BLOCKED_POINTS } from '../recipes/store/key-points.js'
import type { KeyTable } from '../recipes/store/key-table.js'
import { SharedKeys } from '../recipes/store/shared-keys.js'
import { Store } from '../recipes/store/store.js'

export const ADAPTERS = '/adapters'

export type Usage = {
  readonly key: string
  readonly used: number | 'blocked'
  readonly resetAfterMs: number
}

export interface LimitKeys {
  readonly keys: () => Iterable<string>
  readonly usageOf: (key: string) => Usage
  readonly reset: (key: string, options?: TimeoutOptions) => Promise<unknown>
}

/** Resolves with `undefined` if no limit has keys at that path, and then creates no znode. */
export async function openLimit(
  session: Coordinator,
  path: string,
  options?: TimeoutOptions,
): Promise<LimitKeys | undefined> {
  const names = await fetchChildren(session, path)
  const kinds = new Set(names.map((name) => parseZnodeName(name)?.kind))
  const limiter = kinds.has('limits') ? await limiterKeys(session, path, options) : undefined
  // A known rate may be that of the limiter, and then says nothing about the store.
  const isKnown = limiter === undefined && knownRateOf(session, path) !== undefined
  if (!kinds.has('store') || !(isKnown || isOfAdapter(path))) return limiter
  const store = await new Store<number>(session, path).ready(options)
  if (!isKnown && hasHits(SharedKeys.of(session, path, 'store').copy.read()) !== true)
    return limiter
  return counterKeys(store, limiter)
}

/** @param limiter The NestJS throttler has one, and also heeds the counters of earlier releases. */
function counterKeys(store: Store<number>, limiter: LimitKeys | undefined): LimitKeys {
  return {
    keys: () => new Set([...store.keys(), ...(limiter?.keys() ?? [])]),
    usageOf: (key) => {
      const { value = 0, ttl = 0 } = store.entry(key) ?? {}
      const { used = 0, resetAfterMs = 0 } = limiter?.usageOf(key) ?? {}
      return {
        key,
        used: used === 'blocked' || value >= BLOCKED_POINTS ? 'blocked' : used + Math.max(value, 0),
        resetAfterMs: Math.max(resetAfterMs, Math.ceil(ttl)),
      }
    },
    reset: (key, limits) => Promise.all([store.delete(key, limits), limiter?.reset(key, limits)]),
  }
}

export function isOfAdapter(path: string): boolean {
  return path.startsWith(`${ADAPTERS}/`)
}

/**
 * Tells whether an adapter's store counts hits; `undefined` if it is empty. A hit is a number that
 * expires, and the other adapters store texts and objects.
 */
export function hasHits({ rows }: KeyTable): boolean | undefined {
  if (rows.size === 0) return undefined
  for (const { value, expiresAt } of rows.values())
    if (typeof value !== 'number' || expiresAt === Infinity) return false
  return true
}

/** Returns the usage of the first candidate that has used points, or else that of the first. */
export function findUsage(limit: LimitKeys, candidates: readonly string[]): Usage {
  const stored = candidates.flatMap((key) => [key, storedKeyOf(key)])
  const usages = stored.filter(({ length }) => length <= KEY_UNITS_MAX).map(limit.usageOf)
  return usages.find(({ used }) => used !== 0) ?? { key: candidates[0]!, used: 0, resetAfterMs: 0 }
}

/** `ANY_RATE` stands in for the unknown rate. `peek` and `reset` work with any. */
async function limiterKeys(
  session: Coordinator,
  path: string,
  options: TimeoutOptions | undefined,
): Promise<LimitKeys> {
  const limiter = await new RateLimiter(session, path, ANY_RATE).ready(options)
  return {
    keys: () => SharedKeys.of(session, path, 'limits').copy.read().rows.keys(),
    usageOf: (key) => {
      const state = limiter.peek(key)
      return { key, used: usedPointsOf(state), resetAfterMs: Math.ceil(state.resetAfter) }
    },
    reset: (key, limits) => limiter.reset(key, limits),
  }
}
