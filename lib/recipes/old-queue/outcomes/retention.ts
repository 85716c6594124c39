/** Deletes the jobs that have ended: `keepDead`, `keepCompleted` and `clear('completed')`. */
import { codeOf } from '../../../core/base/kind.js'
import { RESULT_KEPT_MS_MIN } from '../../../core/base/limits.js'
import { onAbort } from '../../../app/api/abort.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { warnOnce } from '../../../app/api/warning.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { sleep } from '../../common/wait-for.js'
import { readDeadLetters } from '../index/item-scan.js'
import type { ScannedItem } from '../index/item-scan.js'
import { BATCH_MAX, inBatches, removeScanned, writingStep } from '../management/bulk-changes.js'
import type { Bulk } from '../management/bulk-changes.js'
import { logQueue } from '../queue-log.js'
import { COMPLETED } from '../znodes/outcome-format.js'
import { DEAD_LETTERS } from '../znodes/queue-format.js'
import { deleteCompleted, fetchCompleted, readCompleted, scanCompleted } from './completed-jobs.js'
import type { CompletedItem, ScannedCompletion } from './completed-jobs.js'
import { EndedJobs } from './ended-jobs.js'
import type { EndedJob } from './ended-jobs.js'

export const COMPLETED_MAX = 100_000
/** The interval between two checks. */
const CHECK_MS = 1000
/** The share of the tree's size limit that the completed jobs of one queue may take. */
const STATE_SHARE = 0.25
/** One round trip must delete more jobs than all workers complete meanwhile. */
const DELETIONS_MAX = 2000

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
 * The retention of completed jobs, with a `count` or an `age`. A job is deleted soon after it
 * exceeds a bound, or if the queue's completed jobs take more than a quarter of the state's limit.
 *
 * The bounds are no promise. If the state or a store has no space for new data, the oldest
 * completed jobs of all queues are deleted first.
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

/**
 * Implements `keepDead`: deletes the excess dead letters until the signal is aborted or the session
 * ends. Always rejects.
 */
export async function trimDeadLetters(
  session: Coordinator,
  queue: string,
  { count = Infinity, age = Infinity }: KeepDead,
  signal: AbortSignal,
): Promise<never> {
  const open = (): EndedJobs<ScannedItem> =>
    new EndedJobs(session, queue, DEAD_LETTERS, readDeadLetters)
  return checkForever(session, open, signal, async (letters) => {
    try {
      await letters.update()
      const over = excessOf(session, letters, { count, age, bytes: Infinity })
      if (over.length > 0) logQueue(session, queue, '%d dead letters exceed keepDead', over.length)
      while (over.length > 0 && !signal.aborted)
        await removeScanned(session, queue, over.splice(0, BATCH_MAX))
    } catch (error) {
      if (codeOf(error) !== 'CONNECTION_LOSS') throw error
    }
  })
}

/** Implements `keepCompleted`, like `trimDeadLetters`. */
export async function trimCompleted(
  session: Coordinator,
  queue: string,
  { count = COMPLETED_MAX, age = Infinity }: KeepCompleted,
  signal: AbortSignal,
): Promise<never> {
  const open = (): EndedJobs<ScannedCompletion> =>
    new EndedJobs(session, queue, COMPLETED, readCompleted)
  return checkForever(session, open, signal, async (jobs) => {
    try {
      const seenZxid = jobs.newest?.czxid ?? 0
      await jobs.update()
      const bytes = STATE_SHARE * session.origin.stateLimitBytes()
      // Waiting calls get a second to read a result, whatever this process's clock says.
      const due = excessOf(session, jobs, { count, age, bytes }).filter(
        ({ order, czxid }) => czxid <= seenZxid || order <= jobs.newest!.order - RESULT_KEPT_MS_MIN,
      )
      if (due.length > 0)
        logQueue(session, queue, '%d completed jobs exceed keepCompleted', due.length)
      while (due.length > 0 && !signal.aborted)
        await deleteCompleted(session, due.splice(0, DELETIONS_MAX))
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH')
        warnOnce(`the completed jobs of ${queue} cannot be deleted, because of an ACL`)
      ignore(error, 'delete completed jobs', 'NO_AUTH', INTERRUPTED)
    }
  })
}

async function checkForever<Job extends EndedJob>(
  session: Coordinator,
  open: () => EndedJobs<Job>,
  signal: AbortSignal,
  check: (jobs: EndedJobs<Job>) => Promise<void>,
): Promise<never> {
  let jobs = open()
  const stopListening = onAbort(signal, () => jobs.stop())
  try {
    for (; ; await sleep(session, CHECK_MS, signal)) {
      if (jobs.endReason !== undefined) jobs = open()
      await check(jobs)
    }
  } finally {
    stopListening()
    jobs.stop()
  }
}

/** Returns the jobs beyond the bounds, the oldest first. */
function excessOf<Job extends EndedJob>(
  session: Coordinator,
  jobs: EndedJobs<Job>,
  bounds: Readonly<Record<'count' | 'age' | 'bytes', number>>,
): Job[] {
  const now = session.clock.wall()
  const excess: Job[] = []
  let { bytes } = jobs
  for (const job of jobs.all.values()) {
    const isOver = jobs.all.size - excess.length > bounds.count || bytes > bounds.bytes
    if (isOver || job.order < now - bounds.age) {
      excess.push(job)
      bytes -= job.bytes ?? 0
    }
    // After a clock was set back, later jobs can expire before this one.
    else if (job.order <= now) break
  }
  return excess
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
