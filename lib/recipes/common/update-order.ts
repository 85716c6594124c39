/**
 * Keeps a session's calls for a key in order around `update`, which takes several requests. A call
 * waits for the earlier updates of its key, and a call for all keys waits for those of any key.
 * Calls for other keys, and the session's other requests, do not wait.
 *
 * While the function of an update waits for I/O or a timer, nothing waits for that update, because
 * the function may itself be waiting for the call. `AsyncLocalStorage` could recognize most such
 * calls, but before Node 24 its first use slows every promise of the process for good.
 */
import { Deferred, attempt } from '../../app/api/deferred.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { handledElsewhere } from '../../app/api/ignored-errors.js'

/** Stands for the key of a `clear`, or of a read of all keys. */
export const ALL_KEYS: unique symbol = Symbol('all keys')

type Key = string | typeof ALL_KEYS

interface Waiting {
  readonly key: Key
  /** An update does not wait here for running ones, so that they share their sync. */
  readonly isUpdate: boolean
  readonly start: () => void
}

/** A path has such an object only while it has updates in progress. */
export class UpdateOrder {
  readonly #session: Coordinator
  readonly #onIdle: () => void
  /** The number of running updates of each key. */
  readonly #updates = new Map<Key, number>()
  /** The keys whose update waits for the application's function. */
  readonly #paused = new Map<Key, number>()
  /** The calls that wait behind an update of their key. No set is empty. */
  readonly #queues = new Map<Key, Set<Waiting>>()
  /** The first waiting call for all keys, and all later calls. */
  readonly #tail = new Set<Waiting>()

  constructor(session: Coordinator, path: string, forget: () => void) {
    this.#session = session
    const endJob = session.jobs.begin({
      name: `a write to ${path}`,
      onClose: this.#startAll,
      isPipeline: true,
      isWrite: true,
    })
    this.#onIdle = () => {
      forget()
      endJob()
    }
  }

  mustWait(key: Key): boolean {
    return this.#hasQueue(key) || this.#isUpdating(key)
  }

  /** Runs a read or write when no earlier update is in its way. */
  call<T>(key: Key, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    return this.mustWait(key) ? this.#wait(key, false, signal, run) : run()
  }

  /** The caller must keep the running updates of a key in order among themselves. */
  update<T>(key: string, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    const counted = (): Promise<T> => this.#during(this.#updates, key, run)
    return this.#hasQueue(key) ? this.#wait(key, true, signal, counted) : counted()
  }

  /**
   * Wraps the promise of an update's function. Later calls wait for that promise only until the end
   * of this tick of the event loop.
   */
  changing<T>(key: string, result: Promise<T>): Promise<T> {
    let isOver = false
    this.#session.clock.afterTurn(() => {
      if (isOver) return
      this.#during(this.#paused, key, () => result).catch(handledElsewhere)
      this.#advance(key)
    })
    return result.finally(() => (isOver = true))
  }

  #wait<T>(
    key: Key,
    isUpdate: boolean,
    signal: AbortSignal | undefined,
    run: () => Promise<T>,
  ): Promise<T> {
    // With an aborted signal, `run` only rejects.
    if (signal?.aborted === true) return run()
    const result = new Deferred<T>()
    const start = (): void => {
      stopListening?.()
      this.#tail.delete(waiting)
      const queue = this.#queues.get(key)
      if (queue?.delete(waiting) === true && queue.size === 0) this.#queues.delete(key)
      attempt(run).then(
        (value) => result.resolve(value),
        (error: unknown) => result.reject(error),
      )
    }
    const withdraw = (): void => {
      start()
      this.#advance(key)
    }
    const stopListening = signal && onAbort(signal, withdraw)
    const waiting: Waiting = { key, isUpdate, start }
    if (key === ALL_KEYS || this.#tail.size > 0) this.#tail.add(waiting)
    else this.#enqueue(waiting)
    return result.promise
  }

  #enqueue(waiting: Waiting): void {
    this.#queues.set(waiting.key, (this.#queues.get(waiting.key) ?? new Set()).add(waiting))
  }

  #during<T>(counts: Map<Key, number>, key: string, run: () => Promise<T>): Promise<T> {
    count(counts, key, 1)
    return attempt(run).finally(() => {
      count(counts, key, -1)
      this.#advance(key)
    })
  }

  #hasQueue(key: Key): boolean {
    return this.#tail.size > 0 || this.#queues.has(key)
  }

  #isUpdating(key: Key): boolean {
    if (key === ALL_KEYS) return this.#updates.size > this.#paused.size
    return this.#updates.has(key) && !this.#paused.has(key)
  }

  #isBlocked({ key, isUpdate }: Waiting): boolean {
    return !isUpdate && this.#isUpdating(key)
  }

  /** Starts the calls that a change of this key has unblocked. */
  #advance(key: Key): void {
    for (const waiting of this.#queues.get(key) ?? []) {
      if (this.#isBlocked(waiting)) break
      waiting.start()
    }
    for (const waiting of this.#tail) {
      if (!this.#queues.has(waiting.key) && !this.#isBlocked(waiting)) waiting.start()
      else if (waiting.key === ALL_KEYS) break
      else {
        this.#tail.delete(waiting)
        this.#enqueue(waiting)
      }
    }
    if (this.#updates.size === 0) this.#onIdle()
  }

  /** At `close`, the updates fail, but the writes behind them still take effect. */
  readonly #startAll = (): void => {
    for (const queue of [...this.#queues.values(), this.#tail])
      for (const { start } of queue) start()
    // The writes that were just started are now waiting to be batched, so flush them too.
    this.#session.scope.held.submitAll()
  }
}

function count(counts: Map<Key, number>, key: Key, change: 1 | -1): void {
  const sum = (counts.get(key) ?? 0) + change
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
