/** The `Store` behind an adapter. It opens when the session is there, and its calls have a time limit. */
import { reasonOf } from '../core/base/kind.js'
import { TTL_MS_MAX } from '../core/protocol/retention.js'
import { Store } from '../recipes/sharing/store.js'
import { checkDuration, checkInteger } from '../app/api/arguments.js'
import { handled } from '../app/api/deferred.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { warn } from '../app/api/warning.js'
import { checkPlace, isPending } from './place.js'
import type { SessionSource } from './place.js'

export interface BackendOptions {
  /** The most keys. Default: no limit. */
  readonly maxKeys?: number | undefined
  /** ms after which a call rejects with a `TimeoutError`. Its write may still take effect. Default: 10,000. */
  readonly timeout?: number | undefined
}

export interface Opened<T> {
  readonly session: Coordinator
  readonly store: Store<T>
}

const TIMEOUT_MS = 10_000
/** A call stays queued after its timeout. With this many of them, new calls are refused, so that an outage cannot fill the memory. */
const OVERDUE_MAX = 1000
const TIMER_MS_MAX = 2 ** 31 - 1

export class Backend<T> {
  readonly #path: string
  readonly #timeoutMs: number
  readonly #opening: Promise<Opened<T>>
  #overdue = 0
  /** True when a client has read the store. */
  #isLoaded = false
  #loading: Promise<unknown> | undefined
  /** The last `sync` that was sent. */
  #sent: Promise<unknown> = Promise.resolve()
  /** The `sync` that follows it, and has not been sent yet. */
  #next: Promise<void> | undefined

  constructor(
    source: SessionSource,
    path: string,
    { maxKeys, timeout = TIMEOUT_MS }: BackendOptions = {},
    evict = false,
  ) {
    checkPlace(source, path)
    checkDuration('timeout', timeout, 1, TIMER_MS_MAX)
    if (maxKeys !== undefined) checkInteger('maxKeys', maxKeys, Number.MAX_SAFE_INTEGER)
    this.#path = path
    this.#timeoutMs = timeout
    const open = (session: Coordinator): Opened<T> => {
      return { session, store: new Store<T>(session, path, { maxKeys, evict }) }
    }
    this.#opening = handled(
      isPending(source) ? Promise.resolve(source).then(open) : Promise.resolve(open(source)),
    )
  }

  /** Calls `work` as soon as the store is open. Calls keep their order. */
  async run<R>(work: (opened: Opened<T>) => R | Promise<R>): Promise<R> {
    const opened = await this.#opening
    const { clock } = opened.session
    if (this.#overdue >= OVERDUE_MAX) {
      const message = `the store at ${this.#path} has not answered ${this.#overdue} calls within ${this.#timeoutMs} ms, and takes no more until it does`
      throw new DOMException(message, 'TimeoutError')
    }
    return new Promise((resolve, reject) => {
      const working = Promise.resolve(this.#whenLoaded(opened, work))
      let isOverdue = false
      const timer = clock.setTimer(this.#timeoutMs, () => {
        isOverdue = true
        this.#overdue += 1
        const message = `the store at ${this.#path} got no answer within ${this.#timeoutMs} ms`
        reject(new DOMException(message, 'TimeoutError'))
      })
      void working.then(resolve, reject).then(() => {
        clock.clearTimer(timer)
        if (isOverdue) this.#overdue -= 1
      })
    })
  }

  /** Like `run`, but `work` sees all that any process has written before this call. */
  runFresh<R>(work: (opened: Opened<T>) => R | Promise<R>): Promise<R> {
    return this.run((opened) => this.#sync(opened).then(() => work(opened)))
  }

  #whenLoaded<R>(opened: Opened<T>, work: (opened: Opened<T>) => R | Promise<R>): R | Promise<R> {
    if (this.#isLoaded || opened.session.hasWholeTree) return work(opened)
    if (this.#loading === undefined) {
      this.#loading = opened.store.ready()
      this.#loading.then(
        () => (this.#isLoaded = true),
        () => (this.#loading = undefined),
      )
    }
    return this.#loading.then(() => work(opened))
  }

  /** A `sync` costs a write, so calls share one. But a call cannot use one that was sent before it. */
  #sync({ session, store }: Opened<T>): Promise<unknown> {
    // After a sync, a client's copy may not show one moment yet.
    if (!session.hasWholeTree) return store.ready()
    this.#next ??= this.#sent.then(() => {
      this.#next = undefined
      const synced = session.patient.sync()
      this.#sent = synced.catch(() => undefined)
      return synced
    })
    return this.#next
  }
}

/** Returns the nearest time to live that a store accepts. */
export function storeTtlOf(ms: number): number {
  return Math.min(Math.max(Math.ceil(ms), 1), TTL_MS_MAX)
}

/** Passes the outcome to a callback in Node's style. If the callback throws, that is an uncaught exception. */
export function callBack<R>(
  promise: Promise<R>,
  callback: ((error: Error | null, result?: R) => void) | undefined,
): void {
  promise.then(
    (result) => callback && process.nextTick(callback, null, result),
    (error: unknown) => (callback ? process.nextTick(callback, error) : warn(reasonOf(error))),
  )
}
