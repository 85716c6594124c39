/**
 * Counts the hits of each key in a window that begins with its first hit. That is what the rate
 * limiters of Express and Fastify expect of a store: they compare the count with a limit of
 * their own, which may differ for each request.
 */
import { storedKeyOf } from '../app/api/hit-key.js'
import { keepInterval } from '../recipes/limits/one-interval.js'
import type { Store } from '../recipes/store/store.js'
import { checkBoolean, checkOptions } from '../app/api/arguments.js'
import { Backend, storeTtlOf } from './backend.js'
import type { BackendOptions, ConsistencyOptions, Opened } from './backend.js'
import type { SessionSource } from './target.js'
import { SharedKeys } from '../recipes/store/shared-keys.js'

/** The options of the adapters for rate limiters. */
export interface HitsOptions extends BackendOptions {
  /**
   * Whether a full store, at `maxKeys` or at its memory limit, forgets the keys with the fewest
   * hits, which then start a new window. With `false`, a new key fails with ZooKeeperError
   * `QUOTA_EXCEEDED` instead.
   *
   * @default true
   */
  readonly evict?: boolean | undefined
}

export interface Window {
  readonly count: number
  /** The time until the window ends. */
  readonly leftMs: number
}

export class Hits {
  readonly #backend: Backend<number>
  /**
   * The number of hits, by key, that have waited for a promise in `#barriers` and are now being
   * written. A sync that began before they were sent does not show them.
   */
  readonly #delayed = new Map<string, number>()
  /**
   * The `windowMs` of the latest hit that had to wait for a promise in `#barriers`. `subtract` uses
   * it as the time to live of a key that is not in this process's memory yet.
   */
  #delayedWindowMs = 0
  /**
   * The running subtractions that were sent since their key's last reset. Only these are undone if
   * the count falls below 0.
   */
  readonly #subtractions = new Set<{ readonly key: string }>()
  /**
   * The sync that the latest `subtract` of a key waits for. Later calls for that key wait too, and
   * so keep their order.
   */
  readonly #barriers = new Map<string | undefined, Promise<unknown>>()
  /** The windows of the limits that use this object. A second one is a mistake. */
  readonly #windowsMs = new Set<number>()
  #limit: number | undefined

  constructor(
    session: SessionSource,
    path: string,
    options: (HitsOptions & ConsistencyOptions) | undefined,
  ) {
    checkOptions(options, { maxKeys: true, timeout: true, evict: true, consistency: true })
    checkBoolean('evict', options?.evict)
    this.#backend = new Backend(session, path, options, options?.evict ?? true)
  }

  /**
   * Declares the window of a limit. Hits are refused if the path has two in this process.
   *
   * @param limit The number of allowed hits, if it is the same for all keys. The console shows it.
   */
  declareWindow(windowMs: number, limit?: number): void {
    this.#limit = limit
    this.#windowsMs.add(windowMs)
  }

  /** Counts a hit, and resolves with the key's window. */
  add(key: string, windowMs: number): Promise<Window> {
    return this.#backend.write((opened) => {
      for (const each of this.#windowsMs)
        keepInterval(opened.session, opened.store.path, each, this.#limit)
      const storedKey = storedKeyOf(key)
      const add = (): Promise<Window> => this.#add(opened, storedKey, windowMs)
      const barrier = this.#barrierOf(storedKey)
      if (barrier === undefined) return add()
      this.#delayedWindowMs = windowMs
      return barrier.then(() => counted(this.#delayed, storedKey, add))
    })
  }

  async #add({ session, store }: Opened<number>, key: string, windowMs: number): Promise<Window> {
    SharedKeys.of(session, store.path, 'store').copy.capacity.isLimit = true
    const count = await store.add(key, 1, { ttl: storeTtlOf(windowMs) })
    return { count: Math.max(count, 1), leftMs: windowOf(store, key)?.leftMs ?? 0 }
  }

  /**
   * Takes back one hit, if the key has any. The libraries do not await this call, so the key's next
   * hit must not overtake it.
   */
  subtract(key: string): Promise<Window | undefined> {
    const storedKey = storedKeyOf(key)
    return this.#backend.write(async ({ store }) => {
      const barrier = this.#barrierOf(storedKey)
      // The key has no hit in memory, but another process may have counted one. So this call syncs
      // first.
      if (!windowOf(store, storedKey)?.count)
        await this.#setBarrier(storedKey, Promise.all([barrier, store.ready()]))
      else if (barrier !== undefined) await barrier
      const known = windowOf(store, storedKey)
      if (!known?.count && !this.#delayed.has(storedKey)) return known
      // A compare-and-set would keep losing against the hits of a busy key.
      const options = { ttl: storeTtlOf(known?.leftMs ?? this.#delayedWindowMs) }
      const sent = { key: storedKey }
      this.#subtractions.add(sent)
      try {
        const count = await store.add(storedKey, -1, options)
        if (count < 0 && this.#subtractions.has(sent)) await store.add(storedKey, 1, options)
      } finally {
        this.#subtractions.delete(sent)
      }
      return windowOf(store, storedKey)
    })
  }

  read(key: string): Promise<Window | undefined> {
    return this.#backend.runRead((reader) => {
      const storedKey = storedKeyOf(key)
      return reader.read(storedKey, (store) => windowOf(store, storedKey))
    })
  }

  /** Sets the remaining time of the key's window. */
  async prolong(key: string, leftMs: number): Promise<void> {
    const options = { ttl: storeTtlOf(leftMs) }
    await this.#backend.write(({ store }) => store.touch(storedKeyOf(key), options))
  }

  async reset(key: string): Promise<void> {
    const storedKey = storedKeyOf(key)
    await this.#backend.write(async ({ store }) => {
      const barrier = this.#barrierOf(storedKey)
      if (barrier !== undefined) await barrier
      for (const sent of this.#subtractions)
        if (sent.key === storedKey) this.#subtractions.delete(sent)
      await store.delete(storedKey)
    })
  }

  resetAll(): Promise<void> {
    return this.#backend.write(async ({ store }) => {
      const barriers = [...this.#barriers.values()]
      this.#barriers.clear()
      if (barriers.length > 0) await this.#setBarrier(undefined, Promise.all(barriers))
      this.#subtractions.clear()
      await store.clear()
    })
  }

  #barrierOf(key: string): Promise<unknown> | undefined {
    return this.#barriers.get(key) ?? this.#barriers.get(undefined)
  }

  #setBarrier(key: string | undefined, until: Promise<unknown>): Promise<unknown> {
    const barrier = until.finally(() => {
      if (this.#barriers.get(key) === barrier) this.#barriers.delete(key)
    })
    this.#barriers.set(key, barrier)
    return barrier
  }
}

/** Runs `call`, and counts it under its key in `calls` while it is pending. */
async function counted<Key, R>(
  calls: Map<Key, number>,
  key: Key,
  call: () => Promise<R>,
): Promise<R> {
  calls.set(key, (calls.get(key) ?? 0) + 1)
  try {
    return await call()
  } finally {
    const rest = calls.get(key)! - 1
    if (rest === 0) calls.delete(key)
    else calls.set(key, rest)
  }
}

function windowOf(store: Store<number>, key: string): Window | undefined {
  const entry = store.entry(key)
  return entry && { count: Math.max(entry.value, 0), leftMs: Math.ceil(entry.ttl) }
}
