/**
 * `/api/store` and `/api/limit`: look up one key of a store or a rate limiter. No report lists
 * keys, because they may be secrets.
 */
import type { Session } from '../../app/session/session.js'
import { knownRateOf } from '../../recipes/limits/one-interval.js'
import type { Rate } from '../../recipes/limits/one-interval.js'
import { listLogZnodes } from '../../recipes/log/log-znodes.js'
import type { LogRef } from '../../recipes/log/log-znodes.js'
import { Store } from '../../recipes/store/store.js'
import { findUsage, openLimit } from '../limit-keys.js'
import { typedCandidatesOf } from '../shown-text.js'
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
    const entry = store.entry(typedCandidatesOf(key).find((one) => store.has(one)) ?? key)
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

/** The rate is missing unless this process has used the limit. */
export interface LimitKeyReport extends Partial<Rate> {
  readonly points: number | 'blocked'
  /** These two are missing if the key has used no points. */
  readonly key?: string
  readonly expiresAt?: number
}

export async function limitKeyReport(session: Session, query: Query): Promise<LimitKeyReport> {
  const [path, typed] = [query.required('path'), query.required('key')]
  const limit = await openLimit(session, path, { timeout: WAIT_MS })
  const rate = knownRateOf(session, path)
  const usage = limit && findUsage(limit, typedCandidatesOf(typed))
  if (usage === undefined || usage.used === 0) return { points: 0, ...rate }
  const { key, used: points, resetAfterMs } = usage
  return { points, key, expiresAt: session.clock.wall() + resetAfterMs, ...rate }
}

function hasKeys(place: LogRef): boolean {
  const { batches, others } = listLogZnodes(place)
  return batches.length + others.length > 0
}
