/** The figures of one queue, for the console, the metrics and the command. */
import type { Coordinator } from '../app/session/coordinator.js'
import { joinPath } from '../core/protocol/path.js'
import { fetchChildren } from '../recipes/common/reads.js'
import type { QueueCounts } from '../recipes/queue/listed-item.js'
import { countsOf, stateOf } from '../recipes/queue/listing.js'
import { TIMERS, parseTimer } from '../recipes/queue/schedules/schedule-format.js'
import type { OpenQueue } from '../recipes/queue/stored/open-queue.js'
import { countWorkers } from '../recipes/queue/stored/worker-format.js'
import { byPlace } from '../recipes/queue/table/job-order.js'
import type { JobTable } from '../recipes/queue/table/job-table.js'
import type { Job } from '../recipes/queue/table/job.js'
import { isGone } from '../recipes/queue/working/owners.js'
import { inSlices } from './slices.js'

const OVERDUE_MS = 10_000
/** A conversion continues after this timeout. */
const CONVERSION_WAIT_MS = 3000
/** A session keeps its copy of a queue at least this long after a scrape, for the next one. */
export const SCRAPE_INTERVAL_MS_MAX = 330_000

/** A queue without such data lacks the fields, and so do its reports and metrics. */
export interface QueueExtras {
  /** The number of running calls of `work`, as far as they are shown. */
  workers?: number
  /** The number of completed jobs that are kept. */
  completed?: number
  /** The number of stored schedules, and of those among them that are overdue. */
  schedules?: number
  overdue?: number
}

/** What the znodes beside a queue's log show. `extrasOf` turns it into figures. */
export interface FoundExtras {
  workers?: number
  /** For each stored schedule, how long ago its next job became due. */
  lateMs?: number[]
}

export interface QueueFigures extends QueueExtras {
  readonly path: string
  readonly counts: QueueCounts
  /**
   * The time since the oldest item became due, among the items that wait, run or await a retry.
   * Missing if there is no such item.
   */
  readonly oldestAgeMs?: number | undefined
}

/** What one pass over the jobs of a queue finds. */
export interface Survey {
  readonly figures: QueueFigures
  readonly isPaused: boolean
  /** The end of a pause with a `duration`, by the leader's wall clock. */
  readonly pausedUntil: number | undefined
  /** The number of delayed jobs that have failed or crashed. */
  readonly retrying: number
  /** The greatest `changeTimeOf` of the jobs. */
  readonly lastChangeAt: number
  /** Of the jobs that a worker could take: the first one, and the longest wait. */
  readonly next: Job | undefined
  readonly availableMs: number
  /** True if a worker holds a job, even one that is cancelled. */
  readonly isBusy: boolean
}

/** Returns when the job was last put, replaced, failed or ended, by the leader's wall clock. */
export function changeTimeOf({ createdAt, changedAt }: Job): number {
  return Math.max(createdAt, changedAt)
}

/**
 * Resolves with the table as of a replica's local state. It needs a leader only to convert the jobs
 * of an earlier release.
 */
export async function localTableOf(queue: OpenQueue): Promise<JobTable> {
  queue.copy.checkAccess()
  await queue.copy.catchUp()
  return queue.table ?? queue.fetch((table) => table, { timeout: CONVERSION_WAIT_MS })
}

/** The counts are those of `counts()`, so they show one moment. */
export async function surveyQueue(queue: OpenQueue, table: JobTable): Promise<Survey> {
  const { path, copy, log } = queue
  const completed = table.completed.size - table.awaited.size
  const counts = await countsOf(queue, table)
  const survey = await surveyTable(path, table, copy.now(), (owner) => isGone(log, owner))
  const { oldestAgeMs } = survey.figures
  return {
    ...survey,
    figures: { path, counts, oldestAgeMs, ...(completed > 0 && { completed }) },
    retrying: Math.min(survey.retrying, counts.delayed),
  }
}

/** @param now On the scale of the table's time. */
export async function surveyTable(
  path: string,
  table: JobTable,
  now: number,
  isOwnerGone: (owner: string) => boolean,
): Promise<Survey> {
  const tally = { waiting: 0, running: 0, delayed: 0, dead: 0, completed: 0 }
  let [oldestAt, availableAt, lastChangeAt, retrying, isBusy] = [Infinity, Infinity, 0, 0, false]
  let next: Job | undefined
  await inSlices(table.jobs.values(), (job) => {
    const state = stateOf(job, now, isOwnerGone)
    isBusy ||= job.run !== undefined && !isOwnerGone(job.run.owner)
    if (state === undefined) return
    tally[state] += 1
    lastChangeAt = Math.max(lastChangeAt, changeTimeOf(job))
    if (state === 'dead' || state === 'completed') return
    // The place of a converted job is only a rank, which is far below any real time.
    const queuedAt = Math.max(job.queuedAt, job.createdAt)
    oldestAt = Math.min(oldestAt, state === 'delayed' ? queuedAt : Math.min(queuedAt, now))
    if (state === 'delayed' && job.failures + job.crashes > 0) retrying += 1
    if (state !== 'waiting' || job.previous !== undefined) return
    availableAt = Math.min(availableAt, Math.max(job.dueAt, Math.min(job.createdAt, now)))
    if (next === undefined || byPlace(job, next) < 0) next = job
  })
  const { completed, ...counts } = tally
  const { pausedUntil } = table
  const isPaused = pausedUntil > now
  const oldestAgeMs = oldestAt <= now ? now - oldestAt : undefined
  return {
    figures: { path, counts, oldestAgeMs, ...(completed > 0 && { completed }) },
    isPaused,
    pausedUntil: isPaused && pausedUntil < Infinity ? pausedUntil - table.shiftMs : undefined,
    retrying,
    lastChangeAt,
    next,
    availableMs: now - availableAt,
    isBusy,
  }
}

/** False if the queue stores nothing and has no worker. */
export function isInUse({ counts, workers, completed, schedules }: QueueFigures): boolean {
  return [...Object.values(counts), workers, completed, schedules].some(Boolean)
}

/**
 * True if a stored schedule has put no job `OVERDUE_MS` after its time. The schedules of a paused
 * queue are meant to put none.
 */
export function isOverdue(lateMs: number, isPaused: boolean): boolean {
  return !isPaused && lateMs > OVERDUE_MS
}

export function extrasOf({ lateMs, ...workers }: FoundExtras, isPaused: boolean): QueueExtras {
  if (lateMs === undefined) return workers
  const overdue = lateMs.filter((ms) => isOverdue(ms, isPaused)).length
  return { ...workers, schedules: lateMs.length, overdue }
}

export function addTimer(extras: FoundExtras, name: string, now: number): void {
  const timer = parseTimer(name)
  if (timer !== undefined) (extras.lateMs ??= []).push(now - timer.nextAt)
}

/** Finds the workers and the schedules. */
export async function fetchExtras(session: Coordinator, queue: string): Promise<FoundExtras> {
  const now = session.clock.wall()
  const [workers, timers] = await Promise.all([
    countWorkers(session, queue),
    fetchChildren(session, joinPath(queue, TIMERS)),
  ])
  const extras = workers > 0 ? { workers } : {}
  for (const name of timers) addTimer(extras, name, now)
  return extras
}
