/** Finds a job by its id, in the queue or among the jobs that have ended. */
import { joinPath } from '../../../core/protocol/path.js'
import type { Stat } from '../../common/persistent-watch.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { locate, scanDeadLetters } from '../index/item-scan.js'
import type { ScannedItem } from '../index/item-scan.js'
import { findItem } from '../index/name-lookups.js'
import { fetchDetails } from '../management/item-details.js'
import type { ListedItem } from '../management/item-details.js'
import type { JobIdentity } from '../znodes/outcome-format.js'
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
    const [found, marker] = item
      ? [await locate(session, queue, item)]
      : await findEndedOrMarker(session, queue, idMarker)
    // A marker that stays without its item must not cause an endless loop.
    if (marker === undefined || marker.czxid === seenZxid) {
      if (found === undefined) return undefined
      const details = await fetchScanned(session, queue, found)
      if (details !== undefined) return details
    }
    seenZxid = marker?.czxid
    await session.patient.sync(queue)
  }
}

/**
 * A dead letter can return to the queue between two reads. So unless it finds one, this also
 * returns the id's marker after a retry. That costs a round trip only in a queue with dead letters.
 */
export async function findEndedOrMarker(
  session: Coordinator,
  queue: string,
  idMarker: string,
  isRepeat = false,
): Promise<[ended: ScannedJob | undefined, marker: JobIdentity | undefined]> {
  const paths = [pathIn(queue, TEMPORARY_ITEMS, idMarker), joinPath(queue, DEAD_LETTERS)]
  const fetchStats = (): Promise<(Stat | null)[]> =>
    Promise.all(paths.map((path) => fetchStat(session, path)))
  const [found, first] = await Promise.all([findEnded(session, queue, idMarker), fetchStats()])
  if (found?.state === 'dead') return [found, undefined]
  const [markerBefore, lettersBefore] = first
  const [marker, letters] = !markerBefore && lettersBefore ? await fetchStats() : first
  const haveLettersChanged = letters?.pzxid !== lettersBefore?.pzxid
  // The retried job may have ended already. Only one repeat, because other jobs may keep failing.
  if (!marker && haveLettersChanged && !isRepeat)
    return findEndedOrMarker(session, queue, idMarker, true)
  // The txn of a retry also deletes a letter. Any other marker is that of a later put.
  const isRetried = marker && (letters ? letters.pzxid >= marker.czxid : haveLettersChanged)
  return [found, isRetried ? marker : undefined]
}

/** Returns the newest dead letter or completed job with that id. */
async function findEnded(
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
