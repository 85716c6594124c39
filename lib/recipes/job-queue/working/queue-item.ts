/** `QueueItem`, the program's handle of an attempt. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { DefaultSession } from '../../../app/session/default-session.js'
import { dateOf } from '../../common/date.js'
import { progressText } from '../../queue/dequeuing/progress.js'
import { checkRequeue } from '../../queue/dequeuing/requeue-options.js'
import type { RequeueOptions } from '../../queue/dequeuing/requeue-options.js'
import { failureNote } from '../stored/notes.js'
import type { Attempt } from './attempt.js'

/** Learns how the attempts of a worker end, once that is stored. Its methods must not throw. */
export interface AttemptListener {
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

  /** The number of this attempt: 1 at first, and one more after each failure. */
  get attempt(): number {
    return this.#attempt.failures + 1
  }

  /** True if a failure of this attempt makes the job a dead letter. */
  get isLastAttempt(): boolean {
    return this.attempt >= this.#attemptsMax
  }

  /** The time of the `put`, by the leader's clock. It is reset when a dead letter is retried. */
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

  /** Aborted when the job is lost, for example with the session. */
  get lost(): AbortSignal {
    return this.#attempt.lost
  }

  /** Aborted when the job is lost or cancelled, or the `timeout` of `consume` is over. */
  get signal(): AbortSignal {
    return this.#attempt.signal
  }

  /**
   * Reports the progress of this attempt. Frequent calls are merged into about ten writes a second.
   *
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value is invalid.
   */
  progress(value: unknown): void {
    this.#attempt.setProgress(progressText(value))
  }

  /**
   * Acknowledges the job. If it was replaced meanwhile, it stays and runs again.
   *
   * @throws ZooKeeperError if `held` is false.
   */
  async done(): Promise<void> {
    const attempt = this.#attempt
    if (this.#hasTimedOut) throw attempt.interruption
    const isRemoved = await attempt.end(attempt.completion(undefined)).result
    if (isRemoved === true) this.#listener?.onCompleted(this)
  }

  /**
   * Releases the job, without using up an attempt. Has no effect if `held` is false.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. The job stays held.
   */
  async requeue(options?: RequeueOptions): Promise<void> {
    const delayMs = checkRequeue(options)
    this.#attempt.mayKnow = true
    if (this.#hasTimedOut) return
    await this.#attempt.release(options?.atEnd === true || delayMs > 0 ? delayMs : null)
  }

  /**
   * Makes the job a dead letter at once.
   *
   * @throws ZooKeeperError if `held` is false.
   */
  async bury(error: unknown): Promise<void> {
    if (this.#hasTimedOut) throw this.#attempt.interruption
    if (await this.#attempt.bury(failureNote(error))) this.#listener?.onFailed(this, error, true)
  }

  /** Calls {@link QueueItem.requeue}, for `await using`. Has no effect after `done` or `bury`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.requeue()
  }

  get #hasTimedOut(): boolean {
    return this.#attempt.interruption !== undefined && !this.#attempt.isCancelled
  }
}
