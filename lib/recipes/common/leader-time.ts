/**
 * Reads the leader's wall clock, which decides when things are due, so that the clocks of the
 * machines need not agree.
 */
import { assert } from '../../core/base/assert.js'
import { op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/**
 * Resolves with the leader's time in ms since 1970. ZooKeeper's protocol has no request for that,
 * but the leader stamps each new znode with its time. So this function creates a znode and deletes
 * it in the same multi, which leaves nothing behind.
 *
 * @param path An unused path whose parent exists. The session must be allowed to create and delete
 *   it.
 * @param options With `ephemeral`, the multi also works when the state has reached its size limit
 *   (reserve.ts).
 */
export async function fetchLeaderTime(
  session: Coordinator,
  path: string,
  options?: { readonly ephemeral: boolean },
): Promise<number> {
  const [created] = await session.patient.multi([op.create(path, '', options), op.delete(path)])
  assert(created?.kind === 'create', 'a successful multi must have the result of its create')
  return created.stat.ctime
}
