/**
 * Changes many items in batches: `retryAll` and `clear`.
 *
 * `retryAll` can meet a tree that has reached its size limit. It then moves some dead letters into
 * the limit's reserve (common/reserve.ts), and waits for consumers to free space for the rest.
 */
import { throwIfAborted } from '../../../app/api/abort.js'
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { outcomeUnknown } from '../../../app/api/refusal.js'
import { warn } from '../../../app/api/warning.js'
import { SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { isStateAbove } from '../../common/budgets.js'
import { sendBatch } from '../../common/batches.js'
import type { Part } from '../../common/batches.js'
import { fetchStat } from '../../common/reads.js'
import type { Awaiting, TimeoutOptions } from '../../common/timeouts.js'
import { sleep } from '../../common/wait-for.js'
import { awaitsLoad } from '../index/name-lookups.js'
import { deadLetterDeletion, retryDeadLetter } from './dead-letter.js'
import { forgetRemoved, removalOf, traceRemoval } from './item-changes.js'
import { fetchDetails } from './item-details.js'
import type { ListedItem } from './item-details.js'
import { multiOverQuota } from '../index/full-quota.js'
import { RACE_CODES, TEMPORARY_ITEMS, keyPrefixIn } from '../znodes/queue-format.js'
import { fetchByState } from '../index/item-scan.js'
import type { ScannedItem, QueueState } from '../index/item-scan.js'
import { logQueue } from '../queue-log.js'

export const BATCH_MAX = 200
/**
 * If the tree uses more than this share of its size limit, a retried dead letter may be refused.
 */
const TIGHT_SHARE = 0.9
/**
 * Retried dead letters may use the reserve while `TEMPORARY_ITEMS` has fewer children. That is
 * about a third of the reserve.
 */
const RESERVED_ZNODES = 900
/**
 * In a full tree, `retryAll` waits this many times, for `SPACE_WAIT_MS` each, for consumers to free
 * space.
 */
const SPACE_WAITS = 50
const SPACE_WAIT_MS = 200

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

export interface Bulk<Item = ListedItem> extends BulkOptions<Buffer, Item> {
  readonly session: Coordinator
  readonly queue: string
  /** Runs one step of the call with the caller's timeout and signal. */
  readonly step: <T>(run: (signal?: AbortSignal) => Promise<T>, awaited?: Awaiting) => Promise<T>
}

/**
 * Runs a step that writes, or that follows a write. An abort or a timeout becomes
 * `OUTCOME_UNKNOWN`, because a `TimeoutError` would promise that the call has written nothing.
 */
export async function writingStep<T>(
  { session, step, signal: callerSignal }: Pick<Bulk, 'session' | 'step' | 'signal'>,
  run: (signal?: AbortSignal) => Promise<T>,
): Promise<T> {
  let signal = callerSignal
  try {
    return await step((own) => run((signal = own)))
  } catch (error) {
    if (session.resumes && codeOf(error) === 'SESSION_EXPIRED')
      throw outcomeUnknown(
        'its session has expired, and it may have changed some of the items',
        error,
      )
    if (signal?.aborted !== true) throw error
    throw outcomeUnknown('it was aborted, and may have changed some of the items', signal.reason)
  }
}

/** The jobs of one state. */
interface Source<Scanned, Item> {
  readonly scan: () => Promise<Scanned[]>
  readonly fetch: (scanned: Scanned) => Promise<Item | undefined>
}

function sourceOf({ session, queue }: Bulk, state: QueueState): Source<ScannedItem, ListedItem> {
  return {
    scan: () => fetchByState(session, queue, state),
    fetch: (scanned) => fetchDetails(session, queue, scanned),
  }
}

/** @param change Resolves with the number of changed items. */
export async function inBatches<Scanned, Item>(
  bulk: Bulk<Item>,
  source: Source<Scanned, Item>,
  change: (batch: Scanned[]) => Promise<number>,
): Promise<number> {
  const { session, queue, step, filter, onProgress } = bulk
  await step(() => session.patient.sync(queue))
  const all = await step(source.scan, () => awaitsLoad(session))
  let count = 0
  for (let at = 0; at < all.length; at += BATCH_MAX) {
    let batch = all.slice(at, at + BATCH_MAX)
    if (filter !== undefined) {
      const read = (): Promise<(Item | undefined)[]> => Promise.all(batch.map(source.fetch))
      const items = await (count === 0 ? step(read) : writingStep(bulk, read))
      const verdicts = await Promise.all(
        items.map(async (item) => item !== undefined && filter(item)),
      )
      batch = batch.filter((_, index) => verdicts[index])
    }
    count += await change(batch)
    onProgress?.(Math.min(at + BATCH_MAX, all.length), all.length)
    await new Promise<void>((resolve) => session.clock.afterTurn(resolve))
  }
  return count
}

export function clearItems(bulk: Bulk, state: QueueState): Promise<number> {
  return inBatches(bulk, sourceOf(bulk, state), (batch) =>
    writingStep(bulk, (signal) => removeScanned(bulk.session.current, bulk.queue, batch, signal)),
  )
}

/**
 * Removes the items and dead letters that have not changed since they were found. Resolves with
 * their number.
 */
export async function removeScanned(
  session: Coordinator,
  queue: string,
  batch: readonly ScannedItem[],
  signal?: AbortSignal,
): Promise<number> {
  const removed: ScannedItem[] = []
  const errors: unknown[] = []
  const partOf = async (found: ScannedItem): Promise<Part[]> => {
    const ops = await deletionOf(session, queue, found)
    if (ops === undefined) return []
    const onApplied = (): void => void removed.push(found)
    const onError = (error: unknown): void =>
      void (RACE_CODES.includes(codeOf(error)) || errors.push(error))
    const sendAlone = (): Promise<void> =>
      multiOverQuota({ session, queue, item: found.item }, ops, signal).then(onApplied, onError)
    return [{ ops, onApplied, sendAlone }]
  }
  const namesOf = (all: readonly ScannedItem[]): string[] =>
    all.flatMap(({ state, item }) => (state === 'dead' ? [] : item.name))
  const parts = await Promise.all(batch.map(partOf))
  await traceRemoval(session, queue, namesOf(batch))
  throwIfAborted(signal)
  await sendBatch(session, parts.flat())
  await forgetRemoved(session, queue, namesOf(removed))
  if (removed.length > 0)
    logQueue(session, queue, 'removed %d %s jobs', removed.length, removed[0]!.state)
  if (errors.length > 0) throw errors[0]
  return removed.length
}

async function deletionOf(
  session: Coordinator,
  queue: string,
  { state, path, item, version }: ScannedItem,
): Promise<Op[] | undefined> {
  if (state === 'dead') {
    const stat = await fetchStat(session, path)
    return stat === null ? undefined : deadLetterDeletion(path, stat.numChildren > 0)
  }
  const ops = await removalOf(session, queue, item)
  return ops && [op.check(path, item.delayMs > 0 ? -1 : version), ...ops]
}

/**
 * Implements `retryAll`. Each item needs a txn of its own. The txns of a batch are pipelined, and
 * keep their order.
 */
export function retryDeadLetters(bulk: Bulk): Promise<number> {
  const { session, queue } = bulk
  let [total, isFull] = [0, false]
  return inBatches(bulk, sourceOf(bulk, 'dead'), async (batch) => {
    const before = total
    for (let waits = 0; batch.length > 0;) {
      const isTight = isFull || isStateAbove(session, TIGHT_SHARE)
      // The first dead letter goes alone, to create the folders. A refused one must not be
      // overtaken by a later one of its key.
      const some = batch.splice(0, total === 0 ? 1 : isTight ? untilRepeatedKey(batch) : BATCH_MAX)
      const results = await writingStep(bulk, async (signal) => {
        const folder = isFull ? await fetchStat(session, joinPath(queue, TEMPORARY_ITEMS)) : null
        const reserved = isFull ? (RESERVED_ZNODES - (folder?.numChildren ?? 0)) / 3 : 0
        return Promise.all(
          some.map(({ path }, at) =>
            tryRetryDeadLetter(session, queue, path, at < reserved, signal),
          ),
        )
      })
      total += results.filter((result) => result === 'revived').length
      const refused = some.filter((_, at) => results[at] === 'full')
      batch.unshift(...refused)
      waits = isFull && refused.length === some.length ? waits + 1 : 0
      isFull ||= refused.length > 0
      if (waits > SPACE_WAITS) throw noSpaceError(queue, total)
      if (waits === 1) logQueue(session, queue, 'retryAll() waits for space: QUOTA_EXCEEDED')
      // The next step reports an abort, or the end of the session.
      if (waits > 0)
        await sleep(session, SPACE_WAIT_MS, bulk.signal).catch(
          ignoring('wait for space for dead letters', SESSION_ENDED, bulk.signal),
        )
    }
    return total - before
  })
}

/** Returns the length of the longest prefix of the batch in which no key occurs twice. */
function untilRepeatedKey(batch: readonly ScannedItem[]): number {
  const keys = batch.map(({ item }) => item.keyMarker && keyPrefixIn(item.keyMarker))
  const at = keys.findIndex((key, index) => key !== undefined && keys.indexOf(key) < index)
  return at < 0 ? batch.length : at
}

async function tryRetryDeadLetter(
  ...args: Parameters<typeof retryDeadLetter>
): Promise<'revived' | 'skipped' | 'full'> {
  try {
    await retryDeadLetter(...args)
    return 'revived'
  } catch (error) {
    if (RACE_CODES.includes(codeOf(error))) return 'skipped'
    if (codeOf(error) === 'QUOTA_EXCEEDED') return 'full'
    if (codeOf(error) !== 'DATA_TOO_LARGE') throw error
    warn(`the dead letter ${args[2]} stays, because it is too large to be moved at this server`)
    return 'skipped'
  }
}

function noSpaceError(queue: string, count: number): Error {
  const message = `${count} dead letters of ${queue} are back in the queue, and there is no room for the others. Retry those when consumers have made room, which they do not while the queue is paused`
  return new ZooKeeperError('QUOTA_EXCEEDED', message, { path: queue })
}
