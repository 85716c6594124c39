/**
 * Makes an idle worker of `open` visible to the command, the console and the metrics: its session
 * keeps its consumer registration (index/retry-scheduler.ts) even while no item has failed.
 *
 * No job depends on that, so it must take nothing from the program. It is omitted where it could
 * use the space of items or locks, and a program with a queue for each user gets it only for some.
 */
import { SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { isStateAbove } from '../../common/budgets.js'
import { sleep } from '../../common/wait-for.js'
import { QueueIndex } from '../index/queue-index.js'

/** The most queues in which one session stays registered. The metrics name as many. */
const QUEUES_MAX = 100
/** If the tree uses more than this share of its size limit, a new worker does not register. */
const STATE_SHARE = 0.75
const CONNECTION_CHECK_MS = 1000

/**
 * Call it when the index knows `hasQuota`. Never rejects.
 *
 * @param signal Aborted when the consumer ends.
 */
export async function showPresence(index: QueueIndex, signal: AbortSignal): Promise<void> {
  const { session } = index
  const isOver = (): boolean => signal.aborted || session.endReason !== undefined
  // Without a leader, the write would hold back the session's later reads.
  while (session.state !== 'connected' && !isOver())
    await sleep(session, CONNECTION_CHECK_MS, signal).catch(
      ignoring('wait for a connection', SESSION_ENDED, signal),
    )
  if (isOver() || index.hasQuota || isStateAbove(session, STATE_SHARE)) return
  if (hasRoom(session)) index.retries.stayRegistered()
}

function hasRoom(session: Coordinator): boolean {
  let count = 0
  for (const { retries } of session.context.tableOf(QueueIndex).values())
    if (retries.staysRegistered && ++count === QUEUES_MAX) return false
  return true
}
