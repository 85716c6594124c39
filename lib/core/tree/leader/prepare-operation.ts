/**
 * Checks one operation, alone or from a multi, in ZooKeeper's order: the first failing check
 * decides the error. Reads the overlay and changes nothing. The caller has checked that the session
 * exists.
 *
 * @see org.apache.zookeeper.server.PrepRequestProcessor
 */
import { unreachable } from '../../base/assert.js'
import { EPHEMERAL_BYTES_MAX } from '../../base/limits.js'
import { OPEN_ACL, PERMS, QUOTA_EXEMPT } from '../../protocol/acl.js'
import type { Identity } from '../../protocol/acl.js'
import type { TxnErrorCode } from '../../protocol/error-code.js'
import { parentOf, validatePath } from '../../protocol/path.js'
import type {
  CheckOperation,
  CreateOperation,
  DeleteOperation,
  Operation,
  SessionId,
  SetAclOperation,
  SetDataOperation,
} from '../../protocol/request.js'
import { KEPT, isRetention } from '../../protocol/retention.js'
import { CONFIG_PATH, CONFIG_VERSION } from '../../protocol/voter-list.js'
import { expandAcl, mayDo } from '../access.js'
import { nextVersion } from '../apply.js'
import type { Overlay } from './overlay.js'
import { isQuotaData, isSetBySession } from '../quotas.js'
import { isSystemPath } from '../system-nodes.js'
import type { CreateTxn, OperationTxn, SetAclTxn } from '../txn.js'

const ANY_VERSION = -1
const SEQUENCE_DIGITS_MIN = 10

const CHECKED: OperationTxn = Object.freeze({ kind: 'check' })

/** The requester's identities besides `world:anyone`. */
type Auth = readonly Identity[] | undefined

/**
 * @param usesReserve True if the caller charges the operation to the reserves of the quotas.
 *   Only the other quotas are then checked here.
 * @returns The txn of the operation, or the code of its error.
 */
export function prepareOperation(
  overlay: Overlay,
  session: SessionId,
  operation: Operation,
  auth: Auth,
  usesReserve: boolean = false,
): OperationTxn | TxnErrorCode {
  switch (operation.kind) {
    case 'create':
      return prepareCreate(overlay, session, operation, auth, usesReserve)
    case 'delete':
      return prepareDelete(overlay, operation, auth)
    case 'setData':
      return prepareSetData(overlay, operation, auth, usesReserve)
    case 'check':
      return prepareCheck(overlay, operation, auth)
    default:
      return unreachable(operation)
  }
}

function prepareCreate(
  overlay: Overlay,
  session: SessionId,
  operation: CreateOperation,
  auth: Auth,
  usesReserve: boolean,
): OperationTxn | TxnErrorCode {
  const { data, ephemeral, retention = KEPT } = operation
  if (!isRetention(retention) || (ephemeral && retention !== KEPT)) return 'BAD_ARGUMENTS'
  if (!hasPathShape(operation.path)) return 'BAD_ARGUMENTS'
  const acl = operation.acl === undefined ? OPEN_ACL : expandAcl(operation.acl, auth)
  if (acl === undefined) return 'INVALID_ACL'
  const parent = overlay.get(parentOf(operation.path))
  if (parent === undefined) return 'NO_NODE'
  if (!mayDo(parent.acl, PERMS.CREATE, auth)) return 'NO_AUTH'
  const path = operation.sequential ? operation.path + sequence(parent.created) : operation.path
  // The path is validated after the parent lookup, so that an invalid path with a missing parent
  // gives NO_NODE.
  if (validatePath(path) !== undefined) return 'BAD_ARGUMENTS'
  if (overlay.get(path) !== undefined) return 'NODE_EXISTS'
  if (parent.owner !== 0) return 'NO_CHILDREN_FOR_EPHEMERALS'
  if (!isQuotaData(path, data)) return 'BAD_ARGUMENTS'
  if (!usesReserve && isOverQuota(overlay, path, 1, data?.length ?? 0, auth))
    return 'QUOTA_EXCEEDED'
  const owner = ephemeral ? session : 0
  if (owner !== 0 && overlay.ephemeralBytesOf(owner) + path.length > EPHEMERAL_BYTES_MAX)
    return 'QUOTA_EXCEEDED'
  const txn: CreateTxn = { kind: 'create', path, data, owner, parentCreated: parent.created + 1 }
  if (acl === OPEN_ACL && retention === KEPT) return txn
  return Object.assign(txn, {
    acl: acl === OPEN_ACL ? undefined : acl,
    retention: retention === KEPT ? undefined : retention,
  })
}

function prepareDelete(
  overlay: Overlay,
  operation: DeleteOperation,
  auth: Auth,
): OperationTxn | TxnErrorCode {
  const { path } = operation
  if (!hasPathShape(path) || isSystemPath(path)) return 'BAD_ARGUMENTS'
  const parent = overlay.get(parentOf(path))
  if (parent === undefined) return 'NO_NODE'
  if (!mayDo(parent.acl, PERMS.DELETE, auth)) return 'NO_AUTH'
  const znode = overlay.get(path)
  if (znode === undefined) return 'NO_NODE'
  if (!isVersion(operation.version, znode.version)) return 'BAD_VERSION'
  if (znode.numChildren > 0) return 'NOT_EMPTY'
  return { kind: 'delete', path }
}

function prepareSetData(
  overlay: Overlay,
  operation: SetDataOperation,
  auth: Auth,
  usesReserve: boolean,
): OperationTxn | TxnErrorCode {
  const { path, data } = operation
  if (validatePath(path) !== undefined) return 'BAD_ARGUMENTS'
  const znode = overlay.get(path)
  if (znode === undefined) return 'NO_NODE'
  if (!mayDo(znode.acl, PERMS.WRITE, auth)) return 'NO_AUTH'
  // After a change of the voters, the members read each other's addresses from this znode.
  if (znode.version === CONFIG_VERSION && path === CONFIG_PATH) return 'BAD_ARGUMENTS'
  if (!isQuotaData(path, data)) return 'BAD_ARGUMENTS'
  const bytes = (data?.length ?? 0) - znode.dataLength
  // The quota is checked before the version, as in ZooKeeper.
  if (!usesReserve && isOverQuota(overlay, path, 0, bytes, auth)) return 'QUOTA_EXCEEDED'
  if (!isVersion(operation.version, znode.version)) return 'BAD_VERSION'
  return { kind: 'setData', path, data, version: nextVersion(znode.version) }
}

/** The txn of a setACL, or the code of its error. A setACL cannot be part of a multi. */
export function prepareSetAcl(
  overlay: Overlay,
  operation: SetAclOperation,
  auth: Auth,
): SetAclTxn | TxnErrorCode {
  const { path } = operation
  if (validatePath(path) !== undefined) return 'BAD_ARGUMENTS'
  const acl = expandAcl(operation.acl, auth)
  if (acl === undefined) return 'INVALID_ACL'
  const znode = overlay.get(path)
  if (znode === undefined) return 'NO_NODE'
  if (!mayDo(znode.acl, PERMS.ADMIN, auth)) return 'NO_AUTH'
  if (!isVersion(operation.version, znode.aversion)) return 'BAD_VERSION'
  return { kind: 'setAcl', path, acl, aversion: nextVersion(znode.aversion) }
}

function prepareCheck(
  overlay: Overlay,
  operation: CheckOperation,
  auth: Auth,
): OperationTxn | TxnErrorCode {
  const { path } = operation
  if (validatePath(path) !== undefined) return 'BAD_ARGUMENTS'
  const znode = overlay.get(path)
  if (znode === undefined) return 'NO_NODE'
  if (!mayDo(znode.acl, PERMS.READ, auth)) return 'NO_AUTH'
  const { version, zxid } = operation
  if (version === -1) return zxid === undefined || zxid === znode.czxid ? CHECKED : 'NO_NODE'
  const isSame = version === znode.version && (zxid === undefined || zxid === znode.mzxid)
  return isSame ? CHECKED : 'BAD_VERSION'
}

/** True if a hard quota forbids this increase at `path`. */
function isOverQuota(
  overlay: Overlay,
  path: string,
  count: number,
  bytes: number,
  auth: Auth,
): boolean {
  const exceeded = overlay.quotas.exceeded(path, count, bytes)
  const isExempt = auth?.some(({ scheme }) => scheme === QUOTA_EXEMPT.scheme) === true
  return isExempt ? exceeded.some((root) => isSetBySession(overlay, root)) : exceeded.length > 0
}

/** ZooKeeper's quick check of a path, made before it looks for the parent. */
function hasPathShape(path: string): boolean {
  return path.includes('/') && !path.includes('\0')
}

function isVersion(wanted: number, found: number): boolean {
  return wanted === ANY_VERSION || wanted === found
}

/**
 * The sequence number of a new child: the number of children that were ever created under the
 * parent. So the parent never uses a number twice. The number grows beyond ten digits instead of
 * wrapping around.
 */
function sequence(created: number): string {
  return String(created).padStart(SEQUENCE_DIGITS_MIN, '0')
}
