/** Executes the wills of a session that ends other than by `close` (core/protocol/will.ts). */
import { MULTI_OPERATIONS_MAX } from '../../base/limits.js'
import { parentOf } from '../../protocol/path.js'
import type { SessionId } from '../../protocol/request.js'
import { IMPLICIT_PARENT, KEPT } from '../../protocol/retention.js'
import type { Retention } from '../../protocol/retention.js'
import { WILL_BYTES_MAX, pathOfWill } from '../../protocol/will.js'
import type { Zxid } from '../../protocol/zxid.js'
import { applyOperation } from '../apply.js'
import { growthBy } from '../state-size.js'
import type { OperationTxn, Txn } from '../txn.js'
import type { Overlay } from './overlay.js'
import { prepareCloseSession } from './prepare.js'
import { prepareOperation } from './prepare-operation.js'

/** The characters of the paths in one txn. */
const PATHS_LENGTH_MAX = 64 * 1024
const PERSISTENT = {
  kind: 'create',
  data: new Uint8Array(0),
  ephemeral: false,
  sequential: false,
} as const

/** Makes the next txn by which a session expires. The last one closes it. */
export function prepareEnd(overlay: Overlay, session: SessionId, zxid: Zxid, wall: number): Txn {
  return (
    prepareWills(overlay, session, zxid, wall) ?? prepareCloseSession(overlay, session, zxid, wall)
  )
}

/**
 * Makes a txn that creates znodes for the session's wills; `undefined` if none is left. A will has
 * the rights of a session without credentials. It may exceed the limit on the state, because the
 * end of the session frees about as much.
 */
export function prepareWills(
  overlay: Overlay,
  session: SessionId,
  zxid: Zxid,
  wall: number,
): Txn | undefined {
  const operations: OperationTxn[] = []
  let length = 0
  const create = (path: string, retention: Retention): void => {
    const request = { ...PERSISTENT, path, retention }
    const operation = prepareOperation(overlay, session, request, undefined)
    if (typeof operation === 'string') return
    if (operations.length === 0) overlay.begin(zxid)
    overlay.proposedSize.add(zxid, growthBy(overlay, operation))
    applyOperation(overlay, zxid, wall, operation)
    operations.push(operation)
    length += path.length
  }
  for (const ephemeral of overlay.ephemeralsOf(session)) {
    const znode = overlay.get(ephemeral)!
    const data = znode.dataLength <= WILL_BYTES_MAX ? znode.data : undefined
    const path = data && pathOfWill(ephemeral, data, session)
    if (path === undefined) continue
    create(parentOf(path), IMPLICIT_PARENT)
    create(path, KEPT)
    if (length >= PATHS_LENGTH_MAX || operations.length >= MULTI_OPERATIONS_MAX - 1) break
  }
  if (operations.length === 0) return undefined
  overlay.end()
  const body = { kind: 'multi', operations } as const
  return { time: wall, origin: undefined, digest: overlay.digest, body }
}
