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
import { COMPLETED } from '../znodes/outcome-format.js'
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
 * Between two reads, a dead letter can return to the queue, or a completed job can be deleted after
 * a new put of its id. So this also returns the id's marker if that may have happened. It costs a
 * round trip only in a queue that has such jobs.
 */
export async function findEndedOrMarker(
  session: Coordinator,
  queue: string,
  idMarker: string,
  isRepeat = false,
): Promise<[ended: ScannedJob | undefined, marker: JobIdentity | undefined]> {
  const [found, before] = await Promise.all([
    findEnded(session, queue, idMarker),
    fetchStats(session, queue, idMarker),
  ])
  if (found?.state === 'dead') return [found, undefined]
  const folders = (found ? (['dead'] as const) : (['dead', 'completed'] as const)).filter(
    (folder) => before[folder],
  )
  const isCurrent = (found !== undefined && before.marker !== null) || folders.length === 0
  const after = isCurrent ? before : await fetchStats(session, queue, idMarker)
  const { marker } = after
  if (marker !== null) {
    // If these folders have not changed since, the marker is that of a put after this call.
    const counts = folders.some((folder) => (after[folder]?.pzxid ?? Infinity) >= marker.czxid)
    return [found, counts ? marker : undefined]
  }
  // The new job may have ended already. Only one repeat, because other jobs may keep ending.
  if (!isRepeat && folders.some((folder) => after[folder]?.pzxid !== before[folder]?.pzxid))
    return findEndedOrMarker(session, queue, idMarker, true)
  return [found, undefined]
}

async function fetchStats(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<Record<'marker' | 'dead' | 'completed', Stat | null>> {
  const [marker, dead, completed] = await Promise.all([
    fetchStat(session, pathIn(queue, TEMPORARY_ITEMS, idMarker)),
    fetchStat(session, joinPath(queue, DEAD_LETTERS)),
    fetchStat(session, joinPath(queue, COMPLETED)),
  ])
  return { marker, dead, completed }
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
