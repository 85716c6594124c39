/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/nestjs-throttler`: one count of hits for all processes. */
import { checkBoolean, checkOptions } from '../app/api/arguments.js'
import { refusalError } from '../app/api/refusal.js'
import type { Command } from '../recipes/store/key-commands.js'
import { BLOCKED_POINTS } from '../recipes/store/key-points.js'
import type { Consumption } from '../recipes/store/key-points.js'
import { pointsIn } from '../recipes/store/key-table.js'
import { SharedKeys } from '../recipes/store/shared-keys.js'
import { Backend, storeTtlOf } from './backend.js'
import type { Opened } from './backend.js'
import { storedKeyOf } from '../app/api/hit-key.js'
import type { HitsOptions } from './hits.js'
import type { SessionSource } from './target.js'

/** The options of {@link ThrottlerStore}: `maxKeys`, `evict` and `timeout`. */
export type ThrottlerStoreOptions = HitsOptions

/**
 * The state of one key after a hit. The times are in seconds, as `@nestjs/throttler` expects them.
 */
export interface ThrottlerRecord {
  /** The number of hits in the window. It stays at `limit + 1` while the key is blocked. */
  totalHits: number
  /** The seconds until the oldest hit expires, or until the block ends if the key is blocked. */
  timeToExpire: number
  /** Whether the key has exceeded its limit, so that the request is refused. */
  isBlocked: boolean
  /** The seconds until the block ends, or 0 if the key is not blocked. */
  timeToBlockExpire: number
}

/**
 * A storage for `@nestjs/throttler` 6 that counts the hits of all processes together, in place of
 * Redis. Pass it as the option `storage` of `ThrottlerModule`. One object serves all named
 * throttlers, and each of them has its own counts.
 *
 * As in the library's own storage, the window slides: each hit counts for `ttl` ms. With
 * `evict: false`, concurrent hits of new keys can exceed `maxKeys`.
 *
 * @example
 * ```ts
 * import { ThrottlerModule } from '@nestjs/throttler'
 * import { open } from 'vivarium'
 * import { ThrottlerStore } from 'vivarium/adapters/nestjs-throttler'
 *
 * const shared = await open()
 * const storage = new ThrottlerStore(shared, 'requests')
 * // An entry for the `imports` of the root module.
 * const throttling = ThrottlerModule.forRoot({ storage, throttlers: [{ limit: 100, ttl: 60_000 }] })
 * await shared.close()
 * ```
 */
export class ThrottlerStore {
  readonly #backend: Backend<number>

  /**
   * Creates the storage. It can be used at once.
   *
   * @param session The result of `open`, a session that was opened with `resume: true`, or a
   *   promise of either.
   * @param path The znode that holds the data. With the result of `open`, it may be a name instead,
   *   which is stored at `/adapters/<name>`. Processes with the same path share their data, so give
   *   each use its own.
   * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
   */
  constructor(session: SessionSource, path: string, options?: ThrottlerStoreOptions) {
    // The throttler has no reads, and so no option `consistency`.
    checkOptions(options, { maxKeys: true, timeout: true, evict: true })
    checkBoolean('evict', options?.evict)
    this.#backend = new Backend(session, path, options, options?.evict ?? true)
  }

  /**
   * Counts a hit in a window of `ttl` ms. The first hit beyond `limit` blocks the key for
   * `blockDuration` ms, after which its count restarts. A blocked key is refused from memory,
   * without a write. The throttler's guard calls this method for each request.
   */
  async increment(
    key: string,
    ttl: number,
    limit: number,
    blockDuration: number,
    throttlerName: string,
  ): Promise<ThrottlerRecord> {
    const storedKey = storedKeyOf(JSON.stringify([throttlerName, key]))
    const max = Math.min(limit, BLOCKED_POINTS - 1)
    return this.#backend.write(
      (opened) => countHit(opened, storedKey, ttl, max, blockDuration),
      true,
    )
  }
}

async function countHit(
  { session, store, options, checkEnsemble }: Opened<number>,
  key: string,
  ttlMs: number,
  limit: number,
  blockMs: number,
): Promise<ThrottlerRecord> {
  // The path can also have a store with counters of fixed windows. They count until they expire.
  const counter = store.entry(key) ?? { value: 0, ttl: 0 }
  if (counter.value >= BLOCKED_POINTS) return blockedRecord(limit, counter.ttl)
  const { path } = store
  const keys = SharedKeys.of(session, path, 'limits')
  const { writes, copy } = keys
  const { evicts = false, maxKeys = Infinity } = options
  keys.expectLocalReads()
  keys.use(evicts)
  const write = <R>(command: Command): Promise<R> => {
    checkEnsemble()
    return writes.submit(command, (result) => result as R, options)
  }
  const rows = evicts || maxKeys === Infinity ? undefined : copy.tryRead()?.rows
  if (rows !== undefined && rows.size >= maxKeys && !rows.has(key))
    throw refusalError({
      code: 'QUOTA_EXCEEDED',
      message: `${path} is full: 'maxKeys' is ${maxKeys}`,
    })

  const intervalMs = storeTtlOf(ttlMs)
  const rest = Math.max(limit - counter.value, 0)
  const take: Command = { kind: 'take', key, count: 1, limit: rest, intervalMs, format: 2 }
  const { allowed, remaining, retryAfter } =
    writes.refusalOf(take) ?? (await write<Consumption>(take))
  const points = pointsIn(copy.tryRead()?.rows.get(key))
  if (allowed) {
    const leftMs = Math.max((points[0] ?? Infinity) - copy.now(), 0)
    const timeToExpire = Math.ceil(Math.min(leftMs, intervalMs) / 1000)
    return { totalHits: limit - remaining, timeToExpire, isBlocked: false, timeToBlockExpire: 0 }
  }
  let leftMs = retryAfter === Infinity ? intervalMs : retryAfter
  if (points[1] === BLOCKED_POINTS) leftMs = Math.max(points[0]! - copy.now(), 1)
  else if (blockMs > 0) {
    leftMs = storeTtlOf(blockMs)
    await write({ kind: 'block', key, ttlMs: leftMs })
  }
  return blockedRecord(limit, leftMs)
}

function blockedRecord(limit: number, leftMs: number): ThrottlerRecord {
  const seconds = Math.ceil(leftMs / 1000)
  return {
    totalHits: limit + 1,
    timeToExpire: seconds,
    isBlocked: true,
    timeToBlockExpire: seconds,
  }
}
