/**
 * The leader's two rules for the space of a job queue. The leader decides, because only it knows
 * the writes that are in flight.
 *
 * - A queue has a *share* of the state, so that no backlog takes the space of other data or of
 *   other queues: the more a queue holds, the more of the state it must leave free.
 * - Its log has a *reserve* beyond the state's limit and all quotas, because taking and ending jobs
 *   needs batches and checkpoints before it frees anything.
 *
 * An import creates single znodes, and so may fill the whole state.
 */
import { QUEUE_LOG_ZNODES_MAX } from '../../base/limits.js'
import { parentOf } from '../../protocol/path.js'
import { isCompaction, reservingLogOf, segmentWriteOf } from '../../protocol/queue-writes.js'
import { asksForQuotaReserve } from '../../protocol/quota-reserve.js'
import type { Operation } from '../../protocol/request.js'
import type { Growth } from '../state-size.js'
import type { Overlay } from './overlay.js'

/**
 * A queue that takes the part `x` of the limit leaves this factor times the fourth root of `x`
 * free. So one queue gets two thirds, and a short queue fits into a state that is nine tenths full.
 * With a factor times `x`, a few full queues would leave almost nothing to other data.
 */
const JOB_FACTOR = 0.38
/** Errors and results may take more, so that a full queue still stores some. */
const NOTE_FACTOR = 0.28
/** From here on the state counts as full, and has a reserve for some errors (state-size.ts). */
const FULL_SHARE = 0.95

/**
 * Checks a multi that the overlay has applied, but whose growth it has not counted yet.
 *
 * @returns The size of the state at which the queue's share ends, if the multi exceeds that.
 */
export function exceededShareOf(
  overlay: Overlay,
  operations: readonly Operation[],
  growth: Growth,
): number | undefined {
  if (growth.bytes <= 0) return undefined
  const { bytes, limitBytes } = overlay.proposedSize.after(growth)
  if (bytes <= (1 - JOB_FACTOR) * limitBytes) return undefined
  const write = segmentWriteOf(operations)
  if (write === undefined) return undefined
  const { log, addsJobs } = write
  const isFull = growth.isTemporary === true && bytes > FULL_SHARE * limitBytes
  // The conversion of stored jobs asks for the reserve of a quota, and must work at any size.
  if (!addsJobs && (isFull || asksForQuotaReserve(operations))) return undefined
  const ownBytes =
    (overlay.get(log)?.childBytes ?? 0) + (overlay.get(parentOf(log))?.childBytes ?? 0)
  const factor = addsJobs ? JOB_FACTOR : NOTE_FACTOR
  const share = 1 - factor * Math.sqrt(Math.sqrt(Math.min(Math.max(ownBytes, 0) / limitBytes, 1)))
  return bytes > share * limitBytes ? share * limitBytes : undefined
}

/** True if the multi gets the reserve of a queue's log. A long log must be compacted first. */
export function usesLogReserve(overlay: Overlay, operations: readonly Operation[]): boolean {
  const log = reservingLogOf(operations)
  if (log === undefined) return false
  const znodes = overlay.get(log)?.numChildren ?? 0
  return znodes < QUEUE_LOG_ZNODES_MAX || isCompaction(log, operations)
}
