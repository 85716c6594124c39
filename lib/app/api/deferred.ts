/**
 * A promise given to the application, and the signal with which the application can stop waiting
 * for it.
 *
 * A promise settles when it resolves or rejects, which happens at most once. If it rejects because
 * the session ended (closed, expired, failed) or because its caller aborted it, it is marked as
 * handled. The application knows of both, so it gets no unhandled rejection if it has dropped the
 * promise. Code that awaits the promise still gets the error.
 */
import { onAbort } from './abort.js'
import { handledElsewhere } from './ignored-errors.js'

/** Hooks for tracing, called right before a promise settles. */
export interface Settling {
  resolved(value: unknown): void
  rejected(error: unknown): void
}

export class Deferred<T> {
  readonly promise: Promise<T>
  #resolve: ((value: T) => void) | undefined
  #reject: ((error: unknown) => void) | undefined
  readonly #stopListening: (() => void) | undefined
  readonly #settling: Settling | undefined

  /**
   * @param whenAborted Called at most once, when the signal is aborted while the promise is
   *   pending.
   */
  constructor(signal?: AbortSignal, whenAborted?: (reason: unknown) => void, settling?: Settling) {
    this.#settling = settling
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    if (signal === undefined || whenAborted === undefined) return
    this.#stopListening = onAbort(signal, () => whenAborted(signal.reason))
  }

  /** True while the promise is pending. */
  get isOpen(): boolean {
    return this.#resolve !== undefined
  }

  resolve(value: T): void {
    if (this.isOpen) this.#settling?.resolved(value)
    this.#resolve?.(value)
    this.#release()
  }

  reject(error: unknown): void {
    if (this.isOpen) this.#settling?.rejected(error)
    this.#reject?.(error)
    this.#release()
  }

  /**
   * Rejects and marks the promise as handled. Use it for the end of the session and for the
   * caller's abort.
   */
  rejectQuietly(error: unknown): void {
    if (!this.isOpen) return
    this.promise.catch(handledElsewhere)
    this.reject(error)
  }

  /**
   * Continues the async stack traces of `work` with the code that awaits this promise. It does not
   * settle the promise.
   *
   * @param work Must not reject.
   */
  waitsFor(work: Promise<void>): void {
    // V8 follows a promise to the one whose own `resolve` function it calls.
    void work.then(() => new Promise<never>(() => undefined)).then(this.#resolve)
  }

  /** Removes the callback from the signal, which then keeps no reference to the promise. */
  #release(): void {
    this.#resolve = undefined
    this.#reject = undefined
    this.#stopListening?.()
  }
}

/** Calls `evaluate` at once, and returns its result or error as a promise. */
export function settled<T>(evaluate: () => T, settling?: Settling): Promise<T> {
  try {
    const value = evaluate()
    settling?.resolved(value)
    return Promise.resolve(value)
  } catch (error) {
    return rejection(error, settling)
  }
}

export function rejection(error: unknown, settling?: Settling): Promise<never> {
  settling?.rejected(error)
  return Promise.reject(error)
}

/** Marks the promise as handled, and returns it. */
export function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(handledElsewhere)
  return promise
}

/**
 * Returns a promise like `promise`, which is marked as handled if it rejects after the signal was
 * aborted.
 */
export function handledOnAbort<T>(
  promise: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  if (signal === undefined) return promise
  const result = promise.catch((error: unknown) => {
    if (signal.aborted) void handled(result)
    throw error
  })
  return result
}

/**
 * Turns a thrown error into a rejection. Returns the promise of `call` unwrapped: `rejectQuietly`
 * may mark that promise as handled, and a wrapping promise would still cause an unhandled
 * rejection.
 */
export function attempt<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call()
  } catch (error) {
    return Promise.reject(error)
  }
}
