/** Divides operations into multis that a server accepts. */
import { DATA_BYTES_MAX, MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** The data and paths of one request of a client. The rest of 1 MiB is for an ACL and the receipt. */
export const CLIENT_BYTES_MAX: number = DATA_BYTES_MAX - 32 * 1024
/** A client adds up to this many operations for its receipt. */
const RECEIPT_OPERATIONS = 2
/** More than the bytes of an operation without its path and data. */
const OPERATION_BYTES = 64

/** @param start The operations with which each multi begins. */
export function multisOf(session: Coordinator, start: readonly Op[], ops: readonly Op[]): Op[][] {
  const { hasWholeTree, scope } = session
  const countMax = MULTI_OPERATIONS_MAX - (hasWholeTree ? 0 : RECEIPT_OPERATIONS)
  const bytesOf = (op: Op): number => {
    if (hasWholeTree) return 0
    const data = op.kind === 'create' ? (op.data ?? '') : ''
    return OPERATION_BYTES + Buffer.byteLength(scope.prefix + op.path) + Buffer.byteLength(data)
  }
  const startBytes = start.reduce((sum, op) => sum + bytesOf(op), 0)
  const multis: Op[][] = []
  let bytes = Infinity
  for (const op of ops) {
    const own = bytesOf(op)
    if (bytes + own > CLIENT_BYTES_MAX || multis.at(-1)?.length === countMax) {
      multis.push([...start])
      bytes = startBytes
    }
    multis.at(-1)!.push(op)
    bytes += own
  }
  return multis
}
