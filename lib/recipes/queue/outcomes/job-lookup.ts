/** Finds a job by its id, in the queue or among the jobs that have ended. */
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { locate, scanDeadLetters } from '../index/item-scan.js'
import type { ScannedItem } from '../index/item-scan.js'
import { findItem } from '../index/name-lookups.js'
import { fetchDetails } from '../management/item-details.js'
import type { ListedItem } from '../management/item-details.js'
import { DEAD_LETTERS, TEMPORARY_ITEMS, pathIn } from '../znodes/queue-format.js'
import { fetchCompleted, scanCompleted } from './completed-jobs.js'
import type { CompletedItem, ScannedCompletion } from './completed-jobs.js'

export type ScannedJob = ScannedItem | ScannedCompletion

/** Returns the item with that id, or else its newest dead letter or completed job. */
export async function fetchById(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<ListedItem | CompletedItem | undefined> {
  for (let seenZxid; ;) {
    const item = await findItem(session, queue, idMarker)
    const [found, markerZxid] = item
      ? [await locate(session, queue, item)]
      : await findEndedOrMarker(session, queue, idMarker)
    // A marker that stays without its item must not cause an endless loop.
    if (found === undefined && (markerZxid ?? seenZxid) === seenZxid) return undefined
    seenZxid = markerZxid
    const details = found && (await fetchScanned(session, queue, found))
    if (details !== undefined) return details
    await session.patient.sync(queue)
  }
}

/**
 * A dead letter can return to the queue between two reads. So this also returns the czxid of the
 * id's marker, which costs a round trip only if there are dead letters.
 */
async function findEndedOrMarker(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<[ScannedJob | undefined, number | undefined]> {
  const path = pathIn(queue, TEMPORARY_ITEMS, idMarker)
  const [found, letters, marker] = await Promise.all([
    findEnded(session, queue, idMarker),
    fetchStat(session, joinPath(queue, DEAD_LETTERS)),
    fetchStat(session, path),
  ])
  const mayBeOutdated = !found && !marker && (letters?.numChildren ?? 0) > 0
  return [found, (mayBeOutdated ? await fetchStat(session, path) : marker)?.czxid]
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
