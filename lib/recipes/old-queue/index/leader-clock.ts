/** Estimates the leader's time for frequent calls, which must not each spend a write on it. */
import { joinPath } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchLeaderTime } from '../../common/leader-time.js'

/** A session compares its clock with the leader's at most this often. */
const RECHECK_MS = 1000

class ClockComparison {
  /** By the wall clock, so that a step of that clock outdates the comparison. */
  madeAt = -Infinity
  skewMs: Promise<number> | number = 0
}

/** Resolves with how far the leader's clock is ahead of the session's; 0 if it cannot be read. */
export async function estimateSkewMs(session: Coordinator, queue: string): Promise<number> {
  const { clock } = session
  const comparison = session.context.of(ClockComparison)
  if (Math.abs(clock.wall() - comparison.madeAt) >= RECHECK_MS) {
    comparison.madeAt = clock.wall()
    comparison.skewMs = fetchSkewMs(session, queue)
  }
  return comparison.skewMs
}

/** Resolves with how far the leader's clock is ahead, beyond what the round trip can explain. */
async function fetchSkewMs(session: Coordinator, queue: string): Promise<number> {
  const sentAt = session.clock.wall()
  try {
    const time = await fetchLeaderTime(session, joinPath(queue, 'leader-time'), { ephemeral: true })
    return time < sentAt ? time - sentAt : Math.max(time - session.clock.wall(), 0)
  } catch (error) {
    ignore(error, "read the leader's clock", 'NO_AUTH', 'NO_NODE', 'QUOTA_EXCEEDED', INTERRUPTED)
    return 0
  }
}
