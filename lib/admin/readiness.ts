/** Decides whether this process can do its work, for `/readyz`. */
import { hasGateway } from '../app/view/gateway-count.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import { consoleSessionsOf } from './console/console-session.js'

/** Returns the reason why the process is not ready; `undefined` if it is ready. */
export function obstacleOf(replica: ReplicaHandle): string | undefined {
  const { established, waitingFor, error, ownSessions } = replica.status()
  if (!established) return error?.message ?? waitingFor ?? 'the replica is closed'
  if (viewOf(replica)?.jobs.drained !== undefined) return 'this process is shutting down'
  if (ownSessions > consoleSessionsOf(replica) || hasGateway(replica)) return undefined
  return 'this process has no living session: it has expired, or is not open yet'
}
