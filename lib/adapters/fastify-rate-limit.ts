/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/adapters/fastify-rate-limit`: one count of hits for all processes.
 */
import { callBack, storeTtlOf } from './backend.js'
import type { ConsistencyOptions } from './backend.js'
import { Hits } from './hits.js'
import type { HitsOptions, Window } from './hits.js'
import type { SessionSource } from './target.js'

/** The options of {@link createStore}: `maxKeys`, `evict`, `timeout` and `consistency`. */
export type FastifyStoreOptions = HitsOptions & ConsistencyOptions

/** The state of one key's current window, as `@fastify/rate-limit` expects it. */
export interface Count {
  /** The number of hits in the window, or 0 if the key has no window. */
  current: number
  /** The time in ms until the window ends, or 0 if the key has no window. */
  ttl: number
}

type Callback = (error: Error | null, result?: Count) => void

/**
 * An instance of the class that {@link createStore} returns. The plugin creates it and calls its
 * methods.
 */
export interface FastifyStore {
  /**
   * Counts a hit for a key, and calls back with the count. The first hit starts a window of
   * `timeWindow` ms, which allows `max` hits.
   */
  incr(key: string, callback: Callback, timeWindow: number, max: number): void
  /**
   * Calls back with a key's count, without counting a hit. The plugin uses it for
   * `increment: false`.
   */
  read(key: string, callback: Callback): void
  /**
   * Takes back one hit of a key, and calls back with the new count. The plugin uses it for
   * `refund: true`.
   */
  decr(key: string, callback: Callback): void
  /**
   * Returns the store for a route that has its own `config.rateLimit`, and therefore its own
   * counts.
   */
  child(settings: object): FastifyStore
}

/** The options of the plugin or of a route that the store reads. */
interface Settings {
  readonly max?: unknown
  readonly timeWindow?: unknown
  readonly continueExceeding?: boolean
  readonly exponentialBackoff?: boolean
  readonly routeInfo?: {
    readonly method?: unknown
    readonly url?: unknown
    readonly constraints?: object | null
  }
}

/**
 * Names the limits of one registration of the plugin. Each process creates the same limits at its
 * start, so their order tells equal ones apart. A limit that is created after the first request
 * may be created again for each request, so it gets no counts of its own.
 */
class LimitNames {
  isServing = false
  readonly #counts = new Map<string, number>()

  prefixOf(settings: Settings): string {
    const name = nameOf(settings)
    const text = JSON.stringify(name)
    if (this.isServing || settings.routeInfo?.url !== undefined) return text
    const earlier = this.#counts.get(text) ?? 0
    this.#counts.set(text, earlier + 1)
    return earlier === 0 ? text : JSON.stringify([...name, earlier])
  }
}

class RouteStore implements FastifyStore {
  readonly #hits: Hits
  readonly #settings: Settings
  readonly #names: LimitNames
  readonly #prefix: string

  constructor(hits: Hits, settings: Settings, names: LimitNames) {
    this.#hits = hits
    this.#settings = settings
    this.#names = names
    this.#prefix = names.prefixOf(settings)
  }

  incr(key: string, callback: Callback, timeWindow: number, max: number): void {
    callBack(this.#add(this.#keyOf(key), timeWindow, max).then(countOf), callback)
  }

  read(key: string, callback: Callback): void {
    callBack(this.#hits.read(this.#keyOf(key)).then(countOf), callback)
  }

  decr(key: string, callback: Callback): void {
    callBack(this.#hits.subtract(this.#keyOf(key)).then(countOf), callback)
  }

  child(settings: Settings): FastifyStore {
    return new RouteStore(this.#hits, settings, this.#names)
  }

  #keyOf(key: string): string {
    this.#names.isServing = true
    return this.#prefix + key
  }

  async #add(key: string, windowMs: number, max: number): Promise<Window> {
    const { continueExceeding = false, exponentialBackoff = false } = this.#settings
    const prolongs = continueExceeding || exponentialBackoff
    const window = await this.#hits.add(key, windowMs)
    const { count } = window
    if (!prolongs || count <= max) return window
    const factor = continueExceeding ? 1 : 2 ** (count - max - 1)
    const leftMs = storeTtlOf(windowMs * factor)
    await this.#hits.prolong(key, leftMs)
    return { count, leftMs }
  }
}

/**
 * Returns a store class for `@fastify/rate-limit` that counts the hits of all processes together,
 * in place of Redis. Pass it as the plugin's option `store`. Each registration of the plugin needs
 * its own path. If a process registers two values of `timeWindow` for one path, hits fail with
 * `BAD_ARGUMENTS`.
 *
 * A key's fixed window starts with its first hit. `ban`, `continueExceeding` and
 * `exponentialBackoff` work, and `cache` has no effect. A route with its own `config.rateLimit` has
 * its own counts. So has each limit that `app.rateLimit(options)` or `app.createRateLimit(options)`
 * creates before the first hit. Processes identify it by `max`, `timeWindow` and the order of
 * creation. A later one shares the counts of the first limit with its `max` and `timeWindow`.
 *
 * `increment: false` and `refund: true` work too. The store differs from the plugin's own in these
 * ways:
 *
 * - With `exponentialBackoff`, the longer window lasts as long as `retry-after` says. The plugin's
 *   store ends it after `timeWindow`.
 * - If `timeWindow` is a function, the first hit decides the length of its window.
 * - When limits without a route are compared, all functions count as equal.
 *
 * A hit costs a write. With `continueExceeding` or `exponentialBackoff`, a refused hit costs two.
 *
 * @param session The result of `open`, a session that was opened with `resume: true`, or a promise
 *   of either.
 * @param path The znode that holds the data. With the result of `open`, it may be a name instead,
 *   which is stored at `/adapters/<name>`. Processes with the same path share their data, so give
 *   each use its own.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @example
 * ```ts
 * import rateLimit from '@fastify/rate-limit'
 * import Fastify from 'fastify'
 * import { open } from 'vivarium'
 * import { createStore } from 'vivarium/adapters/fastify-rate-limit'
 *
 * const shared = await open()
 * const app = Fastify()
 * await app.register(rateLimit, { store: createStore(shared, 'requests'), max: 1, timeWindow: 60_000 })
 * app.get('/', async () => 'hello')
 *
 * console.log((await app.inject('/')).statusCode) // prints: 200
 * console.log((await app.inject('/')).statusCode) // prints: 429
 * await app.close()
 * await shared.close()
 * ```
 */
export function createStore(
  session: SessionSource,
  path: string,
  options?: FastifyStoreOptions,
): new (settings: object) => FastifyStore {
  const hits = new Hits(session, path, options)
  return class extends RouteStore {
    constructor(settings: Settings) {
      super(hits, settings, new LimitNames())
      if (typeof settings.timeWindow === 'number') hits.declareWindow(settings.timeWindow)
    }
  }
}

/**
 * Returns a name for a limit that is the same in all processes. A limit from
 * `fastify.rateLimit(options)` has no route to name it by.
 */
function nameOf({ routeInfo, max, timeWindow }: Settings): unknown[] {
  if (routeInfo === undefined) return []
  const { method, url, constraints } = routeInfo
  // A constraint may be a regular expression, which JSON cannot represent.
  return url === undefined
    ? [max, timeWindow]
    : [method, url, ...Object.entries(constraints ?? {}).map(String)]
}

function countOf(window: Window | undefined): Count {
  return { current: window?.count ?? 0, ttl: window?.leftMs ?? 0 }
}
