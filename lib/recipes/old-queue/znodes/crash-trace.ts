/**
 * The *crash trace* is written whenever an item loses its delivery records without having
 * succeeded. That item may have caused a crash, which must then not make a dead letter of another
 * (../consuming/crashes.ts). All queues share the znode, because an empty queue can vanish.
 */
import { parentOf } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { withReserve } from '../../common/reserve.js'

export const CRASH_TRACE = '/zookeeper/crashes'

/**
 * Call it before the write that removes the item or its records. It sends its requests at once, so
 * that write need not wait for it.
 *
 * @param records The item's delivery records. If there are none, nothing is written.
 */
export function traceCrashes({ whole }: Coordinator, records: readonly string[]): void {
  if (records.length === 0) return
  const refusals = ['NODE_EXISTS', 'NO_NODE', 'NO_AUTH', 'QUOTA_EXCEEDED'] as const
  const onError = ignoring('write the trace of a crash', ...refusals, INTERRUPTED)
  whole.setData(CRASH_TRACE, '').catch(onError)
  withReserve(parentOf(CRASH_TRACE), (reserving) =>
    whole.multi([op.create(CRASH_TRACE, ''), ...reserving]),
  ).catch(onError)
}
