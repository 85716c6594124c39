/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/keyv`: a storage adapter for Keyv 5 and 6. */
import { EventEmitter } from 'node:events'
import { checkBoolean, checkOptions } from '../app/api/arguments.js'
import { Backend, storeTtlOf } from './backend.js'
import type { BackendOptions, Opened } from './backend.js'
import type { Foreign } from './peer.js'
import type { SessionSource } from './place.js'

export interface KeyvStoreOptions extends BackendOptions {
  /**
   * `false`: reads come from memory at once, and may lack what other processes have just written. Default: true; a read
   * first waits for a `sync`.
   */
  readonly sync?: boolean | undefined
}

interface Entry {
  readonly key: string
  readonly value: unknown
  readonly ttl?: number | undefined
}

/**
 * Pass it as Keyv's option `store`. Each `Keyv` needs its own object, because Keyv writes its namespace into it. At
 * `maxKeys`, a new key evicts an old one.
 */
export class KeyvStore extends EventEmitter {
  /** Keyv 5 offers `iterator` only for the dialects of its own adapters. */
  readonly opts: { readonly dialect: string } = { dialect: 'sqlite' }
  namespace: string | undefined
  readonly #backend: Backend<unknown>
  readonly #isFresh: boolean

  /** @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid. */
  constructor(session: SessionSource, path: string, options?: KeyvStoreOptions) {
    super()
    checkOptions(options, ['maxKeys', 'timeout', 'sync'])
    checkBoolean('sync', options?.sync)
    this.#isFresh = options?.sync ?? true
    this.#backend = new Backend(session, path, options, options?.maxKeys !== undefined)
  }

  async get(key: string): Promise<Foreign> {
    return (await this.getMany([key]))[0]
  }

  async getMany(keys: readonly string[]): Promise<Foreign[]> {
    const prefix = this.#prefix
    return this.#read(({ store }) => keys.map((key) => store.get(prefix + key)))
  }

  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key]))[0] === true
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    const prefix = this.#prefix
    return this.#read(({ store }) => keys.map((key) => store.has(prefix + key)))
  }

  /** @param ttl In ms. 0 and `Infinity` mean no expiry. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const own = this.#prefix + key
    const isEndless = typeof ttl !== 'number' || ttl === 0 || ttl === Infinity
    await this.#backend.run<unknown>(({ store }) => {
      if (isEndless) return store.set(own, value)
      return ttl < 0 ? store.delete(own) : store.set(own, value, { ttl: storeTtlOf(ttl) })
    })
    return true
  }

  /** Resolves with `true` for each entry. The declarations of Keyv 5 and 6 disagree about that. */
  async setMany(entries: readonly Entry[]): Promise<Foreign> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)))
  }

  /** Resolves with false if there was no such key. */
  async delete(key: string): Promise<boolean> {
    const own = this.#prefix + key
    return this.#backend.run(({ store }) => store.delete(own))
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    const prefix = this.#prefix
    await this.#backend.runFresh(({ store }) => {
      const keys = [...store.keys()].filter((key) => key.startsWith(prefix))
      return Promise.all(keys.map((key) => store.delete(key)))
    })
  }

  async *iterator(): AsyncGenerator<Foreign[], void> {
    const prefix = this.#prefix
    for (const [key, value] of await this.#read(({ store }) => [...store.entries()])) {
      if (key.startsWith(prefix)) yield [key.slice(prefix.length), value]
    }
  }

  /** Separates the namespaces, also if Keyv is told not to put them into its keys. This is a stored format. */
  get #prefix(): string {
    return `${JSON.stringify(this.namespace ?? '')} `
  }

  #read<R>(work: (opened: Opened<unknown>) => R): Promise<R> {
    return this.#isFresh ? this.#backend.runFresh(work) : this.#backend.run(work)
  }
}
