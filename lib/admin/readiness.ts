/** Decides whether this process can do its work, for `/readyz` and `/servingz`. */
import { hasGateway } from '../app/view/gateway-count.js'
import type { Jobs } from '../app/session/lifecycle/jobs.js'
import { openSessions } from '../app/session/open-sessions.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import { consoleSessionsOf } from './console/console-session.js'

/** Returns the reason why the process is not ready; `undefined` if it is ready. */
export function notReadyReason(replica: ReplicaHandle): string | undefined {
  const { established, waitingFor, error, ownSessions } = replica.status()
  if (!established) return error?.message ?? waitingFor ?? 'the replica is closed'
  const notServing = notServingReason(replica)
  if (notServing !== undefined) return notServing
  if (ownSessions > consoleSessionsOf(replica) || hasGateway(replica)) return undefined
  return 'this process has no living session: it has expired, or is not open yet'
}

/**
 * Returns the reason why the process should get no traffic; `undefined` if there is none. A missing
 * leader or session is no such reason.
 */
export function notServingReason(replica: ReplicaHandle): string | undefined {
  const { error, settled, waitingFor } = replica.status()
  const view = viewOf(replica)
  if (error !== undefined || view?.isOver === true) return error?.message ?? 'the replica is closed'
  if (view !== undefined && isShuttingDown(view.jobs)) return 'this process is shutting down'
  return settled === false
    ? (waitingFor ?? 'this instance waits until the voters are complete')
    : undefined
}

/**
 * A NestJS application shuts down only its own session, while others may keep using the replica.
 */
function isShuttingDown(all: Jobs): boolean {
  if ((all.shutdown ?? all.drained) !== undefined) return true
  const sessions = openSessions().filter(({ jobs }) => jobs.all === all)
  return sessions.length > 0 && sessions.every(({ jobs }) => jobs.shutdown !== undefined)
}
