/** A `Queue` of JSON values. Its items are temporary, so an empty queue has no znode. */
import { checkFunction, checkOptions } from '../app/api/arguments.js'
import { outcomeUnknown } from '../app/api/refusal.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { namedPath } from '../recipes/common/named-paths.js'
import { abortable, toJson } from '../recipes/common/requests.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { textsIn } from '../recipes/queue/queue-format.js'
import type { DeadLetter } from '../recipes/queue/dead-letter.js'
import { checkConsume, Queue } from '../recipes/queue/queue.js'
import type { ConsumeOptions, PutOnceOptions } from '../recipes/queue/queue.js'
import type { QueueCounts } from '../recipes/queue/queue-counts.js'
import type { QueueItem } from '../recipes/queue/queue-item.js'
import { inBackground } from './background.js'
import type { Running } from './background.js'
import type { Check } from './named-objects.js'
import type { OpenService } from './open-service.js'

const ATTEMPTS = 5
const WORK_OPTIONS = ['concurrency', 'attempts', 'retryDelay', 'deaths', 'timeout']

export interface WorkOptions extends Omit<ConsumeOptions, 'attempts' | 'signal' | 'onError'> {
  /** The number of attempts before an item becomes a dead letter. Default: 5. */
  readonly attempts?: number | undefined
}

export interface SharedDeadLetter<T> extends Pick<
  DeadLetter,
  'data' | 'error' | 'attempts' | 'time'
> {
  /** `undefined` if `data` is not JSON, or if `validate` refuses it. */
  readonly value: T | undefined
  /** Puts the item back into the queue. */
  retry(options?: TimeoutOptions): Promise<void>
  delete(options?: TimeoutOptions): Promise<void>
}

export class SharedQueue<T = unknown, Input = T> {
  readonly path: string
  readonly #service: OpenService
  readonly #name: string
  readonly #check: Check<T>
  readonly #queue: Queue<Coordinator>

  /** Called only by `Shared`. */
  constructor(service: OpenService, name: string, check: Check<T>) {
    this.path = namedPath('queues', name)
    this.#service = service
    this.#name = name
    this.#check = check
    this.#queue = new Queue(service.session, this.path, { temporary: true })
  }

  /** @returns false if an item with that `id` is in the queue. The call has then done nothing. */
  put(value: Input, options?: Partial<PutOnceOptions>): Promise<boolean> {
    return this.#service.call(this.path, options, async (given) => {
      const json = toJson(value)
      this.#decode(json)
      return (await this.#queue.put(json, given as PutOnceOptions)) !== undefined
    })
  }

  /** Removes the item with that id, unless it is running. Resolves with whether it did. */
  cancel(id: string, options?: TimeoutOptions): Promise<boolean> {
    return this.#service.call(this.path, options, (given) => this.#queue.cancel(id, given))
  }

  counts(options?: TimeoutOptions): Promise<QueueCounts> {
    return this.#service.call(this.path, options, (given) => this.#queue.counts(given))
  }

  /**
   * Calls `job` for items, and removes each when `job` has resolved. If `job` throws, the item comes again after a delay.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
   */
  work(job: (value: T, item: QueueItem<Coordinator>) => unknown, options?: WorkOptions): Running {
    checkFunction('a job', job)
    checkOptions(options, WORK_OPTIONS)
    const context = { kind: 'queue', name: this.#name } as const
    const onError = (error: unknown, { attempt, place }: QueueItem<Coordinator>): void =>
      this.#service.report(error, { ...context, attempt, ...textsIn(place.claim.item) })
    const rules = { ...options, attempts: options?.attempts ?? ATTEMPTS, onError }
    checkConsume(job, rules)
    const consumer = async (data: Buffer, item: QueueItem<Coordinator>): Promise<void> =>
      void (await job(this.#decode(data), item))
    return inBackground(this.#service, context, (signal) =>
      this.#queue.consume(consumer, { ...rules, signal }),
    )
  }

  /** The items that have failed for good, the oldest first. */
  deadLetters(options?: TimeoutOptions): Promise<SharedDeadLetter<T>[]> {
    return this.#service.callWithSignal(this.path, options, async (signal) =>
      (await this.#queue.deadLetters({ signal })).map((letter) => this.#letterOf(letter)),
    )
  }

  #letterOf(letter: DeadLetter): SharedDeadLetter<T> {
    const { data, error, attempts, time } = letter
    const write = (method: 'retry' | 'delete') => (options?: TimeoutOptions) =>
      this.#service.callWithSignal(this.path, options, async (signal) => {
        signal?.throwIfAborted()
        await abortable(letter[method](), signal).catch((reason: unknown) => {
          throw signal?.aborted === true ? outcomeUnknown('it had been sent', reason) : reason
        })
      })
    let value: T | undefined
    try {
      value = this.#decode(data)
    } catch {
      // `error` has the reason.
    }
    return { value, data, error, attempts, time, retry: write('retry'), delete: write('delete') }
  }

  #decode(json: Buffer | string): T {
    return this.#check(JSON.parse(json.toString()))
  }
}
