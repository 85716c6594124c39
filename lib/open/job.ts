/** `Job`, the second argument of the function of `work`. */
import type { Coordinator } from '../app/session/coordinator.js'
import type { Attempt } from '../recipes/queue/working/attempt.js'
import { QueueItem } from '../recipes/queue/working/queue-item.js'
import type { AttemptListener } from '../recipes/queue/working/queue-item.js'

/** What a job needs of its worker. */
export interface JobHost extends AttemptListener {
  /** Validates a value, and returns its stored form. */
  readonly encode: (value: unknown) => string
}

/**
 * A running job, as the function of {@link SharedQueue.work} gets it in its second argument. It has
 * the job's `id`, `name` and `attempt`, and a `signal` that is aborted when the job must stop.
 *
 * @typeParam T The value that `update` takes.
 */
export class Job<T = unknown> extends QueueItem<Coordinator> {
  readonly #host: JobHost

  /** @internal */
  constructor(attempt: Attempt, attemptsMax: number, host: JobHost) {
    super(attempt, attemptsMax, host)
    this.#host = host
  }

  /**
   * Stores a new value for this job, which its later attempts get, also after a crash. The job
   * keeps its place, its count of attempts and its backoff. Use it to skip the steps that are done.
   *
   * If a call with `replace` has given the job another value during this attempt, that value stays.
   *
   * @throws The errors that `add` has for a value. The job then keeps its old one.
   * @throws ZooKeeperError `CONNECTION_LOSS` or `NO_NODE` if this attempt has lost the job or has
   *   ended, or the `TimeoutError` of the attempt.
   * @example
   * ```ts
   * import { open } from 'vivarium'
   *
   * const shared = await open({ onError() {} })
   * const orders = shared.queue<{ isCharged: boolean }>('orders')
   * const id = await orders.add({ isCharged: false }, { retryDelay: 0 })
   * const ending = orders.result(id)
   * orders.work(async (order, job) => {
   *   if (order.isCharged) return `attempt ${job.attempt} has not charged again`
   *   await job.update({ isCharged: true })
   *   throw new Error('the mail server is busy')
   * })
   * console.log(await ending) // prints: attempt 2 has not charged again
   * await shared.drain()
   * ```
   */
  update(value: T): Promise<void> {
    return this.storeValue(() => this.#host.encode(value))
  }
}
