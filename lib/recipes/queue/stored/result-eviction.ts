/**
 * Decides how many completed jobs a queue keeps when space is short. The more of the state its
 * results take, the more of it must be free, as with the share of a queue. So the queues with the
 * most results lose theirs first, and they need no coordination.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { heapBudget, stateBytesOf } from '../../common/budgets.js'
import type { Trim } from '../table/commands.js'
import type { JobTable } from '../table/job-table.js'
import { HEAP_FACTOR } from './table-limit.js'

/** One command removes at most this many jobs, so that no process blocks for long. */
export const TRIM_LIMIT = 5000
/** A call that waits for a result has this long to read it. */
export const COMPLETED_MS_MIN = 1000
/** The share of the state's limit that the completed jobs of one queue may take at most. */
const STATE_SHARE_MAX = 0.25
/**
 * Results that take the part `x` of a limit leave this factor times the fourth root of `x` free. It
 * is twice the leader's factor for jobs, so a backlog gets 15 times the space of a queue's results.
 */
const FACTOR = 0.75
/** A cache fills the heap's budget by design, which must not remove all results. */
const HEAP_SHARE_MIN = 1 / 64
/** Each removal frees space for all queues, so one step keeps at least this part. */
const KEPT_PART_MIN = 0.75

function shareOf(usedBytes: number, limitBytes: number): number {
  return (Math.max(1 - usedBytes / limitBytes, 0) / FACTOR) ** 4
}

/** Returns the bytes that the completed jobs of a queue may take in the present state. */
export function resultBytesMaxOf(session: Coordinator): number {
  const limitBytes = session.origin.stateLimitBytes()
  return limitBytes * Math.min(shareOf(stateBytesOf(session), limitBytes), STATE_SHARE_MAX)
}

/**
 * Returns the next step of an eviction. It may remove nothing.
 *
 * @param isForced True if a write of this queue needs the space.
 */
export function evictionOf(session: Coordinator, table: JobTable, isForced: boolean): Trim {
  const { completed, completedBytes } = table
  const trim = ['trim', 'completed', TRIM_LIMIT, COMPLETED_MS_MIN, null] as const
  if (isForced) return [...trim, Math.floor(KEPT_PART_MIN * completed.size), null]
  const budget = heapBudget.bytesFor(session)
  const heapBytes = budget * Math.max(shareOf(heapBudget.usedBytes, budget), HEAP_SHARE_MIN)
  const count = heapBytes / ((HEAP_FACTOR * table.bytes) / table.jobs.size)
  const stored = (bound: number, present: number): number | null =>
    bound < present ? Math.floor(Math.max(bound, KEPT_PART_MIN * present)) : null
  return [...trim, stored(count, completed.size), stored(resultBytesMaxOf(session), completedBytes)]
}
