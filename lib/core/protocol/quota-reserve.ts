/**
 * The *reserve of a quota* lets a queue's workers take permits although a hard quota is full.
 * A multi asks for it by deleting a znode of this name, which it has created just before. At Apache
 * ZooKeeper, these are two ordinary operations. core/tree/quotas.ts counts the reserve.
 * A queue's log asks in the same way, but has a larger reserve (queue-writes.ts).
 */
import { nameOf } from './path.js'
import type { Operation } from './request.js'

export const QUOTA_RESERVE_NAME = 'vivarium-quota-reserve'

export function asksForQuotaReserve(operations: readonly Operation[]): boolean {
  return operations.some((one) => one.kind === 'delete' && nameOf(one.path) === QUOTA_RESERVE_NAME)
}
