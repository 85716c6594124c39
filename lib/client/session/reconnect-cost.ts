/** What the unanswered requests of a session say about leaving a server early. */
import { isWrite } from './in-flight.js'
import type { InFlightRequest } from './in-flight.js'

/** Half of the requests at which a gateway pauses reading. */
const BACKED_UP_REQUESTS = 500
/** A link of 1 Mbit/s needs 2 s for this. */
const BACKED_UP_BYTES = 256 * 1024

/**
 * True if so much is unanswered that the server may be silent only because it is still receiving
 * it, or has paused reading.
 */
export function isBackedUp(sent: readonly InFlightRequest[]): boolean {
  const sentBytes = sent.reduce((sum, { bytes }) => sum + bytes, 0)
  return sent.length > BACKED_UP_REQUESTS || sentBytes > BACKED_UP_BYTES
}

/** True if no request would reject if the connection broke now, by the rules of pipeline.ts. */
export function survivesReconnect(sent: readonly InFlightRequest[]): boolean {
  const lastWrite = sent.findLastIndex(isWrite)
  return sent.every((pending, index) => {
    const { receipt, request } = pending
    if (isWrite(pending)) return receipt !== undefined
    return index > lastWrite || request.isPatient || !('read' in request.body)
  })
}
