/** Deletes the jobs that have ended: `keepDead`, `keepCompleted` and `clear('completed')`. */
import { codeOf } from '../../../core/base/kind.js'
import { DATA_BYTES_MAX } from '../../../core/base/limits.js'
import { joinPath } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { warnOnce } from '../../../app/api/warning.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Stat } from '../../common/persistent-watch.js'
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
/** The shortest interval between two checks. */
const CHECK_MS = 1000
/**
 * A scan reads every job's stat. So scans get rarer with more jobs, unless they grow by this share.
 */
const GROWTH_SHARE = 0.25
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
 * The retention of completed jobs, with at least one of the two bounds. A job is deleted soon after
 * it exceeds either, or if the queue's completed jobs take more than a quarter of the state's
 * limit.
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
  let oldestAt = -Infinity
  for (;;) {
    let letters: ScannedItem[] = []
    try {
      const size = (await fetchStat(session, joinPath(queue, DEAD_LETTERS)))?.numChildren ?? 0
      const now = session.clock.wall()
      if (size > count || (size > 0 && oldestAt < now - age)) {
        letters = await scanDeadLetters(session, queue)
        const isOver = ({ order }: ScannedItem, at: number): boolean =>
          at < letters.length - count || order < now - age
        const over = letters.filter(isOver)
        if (over.length > 0)
          logQueue(session, queue, '%d dead letters exceed keepDead', over.length)
        while (over.length > 0 && !signal.aborted)
          await removeScanned(session, queue, over.splice(0, BATCH_MAX))
        oldestAt = letters.find((letter, at) => !isOver(letter, at))?.order ?? now
      }
    } catch (error) {
      if (codeOf(error) !== 'CONNECTION_LOSS') throw error
    }
    await sleep(session, Math.max(CHECK_MS, Math.ceil(Math.min(letters.length, count) / 2)), signal)
  }
}

/** Implements `keepCompleted`, like `trimDeadLetters`. */
export async function trimCompleted(
  session: Coordinator,
  queue: string,
  keep: KeepCompleted,
  signal: AbortSignal,
): Promise<never> {
  const { clock } = session
  let slack: Slack | undefined
  let [kept, nextScanAt, seenZxid] = [0, -Infinity, 0]
  for (; ; await sleep(session, CHECK_MS, signal)) {
    try {
      const folder = await fetchStat(session, joinPath(queue, COMPLETED))
      if (!folder || (slack && isWithin(slack, folder, clock.wall()))) continue
      if (clock.mono() < nextScanAt && folder.numChildren <= kept * (1 + GROWTH_SHARE)) continue
      const jobs = await scanCompleted(session, queue)
      const excess = excessOf(session, jobs, keep)
      const newest = jobs.at(-1)
      // Waiting calls get a second to read a result, whatever this process's clock says.
      const due = excess.filter(
        ({ order, czxid }) => czxid <= seenZxid || order <= newest!.order - CHECK_MS,
      )
      slack = slackOf(session, folder, jobs, keep)
      seenZxid = newest?.czxid ?? 0
      kept = jobs.length - excess.length
      nextScanAt = clock.mono() + kept / 2
      if (due.length > 0)
        logQueue(session, queue, '%d completed jobs exceed keepCompleted', due.length)
      while (due.length > 0 && !signal.aborted)
        await deleteCompleted(session, due.splice(0, DELETIONS_MAX))
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH')
        warnOnce(`the completed jobs of ${queue} cannot be deleted, because of an ACL`)
      ignore(error, 'delete completed jobs', 'NO_AUTH', INTERRUPTED)
    }
  }
}

/** How far a folder can get from its last scan before a job may exceed a bound. */
interface Slack {
  readonly folder: Stat
  readonly changes: number
  readonly until: number
}

function slackOf(
  session: Coordinator,
  folder: Stat,
  jobs: readonly ScannedCompletion[],
  { count = COMPLETED_MAX, age = Infinity }: KeepCompleted,
): Slack {
  const freeBytes = jobs.reduce((free, { bytes }) => free - bytes, bytesMaxOf(session))
  const changes = Math.min(count - jobs.length, freeBytes / DATA_BYTES_MAX)
  return { folder, changes, until: (jobs[0]?.order ?? session.clock.wall()) + age }
}

function isWithin(
  { folder, changes, until }: Slack,
  { czxid, cversion }: Stat,
  now: number,
): boolean {
  return czxid === folder.czxid && Math.abs(cversion - folder.cversion) <= changes && now <= until
}

function bytesMaxOf(session: Coordinator): number {
  return STATE_SHARE * session.origin.stateLimitBytes()
}

/** @param jobs The oldest first. */
function excessOf(
  session: Coordinator,
  jobs: readonly ScannedCompletion[],
  { count = COMPLETED_MAX, age = Infinity }: KeepCompleted,
): ScannedCompletion[] {
  let freeBytes = bytesMaxOf(session)
  const lastUnfitting = jobs.findLastIndex(({ bytes }) => (freeBytes -= bytes) < 0)
  const firstKept = Math.max(jobs.length - count, lastUnfitting + 1)
  const keptSince = session.clock.wall() - age
  return jobs.filter(({ order }, at) => at < firstKept || order < keptSince)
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
