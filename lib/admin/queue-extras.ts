/** The figures of a queue's completed jobs and stored schedules. */
import type { Coordinator } from '../app/session/coordinator.js'
import { joinPath } from '../core/protocol/path.js'
import { fetchStat } from '../recipes/common/reads.js'
import { COMPLETED } from '../recipes/queue/znodes/outcome-format.js'

/** A queue without such data lacks the fields, and so do its reports and metrics. */
export interface QueueExtras {
  /** The number of completed jobs that are kept. */
  completed?: number
}

/** For a session that may have no local tree. Otherwise `QueueTally` gives the same figures. */
export async function fetchExtras(session: Coordinator, queue: string): Promise<QueueExtras> {
  const completed = await countCompleted(session, queue)
  return completed > 0 ? { completed } : {}
}

export async function countCompleted(session: Coordinator, queue: string): Promise<number> {
  return (await fetchStat(session, joinPath(queue, COMPLETED)))?.numChildren ?? 0
}
