/**
 * Keeps the calls of a store in order around `update`, for the stores of `open`, whose updates
 * start with a sync. A write of a key waits for the earlier updates of that key, and later calls of
 * the store wait behind that write.
 *
 * The session's other requests cannot wait, and must not overtake a write. So such a request starts
 * the waiting calls at once, except for linearizable reads and the updates behind them, which no
 * write follows. That is the difference from `serialized`, in which a call always waits until the
 * previous one has settled.
 */
import { Deferred, attempt } from '../../app/api/deferred.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { handledElsewhere } from '../../app/api/ignored-errors.js'

/** Stands for the key of a `clear`, or of a read of all keys. */
export const ALL_KEYS: unique symbol = Symbol('all keys')

/** `undefined` stands for a call without a key, such as `ready`. */
type Key = string | typeof ALL_KEYS | undefined

interface Waiting {
  readonly isBlocked: () => boolean
  readonly start: () => void
}

/** A store has such an object only while it has updates in progress. */
export class UpdateOrder {
  readonly #session: Coordinator
  readonly #onIdle: () => void
  /** The number of running updates of each key. */
  readonly #updates = new Map<Key, number>()
  /**
   * The keys whose update waits for the application's function. They block nothing, because that
   * function may itself wait for a write.
   */
  readonly #paused = new Map<Key, number>()
  readonly #waiting = new Set<Waiting>()
  /** The waiting calls that another request starts. */
  readonly #held = new Set<Waiting>()
  /** The other waiting calls. */
  readonly #overtakable = new Map<Key, Set<Waiting>>()
  readonly #waitingKeys = new Map<Key, number>()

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
    return this.#waiting.size > 0 || this.#isUpdating(key)
  }

  /** True if an update of the key is running, or a call for the key is waiting. */
  hasCallsOf(key: Key): boolean {
    if (key === ALL_KEYS) return this.mustWait(key)
    return this.#isUpdating(key) || this.#waitingKeys.has(key) || this.#waitingKeys.has(ALL_KEYS)
  }

  /** Queues a read. Later updates of its key wait behind it. */
  read<T>(
    key: Key,
    awaitsUpdates: boolean,
    signal: AbortSignal | undefined,
    run: () => Promise<T>,
  ): Promise<T> {
    return this.#wait(
      key,
      signal,
      run,
      () => awaitsUpdates && this.#isUpdating(key),
      !awaitsUpdates,
    )
  }

  /** Queues a write for which `mustWait` is true, and runs it when it is no longer blocked. */
  write<T>(key: Key, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    const keys: Iterable<Key> = key === ALL_KEYS ? this.#overtakable.keys() : [key, ALL_KEYS]
    for (const each of keys) {
      for (const earlier of this.#overtakable.get(each) ?? []) this.#held.add(earlier)
      this.#overtakable.delete(each)
    }
    return this.#wait(key, signal, run, () => this.#isUpdating(key), true)
  }

  #wait<T>(
    key: Key,
    signal: AbortSignal | undefined,
    run: () => Promise<T>,
    isBlocked: () => boolean,
    isHeld: boolean,
  ): Promise<T> {
    if (signal?.aborted === true) return run()
    const result = new Deferred<T>()
    const start = (): void => {
      stopListening?.()
      this.#waiting.delete(waiting)
      this.#held.delete(waiting)
      const others = this.#overtakable.get(key)
      if (others?.delete(waiting) === true && others.size === 0) this.#overtakable.delete(key)
      count(this.#waitingKeys, key, -1)
      attempt(run).then(
        (value) => result.resolve(value),
        (error: unknown) => result.reject(error),
      )
    }
    // With an aborted signal, `run` only rejects.
    const stopListening = signal && onAbort(signal, start)
    const waiting: Waiting = { isBlocked, start }
    this.#waiting.add(waiting)
    if (isHeld) this.#held.add(waiting)
    else this.#overtakable.set(key, (this.#overtakable.get(key) ?? new Set()).add(waiting))
    count(this.#waitingKeys, key, 1)
    this.#session.scope.held.hold(this.#startAll)
    return result.promise
  }

  /**
   * An update waits only for writes of its own key. So the updates of many keys still share their
   * requests.
   */
  update<T>(key: string, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    const counted = (): Promise<T> => this.#during(this.#updates, key, run)
    const isBehind = this.#waitingKeys.has(key) || this.#waitingKeys.has(ALL_KEYS)
    const isHeld = !this.#overtakable.has(key) && !this.#overtakable.has(ALL_KEYS)
    return isBehind ? this.#wait(key, signal, counted, () => false, isHeld) : counted()
  }

  /**
   * Wraps the promise of an update's function. Writes of the key wait for that promise only until
   * the end of this tick of the event loop.
   */
  changing<T>(key: string, result: Promise<T>): Promise<T> {
    let isOver = false
    this.#session.clock.afterTurn(() => {
      if (isOver) return
      this.#during(this.#paused, key, () => result).catch(handledElsewhere)
      this.#advance()
    })
    return result.finally(() => (isOver = true))
  }

  #during<T>(counts: Map<Key, number>, key: string, run: () => Promise<T>): Promise<T> {
    count(counts, key, 1)
    return attempt(run).finally(() => {
      count(counts, key, -1)
      this.#advance()
    })
  }

  #isUpdating(key: Key): boolean {
    if (key === ALL_KEYS) return this.#updates.size > this.#paused.size
    return this.#updates.has(key) && !this.#paused.has(key)
  }

  #advance(): void {
    for (const { isBlocked, start } of this.#waiting) {
      if (isBlocked()) return
      start()
    }
    this.#session.scope.held.release(this.#startAll)
    if (this.#updates.size === 0) this.#onIdle()
  }

  readonly #startAll = (): void => {
    for (const { start } of this.#held) start()
    // The writes that were just started are now waiting to be batched, so flush them too.
    this.#session.scope.held.submitAll()
  }
}

function count(counts: Map<Key, number>, key: Key, change: 1 | -1): void {
  const sum = (counts.get(key) ?? 0) + change
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
