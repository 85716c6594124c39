/**
 * A job that is cancelled or cleared leaves no record. So the completed jobs with its id are
 * deleted first, or `result` and `get` would take one of them for that job.
 */
import { codeOf } from '../../../core/base/kind.js'
import { ignore } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { fetchNamesOf } from '../index/name-lookups.js'
import { COMPLETED } from '../znodes/outcome-format.js'
import { itemPath, pathIn } from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'

/** The number of completed jobs that one txn deletes. */
const BATCH_MAX = 100

/** Returns the names of the completed jobs that have the item's id. */
export async function fetchEarlierResults(
  session: Coordinator,
  queue: string,
  { idMarker }: ItemName,
): Promise<string[]> {
  return idMarker === undefined ? [] : fetchNamesOf(session, queue, COMPLETED, [idMarker])
}

/** Stops when the item is gone, because the item's own result must stay. */
export async function deleteEarlierResults(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<void> {
  const path = itemPath(queue, item)
  for (;;) {
    const names = await fetchEarlierResults(session, queue, item)
    if (names.length === 0) return
    const paths = names.slice(0, BATCH_MAX).map((name) => pathIn(queue, COMPLETED, name))
    try {
      await session.patient.multi([op.check(path), ...paths.map((one) => op.delete(one))])
      if (names.length <= BATCH_MAX) return
    } catch (error) {
      // An ACL that protects completed jobs must not prevent the removal of the item.
      if (codeOf(error) === 'NO_AUTH') return ignore(error, 'delete an earlier result', 'NO_AUTH')
      if (codeOf(error) !== 'NO_NODE') throw error
      await session.patient.sync(queue)
      if ((await fetchStat(session, path)) === null) return
    }
  }
}
