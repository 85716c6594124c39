/**
 * Keeps calls in order by key, although some of them take several requests. Such a call *holds* its
 * key until it ends. Later calls for that key wait, unless they hold it in the same mode. Any other
 * call only *passes*: it starts in its turn, and nothing waits for its end.
 */
import { Deferred, attempt } from '../../app/api/deferred.js'
import { onAbort } from '../../app/api/abort.js'
import { handledElsewhere } from '../../app/api/ignored-errors.js'

/** A call that passes with this key waits for the holders of all keys. */
export const ALL_KEYS: unique symbol = Symbol('all keys')

type Key = string | typeof ALL_KEYS

interface Waiting {
  readonly key: Key
  /** `undefined` for a call that passes. */
  readonly mode: string | undefined
  readonly start: () => void
}

export class Gate {
  readonly #onIdle: () => void
  /** The number of running calls that hold each key, and their mode. */
  readonly #held = new Map<Key, number>()
  readonly #modes = new Map<Key, string>()
  /** The held keys for which nothing waits at present. */
  readonly #paused = new Map<Key, number>()
  /** The calls that wait behind the holders of their key. No set is empty. */
  readonly #queues = new Map<Key, Set<Waiting>>()
  /** The first waiting call for all keys, and all later calls. */
  readonly #tail = new Set<Waiting>()

  /** @param onIdle Called when no key is held any more. It must be idempotent. */
  constructor(onIdle: () => void) {
    this.#onIdle = onIdle
  }

  /** @param mode That of `hold`, or none for `pass`. */
  mustWait(key: Key, mode?: string): boolean {
    return this.#tail.size > 0 || this.#queues.has(key) || this.#isBlocked(key, mode)
  }

  /** Starts a call when no earlier one holds its key. */
  pass<T>(key: Key, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    return this.mustWait(key) ? this.#wait(key, undefined, signal, run) : run()
  }

  /** Resolves when the earlier holders have ended. Unlike `ALL_KEYS`, it delays no other key. */
  passed(): Promise<unknown> {
    const keys = [...this.#held.keys()]
    return Promise.all(keys.map((key) => this.pass(key, undefined, async () => undefined)))
  }

  /** Holds the key while `run` runs. Consecutive calls of one mode run together. */
  hold<T>(
    key: string,
    mode: string,
    signal: AbortSignal | undefined,
    run: () => Promise<T>,
  ): Promise<T> {
    const holding = (): Promise<T> => {
      this.#modes.set(key, mode)
      return this.#during(this.#held, key, run)
    }
    return this.mustWait(key, mode) ? this.#wait(key, mode, signal, holding) : holding()
  }

  /** Lets calls for a held key start until the promise settles. */
  pause(key: string, until: Promise<unknown>): void {
    this.#during(this.#paused, key, () => until).catch(handledElsewhere)
    this.#advance(key)
  }

  /** Starts all waiting calls at once. */
  open(): void {
    for (const queue of [...this.#queues.values(), this.#tail])
      for (const { start } of queue) start()
  }

  #wait<T>(
    key: Key,
    mode: string | undefined,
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
    const waiting: Waiting = { key, mode, start }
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
      if (!this.#held.has(key)) this.#modes.delete(key)
      this.#advance(key)
    })
  }

  #isBlocked(key: Key, mode: string | undefined): boolean {
    if (key === ALL_KEYS) return this.#held.size > this.#paused.size
    return this.#held.has(key) && !this.#paused.has(key) && this.#modes.get(key) !== mode
  }

  /** Starts the calls that a change of this key has unblocked. */
  #advance(key: Key): void {
    for (const waiting of this.#queues.get(key) ?? []) {
      if (this.#isBlocked(key, waiting.mode)) break
      waiting.start()
    }
    for (const waiting of this.#tail) {
      if (!this.#queues.has(waiting.key) && !this.#isBlocked(waiting.key, waiting.mode))
        waiting.start()
      else if (waiting.key === ALL_KEYS) break
      else {
        this.#tail.delete(waiting)
        this.#enqueue(waiting)
      }
    }
    if (this.#held.size === 0) this.#onIdle()
  }
}

function count(counts: Map<Key, number>, key: Key, change: 1 | -1): void {
  const sum = (counts.get(key) ?? 0) + change
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
