/** Changes many jobs in batches: `retryAll` and `clear`. */
import { codeOf } from '../../core/base/kind.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { isUnanswered } from '../common/call-lifecycle.js'
import type { CallLimits, TimeoutOptions } from '../common/timeouts.js'
import type { ListedItem } from './listed-item.js'
import { fetchListed, scan } from './listing.js'
import type { Found, JobFilter, Listed, ListedState } from './listing.js'
import { OpenQueue } from './stored/open-queue.js'
import type { Command } from './table/commands.js'
import { freeIfOrphan } from './working/owners.js'

const BATCH_MAX = 200

/**
 * The options of `retryAll` and `clear`. These calls work in batches of 200 items, and `timeout`
 * applies to each batch.
 */
export interface BulkOptions<T = Buffer, Item = ListedItem<T>> extends TimeoutOptions {
  /** Selects the items to change. It may be async. By default all items are changed. */
  readonly filter?: ((item: Item) => boolean | Promise<boolean>) | undefined
  /**
   * Called after each batch, with the number of items examined so far (including those that
   * `filter` skipped) and the total.
   */
  readonly onProgress?: ((done: number, total: number) => void) | undefined
}

export function retryCommand({ job, version }: Found): Command {
  return ['retry', job.number, version]
}

export function removeCommand(
  { job, version }: Found,
  state: Exclude<ListedState, 'running'>,
): Command {
  return ['remove', job.number, version, state === 'delayed' ? 'waiting' : state]
}

/** Resolves with the number of jobs on which their command has had an effect. */
export async function changeAll(
  session: Coordinator,
  path: string,
  state: ListedState,
  options: BulkOptions<Buffer, Listed> & CallLimits,
  commandOf: (found: Found) => Command,
  isWanted?: JobFilter,
): Promise<number> {
  const queue = OpenQueue.of(session, path)
  const all = await queue.fetch((table) => scan(queue, table, state, isWanted), options)
  return changeEach(queue, await all.slice(), options, commandOf)
}

/** Like `changeAll`, for jobs that the caller has found. */
export async function changeEach(
  { session, path }: OpenQueue,
  all: readonly Found[],
  { filter, onProgress, ...limits }: BulkOptions<Buffer, Listed> & CallLimits,
  commandOf: (found: Found) => Command,
): Promise<number> {
  // The queue may close while a filter waits.
  const open = (): OpenQueue => OpenQueue.of(session, path)
  let count = 0
  // A `TimeoutError`, or the reason of an abort, would promise that the call has written nothing.
  const onError = (error: unknown): never => {
    if (count === 0 || !(isUnanswered(error) || error === limits.signal?.reason)) throw error
    if (codeOf(error) === 'OUTCOME_UNKNOWN') throw error
    throw outcomeUnknown('it was aborted, and may have changed some of the items', error)
  }
  for (let at = 0; at < all.length; at += BATCH_MAX) {
    let batch = all.slice(at, at + BATCH_MAX)
    if (filter !== undefined) {
      const listed = await open()
        .fetch(() => fetchListed(open(), batch), limits)
        .catch(onError)
      const verdicts = await Promise.all(
        listed.map(async (item) => item !== undefined && filter(item)),
      )
      batch = batch.filter((_, index) => verdicts[index])
    }
    for (const { job } of batch) freeIfOrphan(open(), job)
    const { writes } = open()
    const writing = batch.map((found) => writes.submit(commandOf(found), undefined, limits).result)
    count += (await Promise.all(writing).catch(onError)).filter((result) => result === true).length
    onProgress?.(Math.min(at + BATCH_MAX, all.length), all.length)
  }
  return count
}
