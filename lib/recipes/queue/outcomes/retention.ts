/** Deletes the jobs that have ended: `keepDead`, `keepCompleted` and `clear('completed')`. */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { sleep } from '../../common/wait-for.js'
import { scanDeadLetters } from '../index/item-scan.js'
import type { ScannedItem } from '../index/item-scan.js'
import { BATCH_MAX, inBatches, removeScanned, writingStep } from '../management/bulk-changes.js'
import type { Bulk } from '../management/bulk-changes.js'
import { logQueue } from '../queue-log.js'
import { COMPLETED } from '../znodes/outcome-format.js'
import { DEAD_LETTERS } from '../znodes/queue-format.js'
import { deleteCompleted, fetchCompleted, scanCompleted } from './completed-jobs.js'
import type { CompletedItem, ScannedCompletion } from './completed-jobs.js'

export const COMPLETED_MAX = 100_000
/** The interval between two checks of the number of jobs. */
const CHECK_MS = 1000
/**
 * A scan reads every job's stat. So scans get rarer with more jobs, unless the excess is this high.
 */
const EXCESS_SHARE = 0.25

/** The retention of dead letters. A dead letter is deleted as soon as it exceeds either bound. */
export interface KeepDead {
  /**
   * The greatest number of dead letters to keep, from 0. The oldest are deleted first. By default
   * there is no limit.
   */
  readonly count?: number | undefined
  /**
   * The time in ms for which a dead letter is kept, up to 3,650 days. By default there is no limit.
   */
  readonly age?: number | undefined
}

/**
 * The retention of completed jobs, with at least one of the two bounds. A job is deleted soon after
 * it exceeds either.
 */
export interface KeepCompleted {
  /**
   * The greatest number of completed jobs to keep, from 1 to 100,000. The oldest are deleted first.
   *
   * @default 100000
   */
  readonly count?: number | undefined
  /** The time in ms for which a job is kept, up to 3,650 days. By default there is no limit. */
  readonly age?: number | undefined
}

/** One kind of job that has ended. */
interface Retained<Job> {
  readonly folder: string
  /** Names the excess in the log. */
  readonly excess: string
  /** True if each job stays for `CHECK_MS`, so that the calls which wait for it can read it. */
  readonly hasGracePeriod: boolean
  readonly batchSize: number
  readonly scan: (session: Coordinator, queue: string) => Promise<Job[]>
  readonly remove: (session: Coordinator, queue: string, jobs: Job[]) => Promise<unknown>
}

export const RETAINED_DEAD: Retained<ScannedItem> = {
  folder: DEAD_LETTERS,
  excess: 'dead letters exceed keepDead',
  hasGracePeriod: false,
  batchSize: BATCH_MAX,
  scan: scanDeadLetters,
  remove: removeScanned,
}

export const RETAINED_COMPLETED: Retained<ScannedCompletion> = {
  folder: COMPLETED,
  excess: 'completed jobs exceed keepCompleted',
  hasGracePeriod: true,
  // One round trip must delete more jobs than all workers complete meanwhile.
  batchSize: 10 * BATCH_MAX,
  scan: scanCompleted,
  remove: (session, _, jobs) => deleteCompleted(session, jobs),
}

/** Deletes the excess until the signal is aborted or the session ends. Always rejects. */
export async function trim<Job extends { readonly order: number; readonly czxid: number }>(
  session: Coordinator,
  queue: string,
  kind: Retained<Job>,
  { count = Infinity, age = Infinity }: KeepDead,
  signal: AbortSignal,
): Promise<never> {
  const { clock } = session
  let [oldestAt, nextScanAt, seenZxid] = [-Infinity, -Infinity, 0]
  for (; ; await sleep(session, CHECK_MS, signal)) {
    try {
      const size = (await fetchStat(session, joinPath(queue, kind.folder)))?.numChildren ?? 0
      const now = clock.wall()
      if (size <= count && (size === 0 || oldestAt >= now - age)) continue
      if (clock.mono() < nextScanAt && size <= count * (1 + EXCESS_SHARE)) continue
      const jobs = await kind.scan(session, queue)
      const newest = jobs.at(-1)
      // The grace period must not depend on this process's clock.
      const isNew = ({ order, czxid }: Job): boolean =>
        kind.hasGracePeriod && czxid > seenZxid && order > newest!.order - CHECK_MS
      const isOver = (job: Job, at: number): boolean =>
        (at < jobs.length - count || job.order < now - age) && !isNew(job)
      const over = jobs.filter(isOver)
      if (over.length > 0) logQueue(session, queue, '%d %s', over.length, kind.excess)
      // A batch may delete nothing if another worker has been faster with a part of it.
      oldestAt = jobs[0]?.order ?? now
      seenZxid = newest?.czxid ?? 0
      const kept = jobs.length - over.length
      while (over.length > 0 && !signal.aborted)
        await kind.remove(session, queue, over.splice(0, kind.batchSize))
      nextScanAt = clock.mono() + Math.min(kept, count) / 2
    } catch (error) {
      if (codeOf(error) !== 'CONNECTION_LOSS') throw error
    }
  }
}

/** Frees space for the locks of a queue in a full state. Resolves with false if nothing is kept. */
export async function evictCompleted(session: Coordinator, queue: string): Promise<boolean> {
  const oldest = (await scanCompleted(session, queue)).slice(0, BATCH_MAX)
  if (oldest.length === 0) return false
  logQueue(session, queue, 'deleting %d completed jobs to make space for locks', oldest.length)
  await deleteCompleted(session, oldest)
  return true
}

export function clearCompleted(bulk: Bulk<CompletedItem>): Promise<number> {
  const { session, queue } = bulk
  const source = {
    scan: () => scanCompleted(session, queue),
    fetch: ({ path }: ScannedCompletion) => fetchCompleted(session, path),
  }
  return inBatches(bulk, source, (batch) =>
    writingStep(bulk, async (signal) => {
      const counts = await Promise.all(batch.map((job) => deleteCompleted(session, [job], signal)))
      return counts.filter((count) => count > 0).length
    }),
  )
}
