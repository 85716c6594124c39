/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/adapters/express-rate-limit`: one count of hits for all processes.
 */
import { dateOf } from '../recipes/common/date.js'
import type { ConsistencyOptions } from './backend.js'
import { Hits } from './hits.js'
import type { HitsOptions, Window } from './hits.js'
import { libraryNow } from './peer.js'
import type { SessionSource } from './target.js'
import { refuseSurplusArguments } from '../app/api/surplus-arguments.js'

/** The options of {@link RateLimitStore}: `maxKeys`, `evict`, `timeout` and `consistency`. */
export type RateLimitStoreOptions = HitsOptions & ConsistencyOptions

/** The state of one client's current window, as express-rate-limit expects it. */
export interface ClientHits {
  /** The number of hits in the window, including refused ones. */
  totalHits: number
  /** When the window ends, and the count restarts. */
  resetTime: Date
}

/** The options of `rateLimit` that the store reads. */
interface Settings {
  /** The length of a window in ms. */
  readonly windowMs: number
  /** The number of allowed hits, or a function that computes it. */
  readonly limit?: unknown
}

/**
 * A store for express-rate-limit that counts the hits of all processes together, in place of
 * rate-limit-redis. Pass it as the option `store`. Each call of `rateLimit` needs its own object,
 * with its own path. If a process has two values of `windowMs` for one path, hits fail with
 * `BAD_ARGUMENTS`.
 *
 * A key's fixed window starts with its first hit, and keys may have any length. Every hit is
 * counted, also above the limit, so the store serves express-slow-down too.
 *
 * @example
 * ```ts
 * import express from 'express'
 * import { rateLimit } from 'express-rate-limit'
 * import { open } from 'vivarium'
 * import { RateLimitStore } from 'vivarium/adapters/express-rate-limit'
 *
 * const shared = await open()
 * const store = new RateLimitStore(shared, 'requests')
 * express().use(rateLimit({ store, limit: 100, windowMs: 60_000 }))
 * await shared.close()
 * ```
 */
export class RateLimitStore {
  /** Tells express-rate-limit that the counts are shared with other processes. */
  readonly localKeys = false
  /** Tells express-rate-limit that stores with different paths have different keys. */
  readonly prefix: string
  readonly #hits: Hits
  #windowMs = 60_000

  /**
   * Creates the store. It can be used at once.
   *
   * @param session The result of `open`, a session that was opened with `resume: true`, or a
   *   promise of either.
   * @param path The znode that holds the data. With the result of `open`, it may be a name instead,
   *   which is stored at `/adapters/<name>`. Processes with the same path share their data, so give
   *   each use its own.
   * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
   */
  constructor(session: SessionSource, path: string, options?: RateLimitStoreOptions) {
    this.#hits = new Hits(session, path, options)
    this.prefix = `${path}/`
  }

  /**
   * Receives the options of `rateLimit`. express-rate-limit calls it once, when the middleware is
   * created.
   */
  init({ windowMs, limit }: Settings): void {
    this.#windowMs = windowMs
    this.#hits.declareWindow(windowMs, typeof limit === 'number' ? limit : undefined)
  }

  /**
   * Counts a hit for a key, and resolves with the count and the end of its window. The first hit
   * starts the window.
   */
  async increment(key: string): Promise<ClientHits> {
    return hitsOf(await this.#hits.add(key, this.#windowMs))
  }

  /** Takes back one hit of a key. For a key without hits it does nothing, and starts no window. */
  async decrement(key: string): Promise<void> {
    await this.#hits.subtract(key)
  }

  /**
   * Resolves with a key's count and the end of its window, or with `undefined` if it has no window.
   * It counts no hit.
   */
  async get(key: string): Promise<ClientHits | undefined> {
    const window = await this.#hits.read(key)
    return window && hitsOf(window)
  }

  /** Deletes a key's count. */
  resetKey(key: string): Promise<void> {
    return this.#hits.reset(key)
  }

  /** Deletes the counts of all keys. */
  resetAll(): Promise<void> {
    return this.#hits.resetAll()
  }
}

function hitsOf({ count, leftMs }: Window): ClientHits {
  return { totalHits: count, resetTime: dateOf(libraryNow() + leftMs) }
}

refuseSurplusArguments(RateLimitStore.prototype, {
  rejecting: ['increment(key)', 'decrement(key)', 'get(key)', 'resetKey(key)'],
})
