/** The figures of a queue's workers, completed jobs and stored schedules. */
import type { Coordinator } from '../app/session/coordinator.js'
import { joinPath } from '../core/protocol/path.js'
import { fetchChildren, fetchStat } from '../recipes/common/reads.js'
import { TIMERS, parseTimer } from '../recipes/queue/schedules/schedule-format.js'
import { COMPLETED } from '../recipes/old-queue/znodes/outcome-format.js'
import { countWorkers } from '../recipes/queue/stored/worker-format.js'
import { queueOfCompleted } from './queue-paths.js'

/** A schedule is overdue if it has put no job this long after its time. */
const OVERDUE_MS = 10_000
const LISTED_MAX = 1000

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

export function isOverdue(lateMs: number): boolean {
  return lateMs > OVERDUE_MS
}

/** @param lateMs The time since the schedule became due; negative before that. */
export function countSchedule(extras: QueueExtras, lateMs: number): void {
  extras.schedules = (extras.schedules ?? 0) + 1
  extras.overdue = (extras.overdue ?? 0) + Number(isOverdue(lateMs))
}

/** For a session that may have no local tree. Otherwise `QueueTally` gives the same figures. */
export async function fetchExtras(session: Coordinator, queue: string): Promise<QueueExtras> {
  const now = session.clock.wall()
  const [workers, completed, names] = await Promise.all([
    countWorkers(session, queue),
    countCompleted(session, queue),
    fetchChildren(session, joinPath(queue, TIMERS)),
  ])
  const extras = { ...(workers > 0 && { workers }), ...(completed > 0 && { completed }) }
  for (const timer of names.map(parseTimer)) if (timer) countSchedule(extras, now - timer.nextAt)
  return extras
}

export async function countCompleted(session: Coordinator, queue: string): Promise<number> {
  const folder = joinPath(queue, COMPLETED)
  const size = (await fetchStat(session, folder))?.numChildren ?? 0
  if (size === 0 || size > LISTED_MAX) return size
  // The folder may be the program's own, such as a second queue.
  const names = await fetchChildren(session, folder)
  return names.filter((name) => queueOfCompleted(joinPath(folder, name)) !== undefined).length
}
