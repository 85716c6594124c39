/**
 * A queue with any number of producers and consumers. docs/internals/queue.md explains its znodes and its algorithm.
 *
 * @see org.apache.curator.framework.recipes.queue
 */
import { attempt } from '../../app/api/deferred.js'
import { nameOf } from '../../core/protocol/path.js'
import {
  badArguments,
  checkBoolean,
  checkDuration,
  checkFunction,
  checkOptions,
  checkRequestOptions,
  copyData,
  describe,
} from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { refusalError } from '../../app/api/refusal.js'
import type { AnySession, DefaultSession } from '../../app/session/any-session.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { checkTimeoutOptions, withTimeout } from '../common/timeouts.js'
import { deadLettersOf } from './dead-letter.js'
import type { DeadLetter } from './dead-letter.js'
import { checkPlace, endless, quiet, untilDrain, writing } from '../common/endings.js'
import { inSessions } from '../common/session-life.js'
import { LateResults } from './late-results.js'
import { RunningItems } from './admission.js'
import { ConsumeLoop } from './queue-consumption.js'
import type { ConsumePlan, Consumer } from './queue-consumption.js'
import { awaitDelay, DELAY_MS_MAX, delayOf } from './queue-delays.js'
import type { Claim } from './queue-index.js'
import { indexOf, knownIndex } from './queue-index.js'
import type { QueueItem } from './queue-item.js'
import { putItem } from './queue-puts.js'
import { deleteItem, lockItem } from './queue-taking.js'
import { checkCount, retryRules } from './retries.js'
import type { RetryOptions } from './retries.js'
import { idTagOf, keyStartOf, parseItemName } from './queue-format.js'
import { checkText } from '../../app/api/short-name.js'
import { rethrowLater } from '../../app/api/listeners.js'
import { abortable } from '../common/requests.js'
import { cancelItem, releaseIds } from './queue-cancel.js'
import { fetchCounts } from './queue-counts.js'
import { cancelInOrder, putInOrder } from './queue-order.js'
import type { QueueCounts } from './queue-counts.js'

const PRIORITY_DEFAULT = 100
const PRIORITY_MAX = 9999
const DAY_MS = 86_400_000
/** A timer of Node.js cannot wait longer. */
const TIMEOUT_MS_MAX = 24 * DAY_MS
const CONSUME_OPTIONS = [
  'signal',
  'attempts',
  'retryDelay',
  'deaths',
  'concurrency',
  'timeout',
  'onError',
]

export interface QueueOptions {
  /**
   * The items that this object puts leave no znode behind, as is needed for a queue per key. Takers of a release without
   * this option do not see them. Default: false.
   */
  readonly temporary?: boolean | undefined
}

export interface PutOptions extends TimeoutOptions {
  /** From 0 to 9,999. Items with lower numbers are taken first. Default: 100. */
  readonly priority?: number | undefined
  /** The time in ms before the item can be taken. It then goes behind all others of its priority. A negative time means now. Default: 0. */
  readonly delay?: number | undefined
  /** Items with one key are taken one at a time, in the order of their `put`. Any string of up to 1,024 characters. */
  readonly key?: string | undefined
}

export interface PutOnceOptions extends PutOptions {
  /** While an item with this id is in the queue, the call does nothing. Any string of up to 1,024 characters. */
  readonly id: string | undefined
}

export interface ConsumeOptions extends RequestOptions, RetryOptions {
  /** The number of items that are processed at the same time. Default: 1. */
  readonly concurrency?: number | undefined
  /** The time in ms after which `item.signal` is aborted and the attempt has failed. Default: no limit. */
  readonly timeout?: number | undefined
  /** Called for each attempt that has failed, and when deaths have made an item a dead letter. */
  readonly onError?: ((error: unknown, item: QueueItem<Coordinator>) => void) | undefined
}

/**
 * There are two ways to take an item:
 *
 * - `take` and iteration, **at most once**: the item is deleted before it is returned, so it is never returned twice.
 *   If the process dies before it has processed the item, the item is lost.
 * - `takeLocked` and `consume`, **at least once**: the item stays until it is processed, and is removed together with
 *   its lock in one transaction. If the process dies or loses its session, the lock ends and another process gets the
 *   item. So no item is lost. But an item may be processed again if its removal was not confirmed. `item.token` is
 *   greater for the later attempt.
 *
 * All consumers of one queue should use the same way: `take` may delete an item whose lock this process does not know
 * yet.
 *
 * Items are taken by priority, then in the order in which they were put. An item with a key also waits until the earlier
 * ones of that key have left the queue. An item that is unlocked keeps its place. If
 * two items are taken at the same time, either may be finished first.
 *
 * While a session takes items, one watch keeps their list up to date. Every replica has all items in memory: use the
 * queue for a hundred thousand items, not for millions. A client knows the names of the items, and reads the data only of those
 * that it takes.
 */
export class Queue<S extends AnySession<S> = DefaultSession> {
  readonly path: string
  readonly #session: Coordinator
  readonly #isTemporary: boolean
  readonly #closing = new AbortController()
  /** The latest session in which this object has waited for an item. */
  #taker: Coordinator | undefined

  /** @throws TypeError (`BAD_ARGUMENTS`) if the path or an option is invalid. */
  constructor(session: S, path: string, options?: QueueOptions) {
    checkPlace(session, path)
    checkOptions(options, ['temporary'])
    checkBoolean('temporary', options?.temporary)
    this.path = path
    this.#session = session
    this.#isTemporary = options?.temporary === true
  }

  /** Adds an item without an id, and resolves with its path. Options of the type `any` get this form. */
  put(data: Data, options: PutOptions & { readonly id?: never }): Promise<string>
  /**
   * Adds an item, unless one with that id is in the queue: waiting, delayed or running. A dead letter does not count.
   *
   * @returns The path of the item; `undefined` if the call has done nothing.
   */
  put(data: Data, options: PutOnceOptions): Promise<string | undefined>
  /**
   * Adds an item. Resolves when the item is on the disks of a majority. Any number of calls may be made at once; they
   * take effect in their order.
   *
   * @returns The path of the item. A delayed item gets another path when it is due.
   */
  put(data: Data, options?: PutOptions): Promise<string>
  put(data: Data, options?: Partial<PutOnceOptions>): Promise<string | undefined> {
    return attempt(() => {
      checkTimeoutOptions(options, ['priority', 'delay', 'id', 'key', 'signal', 'timeout'])
      return this.#write(options, (signal) => this.#put(data, { ...options, signal }))
    })
  }

  async #put(data: Data, options: Partial<PutOnceOptions>): Promise<string | undefined> {
    const { priority = PRIORITY_DEFAULT, id, key, signal } = options
    const delay = delayOf(options)
    checkPriority(priority)
    checkDuration('delay', delay, 0, DELAY_MS_MAX)
    if (id !== undefined) checkText("option 'id'", id)
    if (key !== undefined) checkText("option 'key'", key)
    const [session, queue] = [this.#session, this.path]
    const item = {
      priority,
      delayMs: Math.ceil(delay),
      idTag: id === undefined ? undefined : idTagOf(id),
      keyStart: key === undefined ? undefined : keyStartOf(key),
      // The item may be sent later, and the caller may change its bytes meanwhile.
      data: typeof data === 'string' || data === undefined ? data : copyData(data),
      isTemporary: this.#isTemporary,
      signal,
    }
    const place = { session, queue, idTag: item.idTag, signal }
    const path = await putInOrder(place, () => putItem(session, queue, item))
    const delayed = delay === 0 || path === undefined ? undefined : parseItemName(nameOf(path))
    if (delayed !== undefined) awaitDelay(session.current, queue, delayed)
    return path
  }

  /**
   * Removes the item with that id, unless it is running. It may be due, delayed, or await a retry.
   *
   * @returns true if this call has removed the item.
   */
  cancel(id: string, options?: TimeoutOptions): Promise<boolean> {
    return attempt(() => {
      checkText('the id of an item', id)
      checkTimeoutOptions(options)
      const [session, queue, idTag] = [this.#session, this.path, idTagOf(id)]
      return this.#write(options, (signal) =>
        cancelInOrder({ session, queue, idTag, signal }, () =>
          cancelItem(session, queue, idTag, signal),
        ),
      )
    })
  }

  /** Counts the items and the dead letters. The counts include everything that was committed before the call. */
  counts(options?: TimeoutOptions): Promise<QueueCounts> {
    return attempt(() => {
      checkTimeoutOptions(options)
      const [session, path] = [this.#session, this.path]
      return withTimeout({ session, path }, options, (signal) => {
        const counting = session.patient
          .sync(path, { signal })
          .then(() => abortable(fetchCounts(session, path), signal))
        return quiet(session, signal, counting)
      })
    })
  }

  #write<T>(
    options: TimeoutOptions | undefined,
    write: (signal: AbortSignal | undefined) => Promise<T>,
  ): Promise<T> {
    const [session, path] = [this.#session, this.path]
    return withTimeout({ session, path }, options, (signal) =>
      writing(session, path, signal, write(signal)),
    )
  }

  /**
   * Removes and returns the first item. While the call waits for an item, an abort rejects at once. After the delete
   * was sent, an abort has no effect: the call waits for the answer and returns the item, so that it is not lost.
   */
  take(options?: RequestOptions): Promise<Buffer> {
    return quiet(this.#session, options?.signal, this.#takeFirst(options, deleteItem))
  }

  /**
   * Returns the first unlocked item and locks it for this session. An aborted call rejects at once and leaves no lock
   * behind.
   */
  takeLocked(options?: RequestOptions): Promise<QueueItem<S>> {
    const taking = this.#takeFirst(options, lockItem) as Promise<QueueItem<S>>
    return quiet(this.#session, options?.signal, taking)
  }

  /** @param take Resolves with `undefined` if another process was faster. */
  async #takeFirst<T>(
    options: RequestOptions | undefined,
    take: (claim: Claim, stop: AbortSignal) => Promise<T | undefined>,
  ): Promise<T> {
    checkRequestOptions(options)
    return untilDrain(this.#session, `a take from ${this.path}`, options?.signal, (stop) =>
      this.#inSessions(stop, async (session) => {
        for (;;) {
          const signals = [this.#closing.signal, stop]
          for (const signal of signals) signal.throwIfAborted()
          const claim = await indexOf(session, this.path).claimFirst(signals)
          const taken = await take(claim, stop)
          if (taken !== undefined) return taken
        }
      }),
    )
  }

  /**
   * Processes items, up to `concurrency` at a time. Each is locked while the consumer processes it, and removed when the
   * consumer has resolved. If the lock is lost meanwhile, `consume` continues with the next item. The success still counts
   * if a blocked thread has caused the loss, the consumer could not see it, and no other process holds the item.
   *
   * If the consumer throws or exceeds its `timeout`, the item is unlocked and `consume` rejects with that error. With the
   * option `attempts`, `consume` continues instead, and the item is tried again after a delay. It becomes a dead letter
   * when it has failed `attempts` times, or when `deaths` processes have died on it.
   *
   * The running items are processed before the call rejects.
   *
   * @throws The consumer's error, if it throws and `attempts` is not set.
   * @throws `signal.reason` if the signal is aborted.
   * @throws The error that ended the session, when it ends.
   */
  consume(consumer: Consumer<S>, options?: ConsumeOptions): Promise<never> {
    const name = `the consumer of ${this.path}`
    return endless(this.#session, name, options?.signal, async (stop) => {
      const checked = checkConsume(consumer, options)
      const signals = [this.#closing.signal, stop]
      const { resumes } = this.#session
      const plan = {
        queue: this.path,
        ...checked,
        late: new LateResults(this.#session),
        resumes,
        signals,
      }
      const running = new RunningItems()
      try {
        return await this.#inSessions(stop, (one) => new ConsumeLoop(one, plan, running).run())
      } finally {
        await running.none()
      }
    })
  }

  /**
   * Returns the items that have failed too often or were given up with `QueueItem.bury`, the oldest first. The list
   * includes everything that was committed before the call. The call locks no item.
   */
  deadLetters(options?: RequestOptions): Promise<DeadLetter[]> {
    return quiet(this.#session, options?.signal, this.#deadLetters(options))
  }

  async #deadLetters(options: RequestOptions | undefined): Promise<DeadLetter[]> {
    checkOptions(options, ['signal'])
    await this.#session.patient.sync(this.path, options)
    return deadLettersOf(this.#session, this.path, options?.signal)
  }

  /** Calls `take` in an endless loop and yields each item. `drain` waits until the loop's body has processed its item. */
  async *items(options?: RequestOptions): AsyncGenerator<Buffer, never, undefined> {
    for (;;) {
      const taking = this.#takeFirst(options, (claim, stop) => this.#takeForLoop(claim, stop))
      const { data, endJob } = await quiet(this.#session, options?.signal, taking)
      try {
        yield data
      } finally {
        endJob()
      }
    }
  }

  /** Begins the job of the loop's body while the take still runs. Otherwise a drain could end between the two. */
  async #takeForLoop(
    claim: Claim,
    stop: AbortSignal,
  ): Promise<{ data: Buffer; endJob: () => void } | undefined> {
    const data = await deleteItem(claim, stop)
    return data && { data, endJob: this.#session.jobs.begin({ name: `a loop over ${this.path}` }) }
  }

  [Symbol.asyncIterator](): AsyncGenerator<Buffer, never, undefined> {
    return this.items()
  }

  /**
   * Ends the waiting calls of this object with `SESSION_CLOSED`. Locked items stay locked. The watch is removed as soon
   * as the session neither waits for an item of this queue nor holds one.
   */
  close(): void {
    this.#closing.abort(refusalError({ code: 'SESSION_CLOSED', message: 'the queue is closed' }))
    if (this.#taker !== undefined) knownIndex(this.#taker, this.path)?.release()
    this.#taker = undefined
    releaseIds(this.#session, this.path)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #inSessions<T>(signal: AbortSignal, run: (session: Coordinator) => Promise<T>): Promise<T> {
    return inSessions(this.#session, { signal }, (session) => {
      this.#taker = session
      return run(session)
    })
  }
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument of `consume` is invalid. */
export function checkConsume(
  consumer: unknown,
  options: ConsumeOptions | undefined,
): Pick<ConsumePlan, 'consumer' | 'concurrency' | 'timeoutMs' | 'rules' | 'onError'> {
  checkOptions(options, CONSUME_OPTIONS)
  checkFunction('a consumer', consumer)
  const { concurrency = 1, timeout: timeoutMs, onError } = options ?? {}
  checkCount('concurrency', concurrency)
  if (timeoutMs !== undefined) checkDuration('timeout', timeoutMs, 1, TIMEOUT_MS_MAX)
  if (onError !== undefined) checkFunction("option 'onError'", onError)
  return {
    consumer: consumer as Consumer<Coordinator>,
    concurrency,
    timeoutMs,
    rules: retryRules(options),
    onError: (error, item) => {
      try {
        onError?.(error, item)
      } catch (thrown) {
        rethrowLater(thrown)
      }
    },
  }
}

function checkPriority(priority: unknown): void {
  const isInteger = typeof priority === 'number' && Number.isInteger(priority)
  if (isInteger && priority >= 0 && priority <= PRIORITY_MAX) return
  const range = `an integer from 0 to ${PRIORITY_MAX}`
  throw badArguments(`option 'priority' must be ${range}, not ${describe(priority)}`)
}
