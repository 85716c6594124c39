/** Writes the znodes of schedules. The leader deletes their two folders while they are empty. */
import { parentOf } from '../../../core/protocol/path.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { failedOp, rewrite } from '../../common/multis.js'
import { createParent, prepareParents, withParents } from '../../common/parents.js'

/** The error codes which mean that another process has changed a znode since it was read. */
export const RACE_CODES: readonly unknown[] = ['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION']

/** Sends a multi, and creates the folders that it needs. */
export function multiInFolders(
  session: Coordinator,
  ops: readonly Op[],
  signal?: AbortSignal,
): Promise<unknown> {
  const folders = ops.flatMap(({ kind, path }) => (kind === 'create' ? parentOf(path) : []))
  return withParents(
    () => prepareParents(session, () => folders.flatMap((path) => createParent(session, path))),
    () => rewrite(session, ops, signal),
    signal,
    (error) => failedOp(ops, error)?.kind === 'create',
  )
}
