/** The types that `withResults` adds to a queue. */
import type { TimeoutOptions } from '../common/timeouts.js'
import type { BulkOptions } from './bulk-changes.js'
import type { CompletedItem, ListedItem, QueueState } from './listed-item.js'
import type { ListOptions } from './options/call-options.js'

/** A job in that state. */
export type ItemIn<State, T, Result> = State extends 'completed'
  ? CompletedItem<T, Result>
  : ListedItem<T>

/** What a job's function returns. `void` allows `return item.requeue()`. */
export type JobReturn<Result> = Result | PromiseLike<Result | void>

/** The methods of a queue whose types include completed jobs. */
export interface ResultMethods<T, Result> {
  /** Resolves with what the job with this id has returned, before or after its completion. */
  result(id: string, options?: TimeoutOptions): Promise<Result>
  /** Looks up the job with this id, or else the newest completed job or dead letter with it. */
  get(
    id: string,
    options?: TimeoutOptions,
  ): Promise<ListedItem<T> | CompletedItem<T, Result> | undefined>
  /** Iterates over the jobs in a state. Completed jobs come from the oldest. */
  list<State extends QueueState | 'completed'>(
    state: State,
    options?: ListOptions,
  ): AsyncGenerator<ItemIn<State, T, Result>, void, undefined>
  /** Removes the jobs in a state, and resolves with their number. */
  clear<State extends Exclude<QueueState, 'running'> | 'completed'>(
    state: State,
    options?: BulkOptions<T, ItemIn<State, T, Result>>,
  ): Promise<number>
}
