/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/fastify-rate-limit`: one count of hits for all processes. */
import { callBack, storeTtlOf } from './backend.js'
import { Hits } from './hits.js'
import type { HitsOptions, Window } from './hits.js'
import type { SessionSource } from './place.js'

export type FastifyStoreOptions = HitsOptions

export interface Count {
  current: number
  ttl: number
}

type Callback = (error: Error | null, result?: Count) => void

export interface FastifyStore {
  incr(key: string, callback: Callback, timeWindow: number, max: number): void
  read(key: string, callback: Callback): void
  decr(key: string, callback: Callback): void
  child(settings: object): FastifyStore
}

/** The options of the plugin or of a route that the store reads. */
interface Settings {
  readonly max?: unknown
  readonly timeWindow?: unknown
  readonly ban?: number
  readonly continueExceeding?: boolean
  readonly exponentialBackoff?: boolean
  readonly routeInfo?: {
    readonly method?: unknown
    readonly url?: unknown
    readonly constraints?: object | null
  }
}

class RouteStore implements FastifyStore {
  readonly #hits: Hits
  readonly #settings: Settings
  readonly #prefix: string
  /** True if a refused hit can matter later: a refund may take it back, or the next request may have a greater maximum. */
  #countsAll: boolean

  constructor(hits: Hits, settings: Settings) {
    this.#hits = hits
    this.#settings = settings
    this.#prefix = JSON.stringify(nameOf(settings))
    this.#countsAll = typeof settings.max === 'function'
  }

  incr(key: string, callback: Callback, timeWindow: number, max: number): void {
    callBack(this.#add(this.#prefix + key, timeWindow, max).then(countOf), callback)
  }

  read(key: string, callback: Callback): void {
    callBack(this.#hits.read(this.#prefix + key).then(countOf), callback)
  }

  decr(key: string, callback: Callback): void {
    this.#countsAll = true
    callBack(this.#hits.subtract(this.#prefix + key).then(countOf), callback)
  }

  child(settings: Settings): FastifyStore {
    return new RouteStore(this.#hits, settings)
  }

  async #add(key: string, windowMs: number, max: number): Promise<Window> {
    const { ban = -1, continueExceeding = false, exponentialBackoff = false } = this.#settings
    const prolongs = continueExceeding || exponentialBackoff
    // The first banned hit is written, so that `read` shows the ban.
    const ceiling = prolongs || this.#countsAll ? Infinity : max + ban + 1
    const window = await this.#hits.add(key, windowMs, ceiling)
    const { count } = window
    if (!prolongs || count <= max) return window
    const factor = continueExceeding ? 1 : 2 ** (count - max - 1)
    const leftMs = storeTtlOf(windowMs * factor)
    await this.#hits.prolong(key, leftMs)
    return { count, leftMs }
  }
}

/**
 * Returns the class for the plugin's option `store`. Each registration of the plugin needs its own path.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 */
export function createStore(
  session: SessionSource,
  path: string,
  options?: FastifyStoreOptions,
): new (settings: object) => FastifyStore {
  const hits = new Hits(session, path, options)
  return class extends RouteStore {
    constructor(settings: Settings) {
      super(hits, settings)
    }
  }
}

/** A name that all processes give to the same limit. One from `fastify.rateLimit(options)` has no route. */
function nameOf({ routeInfo, max, timeWindow }: Settings): unknown[] {
  if (routeInfo === undefined) return []
  const { method, url, constraints } = routeInfo
  // A constraint may be a regular expression, which JSON lacks.
  return url === undefined
    ? [max, timeWindow]
    : [method, url, ...Object.entries(constraints ?? {}).map(String)]
}

function countOf(window: Window | undefined): Count {
  return { current: window?.count ?? 0, ttl: window?.leftMs ?? 0 }
}
