/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/nestjs-throttler`: one count of hits for all processes. */
import { checkOptions } from '../app/api/arguments.js'
import { Hits } from './hits.js'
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
  /** The seconds until the window ends, or until the block ends if the key is blocked. */
  timeToExpire: number
  /** Whether the key has exceeded its limit, so that the request is refused. */
  isBlocked: boolean
  /** The seconds until the block ends, or 0 if the key is not blocked. */
  timeToBlockExpire: number
}

/**
 * The count that a key has while it is blocked. It is above every real limit, so a block also holds
 * if the limit changes.
 */
const BLOCKED = 2 ** 50

/**
 * A storage for `@nestjs/throttler` 6 that counts the hits of all processes together, in place of
 * Redis. Pass it as the option `storage` of `ThrottlerModule`. One object serves all named
 * throttlers, and each of them has its own counts.
 *
 * Unlike the library's own storage, it uses fixed windows: a key's hits expire together, `ttl` ms
 * after the first one. So up to twice the limit can pass around the end of a window.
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
  readonly #hits: Hits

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
    this.#hits = new Hits(session, path, options)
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
    const counterKey = JSON.stringify([throttlerName, key])
    const { count, leftMs } = await this.#hits.add(counterKey, ttl, Math.min(limit, BLOCKED))
    const isBlocked = count > limit || count >= BLOCKED
    const startsBlock = isBlocked && count < BLOCKED && blockDuration > 0
    if (startsBlock) await this.#hits.set(counterKey, BLOCKED, blockDuration)
    const seconds = Math.ceil((startsBlock ? blockDuration : leftMs) / 1000)
    return {
      totalHits: isBlocked ? limit + 1 : count,
      timeToExpire: seconds,
      isBlocked,
      timeToBlockExpire: isBlocked ? seconds : 0,
    }
  }
}
