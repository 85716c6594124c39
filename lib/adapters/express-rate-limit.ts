/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/express-rate-limit`: one count of hits for all processes. */
import { dateOf } from '../recipes/common/date.js'
import { Hits } from './hits.js'
import type { HitsOptions, Window } from './hits.js'
import { libraryNow } from './peer.js'
import type { SessionSource } from './place.js'

export type RateLimitStoreOptions = HitsOptions

export interface ClientHits {
  totalHits: number
  resetTime: Date
}

/** The options of `rateLimit` that the store reads. */
interface Settings {
  readonly windowMs: number
  readonly limit?: unknown
  readonly skipFailedRequests?: boolean
  readonly skipSuccessfulRequests?: boolean
}

/** Pass it as the option `store`. Each call of `rateLimit` needs its own object, with its own path. */
export class RateLimitStore {
  readonly localKeys = false
  /** Tells express-rate-limit that stores with different paths have different keys. */
  readonly prefix: string
  readonly #hits: Hits
  #windowMs = 60_000
  #ceiling = Infinity

  /** @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid. */
  constructor(session: SessionSource, path: string, options?: RateLimitStoreOptions) {
    this.#hits = new Hits(session, path, options)
    this.prefix = `${path}/`
  }

  init({ windowMs, limit, skipFailedRequests, skipSuccessfulRequests }: Settings): void {
    this.#windowMs = windowMs
    // With these options the library may take back a refused hit, so that hit must have been counted.
    const takesBack = skipFailedRequests === true || skipSuccessfulRequests === true
    this.#ceiling = typeof limit === 'number' && !takesBack ? limit : Infinity
  }

  async increment(key: string): Promise<ClientHits> {
    return hitsOf(await this.#hits.add(key, this.#windowMs, this.#ceiling))
  }

  async decrement(key: string): Promise<void> {
    await this.#hits.subtract(key)
  }

  async get(key: string): Promise<ClientHits | undefined> {
    const window = await this.#hits.read(key)
    return window && hitsOf(window)
  }

  resetKey(key: string): Promise<void> {
    return this.#hits.reset(key)
  }

  resetAll(): Promise<void> {
    return this.#hits.resetAll()
  }
}

function hitsOf({ count, leftMs }: Window): ClientHits {
  return { totalHits: count, resetTime: dateOf(libraryNow() + leftMs) }
}
