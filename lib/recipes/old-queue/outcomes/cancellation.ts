/**
 * Cancels a running job. One multi deletes the item, so that no version can retry it, and flags its
 * lock, from which the consumer learns why the item is gone. The key marker stays, and holds the
 * next item of the key back. The consumer deletes it when the job has ended, and after a crash the
 * indexes do (index/markers.ts).
 */
import { op } from '../../../app/api/op.js'
import { abortable } from '../../common/requests.js'
import { deleteEarlierResults } from '../management/earlier-results.js'
import { cancelItem, forgetRemoved, traceRemoval } from '../management/item-changes.js'
import type { Target } from '../producing/call-order.js'
import { logJob } from '../queue-log.js'
import { CANCELLED } from '../znodes/outcome-format.js'
import { LOCKS, itemPath, markerDeletions, pathIn } from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'

/** Like `cancelItem`, but also for a running item. */
export async function cancelEvenIfRunning(target: Target, item: ItemName): Promise<boolean> {
  if (await cancelItem(target, item)) return true
  const { session, queue, signal } = target
  await abortable(deleteEarlierResults(session, queue, item), signal)
  await abortable(traceRemoval(session, queue, [item.name]), signal)
  const ops = [
    op.setData(pathIn(queue, LOCKS, item.name), CANCELLED, 0),
    op.delete(itemPath(queue, item)),
    ...markerDeletions(queue, { idMarker: item.idMarker }),
  ]
  await session.patient.multi(ops, { signal })
  logJob({ session, queue, item }, 'was cancelled while it ran')
  await forgetRemoved(session, queue, [item.name])
  return true
}
