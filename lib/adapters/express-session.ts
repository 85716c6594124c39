/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/express-session`: logins that all processes share. */
import type { EventEmitter } from 'node:events'
import { TTL_MS_MAX } from '../core/protocol/retention.js'
import { toJson } from '../recipes/common/requests.js'
import type { StoreEntry } from '../recipes/sharing/store.js'
import { dateOf } from '../recipes/common/time.js'
import { checkDuration, checkOptions } from '../app/api/arguments.js'
import { attempt } from '../app/api/deferred.js'
import { Backend, callBack, storeTtlOf } from './backend.js'
import type { BackendOptions } from './backend.js'
import { libraryNow, loadPeer } from './peer.js'
import type { Foreign } from './peer.js'
import type { SessionSource } from './place.js'

export interface SessionStoreOptions extends BackendOptions {
  /** ms for which an unused login is kept if its cookie has no `maxAge`. Default: one day. */
  readonly ttl?: number | undefined
}

interface Login {
  readonly cookie?: { expires?: Date | string | null | undefined }
}

type Callback<R = void> = (error: Error | null, result?: R) => void

/** What express-session's `Store` gives to its subclasses. */
interface Inherited extends EventEmitter {
  regenerate(request: Foreign, callback: Callback): void
  load(id: string, callback: Callback<Foreign>): void
  createSession(request: Foreign, login: Foreign): Foreign
}

const Base: new () => Inherited = (loadPeer('express-session') as Foreign).Store

const DAY_MS = 86_400_000
/** A touch is written only if it moves the expiry by this share of the lifetime, or by this time. */
const TOUCH_SHARE = 0.01
const TOUCH_MS = 60_000

/** Pass it as the option `store`. Each read sees all that any process has saved or destroyed before. */
export class SessionStore extends Base {
  readonly #backend: Backend<Login>
  readonly #ttlMs: number

  /** @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid. */
  constructor(session: SessionSource, path: string, options?: SessionStoreOptions) {
    super()
    checkOptions(options, ['maxKeys', 'timeout', 'ttl'])
    this.#ttlMs = options?.ttl ?? DAY_MS
    checkDuration('ttl', this.#ttlMs, 1, TTL_MS_MAX)
    this.#backend = new Backend(session, path, options)
  }

  get(id: string, callback: Callback<Foreign>): void {
    const reading = this.#backend.runFresh(({ store }) => loginOf(store.entry(id)))
    callBack(reading, callback)
  }

  set(id: string, login: Login, callback?: Callback): void {
    // The copy is taken now, because the request goes on changing its object.
    const saving = attempt(() => {
      const [copy, ttlMs] = [JSON.parse(toJson(login)) as Login, this.#ttlOf(login)]
      return this.#backend.run(async ({ store }) => {
        await (ttlMs <= 0 ? store.delete(id) : store.set(id, copy, { ttl: storeTtlOf(ttlMs) }))
      })
    })
    callBack(saving, callback)
  }

  /** Moves only the expiry. So it undoes no change of a concurrent request, and no logout. */
  touch(id: string, login: Login, callback?: Callback): void {
    const touching = this.#backend.run(async ({ store }) => {
      const ttl = storeTtlOf(this.#ttlOf(login))
      const movedMs = Math.abs(ttl - (store.entry(id)?.ttl ?? 0))
      if (movedMs >= Math.min(ttl * TOUCH_SHARE, TOUCH_MS)) await store.touch(id, { ttl })
    })
    callBack(touching, callback)
  }

  destroy(id: string, callback?: Callback): void {
    const deleting = this.#backend.run(async ({ store }) => void (await store.delete(id)))
    callBack(deleting, callback)
  }

  /** Gives an object with the logins by their ids. */
  all(callback: Callback<Record<string, Foreign>>): void {
    const reading = this.#backend.runFresh(({ store }) => {
      const entries = Array.from(store.keys(), (id) => [id, loginOf(store.entry(id))] as const)
      return Object.fromEntries(entries.filter(([, login]) => login !== null))
    })
    callBack(reading, callback)
  }

  length(callback: Callback<number>): void {
    const counting = this.#backend.runFresh(({ store }) => store.size)
    callBack(counting, callback)
  }

  clear(callback?: Callback): void {
    const clearing = this.#backend.run(({ store }) => store.clear())
    callBack(clearing, callback)
  }

  #ttlOf({ cookie }: Login): number {
    return cookie?.expires ? dateOf(cookie.expires as string).getTime() - libraryNow() : this.#ttlMs
  }
}

/** Returns a copy that the request may change. */
function loginOf(entry: StoreEntry<Login> | undefined): Login | null {
  if (entry === undefined) return null
  const login = JSON.parse(JSON.stringify(entry.value)) as Login
  // After touches the stored date may be past. A `save` with that date would end the login.
  if (login.cookie?.expires) login.cookie.expires = dateOf(libraryNow() + entry.ttl).toISOString()
  return login
}
