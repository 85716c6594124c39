/**
 * The reads and writes behind `KeyvStore`. If a write fails, the key's old value is deleted,
 * because the program has a newer one and the cache must not serve the old. During an outage that
 * deletion has to wait. The key is then *stale*: this object treats it as absent, and retries the
 * deletion until it succeeds.
 */
import { handled } from '../app/api/deferred.js'
import { codeOf, reasonOf } from '../core/base/kind.js'
import { sleep } from '../recipes/common/wait-for.js'
import type { Store } from '../recipes/store/store.js'
import { warn } from '../app/api/warning.js'
import { Backend, isLostInOutage } from './backend.js'
import type { BackendOptions, ConsistencyOptions } from './backend.js'
import { originalKeyOf, originalValueOf, storedKeyOf, storedValueOf } from './keyv-keys.js'
import { libraryNow } from './peer.js'
import type { SessionSource } from './target.js'

/**
 * Beyond this many stale keys, only those in this process's copy of the store are recorded. So an
 * outage cannot fill the memory.
 */
const STALE_MAX = 1000
const RETRY_MS = 100
const WARNING_PAUSE_MS = 60_000

export class KeyvCache {
  readonly #path: string
  readonly #backend: Backend<unknown>
  /**
   * The latest pending write of each key. Like `#stale`, it uses the stored form of the keys
   * (keyv-keys.ts).
   */
  readonly #writing = new Map<string, Promise<boolean>>()
  /** Keys whose old value must still be deleted. They count as absent for this object. */
  readonly #stale = new Set<string>()
  /** Counts the writes that have replaced or deleted the old value of a stale key. */
  #repairs = 0
  /** `undefined` until the promise of the session has resolved. */
  #store: Store<unknown> | undefined
  #isDeleting = false
  #quietUntil = 0

  constructor(
    source: SessionSource,
    path: string,
    options: BackendOptions & ConsistencyOptions & { readonly evict: boolean },
  ) {
    this.#backend = new Backend(source, path, options, options.evict)
    void handled(this.#backend.opening.then(({ store }) => (this.#store = store)))
    this.#path = path
  }

  get(keys: readonly string[]): Promise<unknown[]> {
    return this.#read(keys.map(storedKeyOf), (store, key) =>
      this.#stale.has(key) ? undefined : originalValueOf(key, store.get(key)),
    )
  }

  async entries(): Promise<[string, unknown][]> {
    try {
      const [entries] = await this.#read([undefined], (store) =>
        [...store.entries()]
          .filter(([key]) => !this.#stale.has(key))
          .map(([key, value]): [string, unknown] => [
            originalKeyOf(store, key),
            originalValueOf(key, value),
          ]),
      )
      return entries!
    } catch (error) {
      // Keyv 6 clears a namespace by this call, and hides the error.
      this.#warn(error, 'a listing or a clear of')
      throw error
    }
  }

  async set(originalKey: string, value: unknown, ttl: number): Promise<boolean> {
    const key = storedKeyOf(originalKey)
    try {
      return await this.#write(key, (store) =>
        store.set(key, storedValueOf(originalKey, value), { ttl }),
      )
    } catch (error) {
      this.#warn(error)
      // After a timeout, the caller must not wait for a second one. A later write replaces the old
      // value itself.
      if (!isLostInOutage(error))
        await (this.#writing.get(key)?.catch(() => false) ?? this.#deleteOld(key))
      throw error
    }
  }

  async delete(originalKey: string): Promise<boolean> {
    const key = storedKeyOf(originalKey)
    try {
      return await this.#write(key, (store) => store.delete(key))
    } catch (error) {
      this.#warn(error)
      throw error
    }
  }

  /** Deletes the keys that match. */
  async clear(matches: (key: string) => boolean): Promise<void> {
    const keysIn = (store: Store<unknown>): string[] =>
      [...store.keys()].filter((key) => matches(originalKeyOf(store, key)))
    try {
      await this.#backend.write(async ({ store }) => {
        await store.ready()
        await Promise.all(keysIn(store).map((key) => store.delete(key)))
      })
    } catch (error) {
      this.#warn(error)
      if (isLostInOutage(error)) for (const key of this.#peek(keysIn) ?? []) this.#markStale(key)
      throw error
    }
  }

  /** Calls `evaluate` for each key. `undefined` stands for all keys. */
  async #read<Key extends string | undefined, R>(
    keys: readonly Key[],
    evaluate: (store: Store<unknown>, key: Key) => R,
  ): Promise<R[]> {
    const repairs = this.#repairs
    const results = await this.#backend.runRead((reader) =>
      Promise.all(keys.map((key) => reader.read(key, (store) => evaluate(store, key)))),
    )
    // A read does not see a later repair, so it may have found an old value that is no longer
    // marked.
    return repairs === this.#repairs ? results : this.#read(keys, evaluate)
  }

  /** Reads the local copy without waiting. A client may have none. */
  #peek<R>(work: (store: Store<unknown>) => R): R | undefined {
    try {
      return this.#store && work(this.#store)
    } catch {
      return undefined
    }
  }

  async #write(key: string, work: (store: Store<unknown>) => Promise<boolean>): Promise<boolean> {
    const writing = this.#backend.write(({ store }) => work(store))
    this.#writing.set(key, writing)
    try {
      const result = await writing
      if (this.#stale.delete(key)) this.#repairs += 1
      return result
    } catch (error) {
      if (isLostInOutage(error)) this.#markStale(key)
      throw error
    } finally {
      if (this.#writing.get(key) === writing) this.#writing.delete(key)
    }
  }

  /**
   * Never rejects. The key stays stale only during an outage, because after any other error a retry
   * would fail too.
   */
  async #deleteOld(key: string): Promise<void> {
    try {
      await this.#write(key, (store) => store.delete(key))
    } catch (error) {
      if (!isLostInOutage(error)) this.#stale.delete(key)
    }
  }

  #markStale(key: string): void {
    if (this.#stale.size >= STALE_MAX && this.#peek((store) => store.has(key)) !== true) return
    this.#stale.add(key)
    if (!this.#isDeleting) void this.#deleteStale()
  }

  /** Retries the deletion of the stale keys until the outage or the session has ended. */
  async #deleteStale(): Promise<void> {
    this.#isDeleting = true
    const { session } = await this.#backend.opening
    while (this.#stale.size > 0) {
      // After the end of the session, each deletion fails permanently, which ends the loop.
      await sleep(session, RETRY_MS).catch(() => undefined)
      const keys = [...this.#stale].filter((key) => !this.#writing.has(key))
      await Promise.all(keys.slice(0, STALE_MAX).map((key) => this.#deleteOld(key)))
    }
    this.#isDeleting = false
  }

  /**
   * Emits a rate-limited warning, because Keyv 5 reports a failed write only to a listener for
   * `error`.
   */
  #warn(error: unknown, call = 'a write to'): void {
    if (libraryNow() < this.#quietUntil) return
    this.#quietUntil = libraryNow() + WARNING_PAUSE_MS
    warn(
      `${call} the cache ${this.#path} has failed: ${withoutKey(error)}. This warning comes at most once a minute`,
    )
  }
}

/** Some errors name the key, which may be a secret. */
function withoutKey(error: unknown): string {
  return codeOf(error) === 'QUOTA_EXCEEDED' ? 'it is full' : reasonOf(error)
}
