/** The `Store` behind an adapter. It opens when the session is there, and its calls have a time limit. */
import { codeOf, isError, reasonOf } from '../core/base/kind.js'
import { TTL_MS_MAX } from '../core/protocol/retention.js'
import { EXTENSION } from '../recipes/common/timeouts.js'
import type { Limits } from '../recipes/common/timeouts.js'
import { Store } from '../recipes/sharing/store.js'
import { checkDuration, checkInteger } from '../app/api/arguments.js'
import { attempt, handled } from '../app/api/deferred.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { warn } from '../app/api/warning.js'
import { checkPlace, isPending, placeOf } from './place.js'
import type { SessionSource, Source } from './place.js'

export interface BackendOptions {
  /** The most keys. Default: as many as fit into memory. */
  readonly maxKeys?: number | undefined
  /** ms after which a call rejects with a `TimeoutError`. A write that has not left by then is never sent. Default: 10,000, or that of `open`. */
  readonly timeout?: number | undefined
}

export interface Opened<T> {
  readonly session: Coordinator
  readonly store: Store<T>
  /** Throws during a long outage, if the adapter was given the result of `open`. */
  readonly checkEnsemble: () => void
  /** Lets `open` learn of an outage from a call that times out. */
  readonly watch: <R>(result: R | Promise<R>) => R | Promise<R>
}

/** The service of `open` extends its timeout during a burst. That of an earlier release does not. */
type Extending = { readonly extension?: () => number }

const TIMEOUT_MS = 10_000
const TIMER_MS_MAX = 2 ** 31 - 1

export class Backend<T> {
  readonly opening: Promise<Opened<T>>
  /** True when a client has read the store. */
  #isLoaded = false
  /** The calls that wait for that, in their order. */
  readonly #early = new Set<() => void>()

  /** @param evict `inServices`: only if the adapter was given the result of `open`. */
  constructor(
    source: SessionSource,
    given: string,
    { maxKeys, timeout: timeoutMs }: BackendOptions = {},
    evict: boolean | 'inServices' = false,
  ) {
    checkPlace(source, given)
    if (timeoutMs !== undefined) checkDuration('timeout', timeoutMs, 1, TIMER_MS_MAX)
    if (maxKeys !== undefined) checkInteger('maxKeys', maxKeys, Number.MAX_SAFE_INTEGER)
    const open = (settled: Source): Opened<T> => {
      const { session, path, service } = placeOf(settled, given)
      const timeout = timeoutMs ?? service?.timeoutMs ?? TIMEOUT_MS
      const evicts = evict === 'inServices' ? service !== undefined : evict
      const extension =
        timeoutMs === undefined ? (service as Extending | undefined)?.extension : undefined
      const limits: Limits = { timeout, [EXTENSION]: extension }
      const store = new Store<T>(session, path, { maxKeys, evict: evicts, ...limits })
      return {
        session,
        store,
        checkEnsemble: () => service?.checkEnsemble(path, timeout),
        watch: (result) => service?.watch(timeout, Promise.resolve(result)) ?? result,
      }
    }
    this.opening = handled(
      isPending(source) ? Promise.resolve(source).then(open) : Promise.resolve(open(source)),
    )
  }

  /**
   * Calls `work` as soon as the store is open. Calls keep their order.
   *
   * @param mayBeLocal `work` can answer from memory, so it also runs during an outage.
   */
  async run<R>(work: (opened: Opened<T>) => R | Promise<R>, mayBeLocal = false): Promise<R> {
    const opened = await this.opening
    try {
      const isReadable = this.#isLoaded || opened.session.hasWholeTree
      if (!mayBeLocal || !isReadable) opened.checkEnsemble()
      return await opened.watch(isReadable ? work(opened) : this.#whenLoaded(opened, work))
    } catch (error) {
      // The libraries cannot use the difference between a write that has left and one that has not.
      const cause = isError(error) && codeOf(error) === 'OUTCOME_UNKNOWN' ? error.cause : undefined
      throw isTimeout(cause) ? cause : error
    }
  }

  /** Like `run`, but `work` sees all that any process has written before this call. */
  runFresh<R>(work: (opened: Opened<T>) => R | Promise<R>): Promise<R> {
    return this.run((opened) => opened.store.ready().then(() => work(opened)))
  }

  #whenLoaded<R>(opened: Opened<T>, work: (opened: Opened<T>) => R | Promise<R>): Promise<R> {
    return new Promise((resolve, reject) => {
      const begin = (): void => resolve(attempt(() => Promise.resolve(work(opened))))
      this.#early.add(begin)
      opened.store.ready().then(
        () => {
          this.#isLoaded = true
          for (const each of this.#early) each()
          this.#early.clear()
        },
        (error: unknown) => this.#early.delete(begin) && reject(error),
      )
    })
  }
}

/** True if the write may not have been made, and a repetition after the outage can succeed. */
export function isLostInOutage(error: unknown): boolean {
  return isTimeout(error) || codeOf(error) === 'OUTCOME_UNKNOWN'
}

function isTimeout(error: unknown): boolean {
  return isError(error) && error.name === 'TimeoutError'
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
