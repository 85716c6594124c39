/**
 * Counts the open gateways of each replica. A gateway serves its clients without a session of its
 * own process.
 */
import type { ReplicaHandle } from '../session/session.js'
import { viewOf } from './gateway-sessions.js'

class Gateways {
  count = 0
}

/** @returns A function to call once when the gateway closes. */
export function countGateway(replica: ReplicaHandle): () => void {
  const gateways = gatewaysOf(replica)
  gateways.count += 1
  return () => void (gateways.count -= 1)
}

export function hasGateway(replica: ReplicaHandle): boolean {
  return gatewaysOf(replica).count > 0
}

function gatewaysOf(replica: ReplicaHandle): Gateways {
  return viewOf(replica)?.context.of(Gateways) ?? new Gateways()
}
