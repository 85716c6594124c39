/** `QueueItem`, the program's handle of an attempt. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { DefaultSession } from '../../../app/session/default-session.js'
import { dateOf } from '../../common/date.js'
import { payloadBytesOf } from '../../common/multis.js'
import { checkRequeue } from '../options/requeue-options.js'
import type { RequeueOptions } from '../options/requeue-options.js'
import { failureNote } from '../stored/notes.js'
import type { Names } from '../table/job-order.js'
import type { Attempt } from './attempt.js'
import { argumentError } from '../../../app/api/arguments.js'
import { encodeValue } from '../../../app/api/value-text.js'

const PROGRESS_BYTES_MAX = 4096

/** What `open` adds to a worker. It learns of each stored outcome. Its methods must not throw. */
export interface AttemptListener {
  /** A job may await the shutdown of this object (app/session/lifecycle/program-calls.ts). */
  readonly owner: object
  /** The names of the jobs that the worker takes; `undefined` for all jobs. */
  readonly names: Names
  createItem(attempt: Attempt, attemptsMax: number): QueueItem<Coordinator>
  onCompleted(item: QueueItem<Coordinator>): void
  onFailed(item: QueueItem<Coordinator>, error: unknown, isDead: boolean): void
}

/**
 * A job that this process holds. It stays in the queue until it is acknowledged with `done`, and
 * `requeue` or disposal releases it. If the session is lost, another process gets the job.
 */
export class QueueItem<S extends Coordinator = DefaultSession> {
  /** The job's payload. It is a copy, which the program may change. */
  readonly data: Buffer
  /** What the function of `work` has got and returned, for the worker's events. @internal */
  returned: { readonly value: unknown; readonly result: unknown } | undefined
  readonly #attempt: Attempt
  readonly #attemptsMax: number
  readonly #listener: AttemptListener | undefined

  /** @internal */
  constructor(attempt: Attempt, attemptsMax: number = Infinity, listener?: AttemptListener) {
    this.data = Buffer.from(attempt.value)
    this.#attempt = attempt
    this.#attemptsMax = attemptsMax
    this.#listener = listener
  }

  /** The payload as it is stored. @internal */
  get stored(): Buffer {
    return this.#attempt.value
  }

  /** The path of the queue. @internal */
  get queue(): string {
    return this.#attempt.holder.queue.path
  }

  /** A name for messages: the queue's path and the job's number. There is no such znode. */
  get path(): string {
    return this.#attempt.path
  }

  /** The `name` option of `put`, if there was one. */
  get name(): string | undefined {
    return this.#attempt.options?.name
  }

  /** The `id` option of `put`, if there was one. */
  get id(): string | undefined {
    return this.#attempt.job.id
  }

  /** The `key` option of `put`, if there was one. */
  get key(): string | undefined {
    return this.#attempt.job.key
  }

  /**
   * The session that holds the job. It does not resume, so a write through it cannot outlive it.
   */
  get session(): S {
    this.#attempt.mayKnow = true
    return this.#attempt.holder.session as S
  }

  /**
   * The fencing token. A later attempt of this job, or of a job with its key, has a greater one.
   * Other jobs can have the same.
   */
  get token(): number {
    this.#attempt.mayKnow = true
    return this.#attempt.token
  }

  /**
   * The number of this attempt: 1 at first, and one more after each failure. Crashes do not count.
   */
  get attempt(): number {
    return this.#attempt.failures + 1
  }

  /**
   * True if a failure of this attempt makes the item a dead letter, because its `attempts` are used
   * up. The item still runs again if it loses its lock or is replaced. It is false for an item of
   * `takeLocked`.
   */
  get isLastAttempt(): boolean {
    return this.attempt >= this.#attemptsMax
  }

  /**
   * The time of the `put`, by the leader's clock. It stays the same through delays, retries and
   * `requeue`. A dead letter that is retried gets the time of that call.
   */
  get createdAt(): Date {
    return dateOf(this.#attempt.job.createdAt)
  }

  /**
   * True while no other process can have the job. Once false, it stays false. It is also false
   * after the `timeout` of `consume`.
   */
  get held(): boolean {
    const attempt = this.#attempt
    const held = attempt.isHeld && !this.#hasTimedOut
    attempt.mayKnow ||= !held
    return held
  }

  /**
   * Aborted when the item's lock is lost, for example with the session. Another process may then
   * run the item. But if a step of the clock alone has caused the loss, a job of `consume` keeps
   * others out until it has ended, or for a minute (or a longer session timeout).
   */
  get lost(): AbortSignal {
    return this.#attempt.lost
  }

  /** Aborted when the job is lost or cancelled, or the `timeout` of `consume` is over. */
  get signal(): AbortSignal {
    return this.#attempt.signal
  }

  /**
   * Reports the progress of this attempt, which the queue's `get` shows in every process. The call
   * does not wait for its write, and frequent calls are merged into about ten writes a second. It
   * has no effect after the attempt has ended.
   *
   * The first value is sent immediately, and then the newest at most every 100 ms, while the event
   * loop runs. The worker's own session shows it even before it is stored.
   *
   * @param value A value of up to 4 KiB, such as a percentage.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value is invalid.
   */
  progress(value: unknown): void {
    this.#attempt.setProgress(progressText(value))
  }

  /**
   * Acknowledges the item: removes it from the queue. If a `put` with `replace`
   * has changed the item meanwhile, it stays in the queue and runs again.
   *
   * @throws ZooKeeperError if `held` is false: `CONNECTION_LOSS`, `NO_NODE`, or the error that
   *   ended the session. If the lock was lost, another process has the item or will get it.
   * @throws The `TimeoutError` of the attempt, if its `timeout` is over.
   */
  async done(): Promise<void> {
    const attempt = this.#attempt
    if (this.#hasTimedOut) throw attempt.interruption
    const { startedAt } = attempt.run
    const write = attempt.succeed(() => JSON.stringify({ startedAt }))
    // Unlike the return of a job's function, this is a call, which must not overtake earlier ones.
    write.isCalled = true
    if ((await write.result) === true) this.#listener?.onCompleted(this)
  }

  /**
   * Unlocks the item (a negative acknowledgement), so that any process can take it. The item keeps
   * its position, and no attempt is used up. Has no effect if the item is no longer held.
   *
   * With `atEnd` or `delay`, the item goes behind the others of its priority. It keeps its id, its
   * position within its key, its `createdAt`, and its counts of failures and crashes.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is unknown or invalid. The item stays held.
   */
  async requeue(options?: RequeueOptions): Promise<void> {
    const delayMs = checkRequeue(options)
    this.#attempt.mayKnow = true
    if (this.#hasTimedOut) return
    await this.#attempt.release(options?.atEnd === true || delayMs > 0 ? delayMs : null)
  }

  /**
   * Moves the item to the queue's dead letters at once, without further retries.
   *
   * @param error The reason. Its message, `code`, `cause` and `errors` are stored as text, in at
   *   most 10,000 characters.
   * @throws ZooKeeperError if `held` is false: `CONNECTION_LOSS`, `NO_NODE`, or the error that
   *   ended the session.
   * @throws The `TimeoutError` of the attempt, if its `timeout` is over.
   */
  async bury(error: unknown): Promise<void> {
    if (this.#hasTimedOut) throw this.#attempt.interruption
    const note = failureNote(error, payloadBytesOf(this.#attempt.holder.session))
    if (await this.#attempt.bury(note)) this.#listener?.onFailed(this, error, true)
  }

  /** Calls {@link QueueItem.requeue}, for `await using`. Has no effect after `done` or `bury`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.requeue()
  }

  /** Stores the text that `encode` returns, for later attempts. @internal */
  protected storeValue(encode: () => string): Promise<void> {
    const attempt = this.#attempt
    const storing = async (): Promise<void> => {
      if (this.#hasTimedOut) throw attempt.interruption
      await attempt.update(encode())
    }
    return storing().catch((error: unknown) => {
      attempt.mayKnow = true
      throw error
    })
  }

  get #hasTimedOut(): boolean {
    return this.#attempt.interruption !== undefined && !this.#attempt.isCancelled
  }
}

/** Returns the item's id, key and name for an `ErrorContext`, without those that it lacks. */
export function errorFieldsOf({ id, key, name }: QueueItem<Coordinator>): {
  id?: string
  key?: string
  jobName?: string
} {
  return {
    ...(id !== undefined && { id }),
    ...(key !== undefined && { key }),
    ...(name !== undefined && { jobName: name }),
  }
}

function progressText(value: unknown): string {
  const text = encodeValue(value, PROGRESS_BYTES_MAX)
  const bytes = Buffer.byteLength(text)
  if (bytes <= PROGRESS_BYTES_MAX) return text
  throw argumentError(
    'DATA_TOO_LARGE',
    `the progress of a job must be at most ${PROGRESS_BYTES_MAX} bytes of JSON, not ${bytes}`,
  )
}
