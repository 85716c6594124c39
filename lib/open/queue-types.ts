/**
 * The argument types of a queue of `open`, and those that `withResults` and `withNames` give it.
 */
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import type { QueueState } from '../recipes/queue/listed-item.js'
import type { ListOptions } from '../recipes/queue/options/call-options.js'
import type { PutOnceOptions } from '../recipes/queue/options/put-options.js'
import type { RetryDelay } from '../recipes/queue/options/retry-options.js'
import type { ItemIn, JobReturn, ResultMethods } from '../recipes/queue/result-types.js'
import type {
  QueueScheduleOptions,
  ScheduleTimes,
} from '../recipes/queue/schedules/schedule-options.js'
import type { PutAllOptions } from '../recipes/queue/stored/put-all-command.js'
import type { ConsumeOptions } from '../recipes/queue/working/consume-options.js'
import type { Job } from './job.js'
import type { QueueEvents } from './queue-events.js'
import type { QueueWorker } from './queue-worker.js'

/**
 * The options of {@link SharedQueue.work}: concurrency, retries and backoff, a time limit, a rate
 * limit, and the retention of completed jobs and dead letters.
 *
 * @typeParam Delay The type of `retryDelay`: `number` or {@link RetryDelay}.
 */
export interface WorkOptions<Delay = number> extends Omit<
  ConsumeOptions<Delay>,
  'signal' | 'onError'
> {}

/** One job of {@link SharedQueue.addAll}: its value, and its options of `add`. */
export interface NewJob<T = unknown> extends Omit<
  Partial<PutOnceOptions>,
  keyof PutAllOptions | 'replace'
> {
  /** What the job's function gets. */
  readonly value: T
}

/** The methods whose types `withResults` changes. */
export interface CallsWithResults<T, Result, Input> extends ResultMethods<T | undefined, Result> {
  /** Like {@link SharedQueue.work}, for functions that return a `Result`. */
  work(
    job:
      | ((value: T, job: Job<Input>) => JobReturn<Result>)
      | Readonly<Record<string, (value: T, job: Job<Input>) => JobReturn<Result>>>,
    options?: WorkOptions<number | RetryDelay>,
  ): QueueWorker<T, Result>
  /** Like {@link SharedQueue.on}. */
  on<Name extends keyof QueueEvents>(name: Name, listener: QueueEvents<Result>[Name]): this
  /** Like {@link SharedQueue.once}. */
  once<Name extends keyof QueueEvents>(name: Name, listener: QueueEvents<Result>[Name]): this
  /** Like {@link SharedQueue.off}. */
  off<Name extends keyof QueueEvents>(name: Name, listener: QueueEvents<Result>[Name]): this
}

/** The field that selects the types of a job in a {@link SharedQueueWithNames}. */
export interface Named<Name> {
  /** The name of the job. */
  readonly name: Name
}

/** A listed job of a {@link SharedQueueWithNames}. Its `name` tells the type of its value. */
export type NamedItem<Values, Results extends Record<keyof Values, unknown>, State> = {
  [Name in keyof Values]: ItemIn<State, Values[Name] | undefined, Results[Name]> & Named<Name>
}[keyof Values]

/** The methods whose types `withNames` changes. */
export interface CallsWithNames<Values, Results extends Record<keyof Values, unknown>> {
  /** Like {@link SharedQueue.put}. The name decides the type of the value. */
  put<Name extends keyof Values & string>(
    value: Values[NoInfer<Name>],
    options: Partial<PutOnceOptions> & Named<Name>,
  ): Promise<boolean>
  /** Like {@link SharedQueue.add}. The name decides the type of the value. */
  add<Name extends keyof Values & string>(
    value: Values[NoInfer<Name>],
    options: Partial<PutOnceOptions> & Named<Name>,
  ): Promise<string>
  /** Like {@link SharedQueue.addAll}. Each name decides the type of its value. */
  addAll(
    jobs: readonly {
      [Name in keyof Values]: NewJob<Values[Name]> & Named<Name>
    }[keyof Values][],
    options?: PutAllOptions,
  ): Promise<string[]>
  /** Like {@link SharedQueue.schedule}. The name decides the type of the value. */
  schedule<Name extends keyof Values & string>(
    id: string,
    when: ScheduleTimes,
    value: Values[NoInfer<Name>],
    options: QueueScheduleOptions & Named<Name>,
  ): Promise<boolean>
  /** Like {@link SharedQueue.work}. Jobs with other names wait for other workers. */
  work(
    jobs: {
      readonly [Name in keyof Values]?: (
        value: Values[Name],
        job: Job<Values[Name]>,
      ) => JobReturn<Results[Name]>
    },
    options?: WorkOptions<number | RetryDelay>,
  ): QueueWorker<Values[keyof Values], Results[keyof Values]>
  /** Like {@link SharedQueue.get}. */
  get(
    id: string,
    options?: TimeoutOptions,
  ): Promise<NamedItem<Values, Results, QueueState | 'completed'> | undefined>
  /** Like {@link SharedQueue.list}. */
  list<
    State extends QueueState | 'completed',
    Name extends keyof Values & string = keyof Values & string,
  >(
    state: State,
    options?: ListOptions & Partial<Named<Name | undefined>>,
  ): AsyncGenerator<NamedItem<Pick<Values, Name>, Results, State>, void, undefined>
}
