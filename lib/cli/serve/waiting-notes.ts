/** Logs what the replica of a server waits for, at its start and in each later outage. */
import type { ReplicaHandle } from '../../app/session/session.js'
import type { Output } from '../output.js'

/** An ordinary election ends within this time, and gets no note. */
const NOTE_AFTER_MS = 3000

/**
 * Notes each reason that two checks in a row have found, and the first one of a start at once.
 *
 * @returns A function that ends the notes.
 */
export function noteWhileWaiting(
  replica: ReplicaHandle,
  hasServed: () => boolean,
  output: Output,
): () => void {
  let seen: string | undefined
  let noted: string | undefined
  const timer = setInterval(() => {
    const { waitingFor = hasServed() ? undefined : 'the others' } = replica.status()
    const isSteady = waitingFor === seen || (noted === undefined && !hasServed())
    seen = waitingFor
    if (!isSteady || waitingFor === noted) return
    noted = waitingFor
    if (waitingFor !== undefined) output.note(`waits for ${waitingFor}`)
  }, NOTE_AFTER_MS)
  return () => clearInterval(timer)
}
