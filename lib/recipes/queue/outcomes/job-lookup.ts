/** Finds a job by its id, in the queue or among the jobs that have ended. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { locate, scanDeadLetters } from '../index/item-scan.js'
import type { ScannedItem } from '../index/item-scan.js'
import { findItem } from '../index/name-lookups.js'
import { fetchDetails } from '../management/item-details.js'
import type { ListedItem } from '../management/item-details.js'
import { fetchCompleted, scanCompleted } from './completed-jobs.js'
import type { CompletedItem, ScannedCompletion } from './completed-jobs.js'

export type ScannedJob = ScannedItem | ScannedCompletion

/** Returns the item with that id, or else its newest dead letter or completed job. */
export async function fetchById(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<ListedItem | CompletedItem | undefined> {
  for (;;) {
    const item = await findItem(session, queue, idMarker)
    const found = await (item ? locate(session, queue, item) : findEnded(session, queue, idMarker))
    if (found === undefined) return undefined
    const details = await fetchScanned(session, queue, found)
    if (details !== undefined) return details
    await session.patient.sync(queue)
  }
}

/** Returns the newest dead letter or completed job with that id. */
export async function findEnded(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<ScannedJob | undefined> {
  const [letters, completed] = await Promise.all([
    scanDeadLetters(session, queue, idMarker),
    scanCompleted(session, queue, idMarker),
  ])
  const [letter, job] = [letters.at(-1), completed.at(-1)]
  return (job?.czxid ?? -1) > (letter?.czxid ?? -1) ? job : letter
}

/** @returns `undefined` if the job is gone. */
export function fetchScanned(
  session: Coordinator,
  queue: string,
  found: ScannedJob,
): Promise<ListedItem | CompletedItem | undefined> {
  return found.state === 'completed'
    ? fetchCompleted(session, found.path)
    : fetchDetails(session, queue, found)
}
