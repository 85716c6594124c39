/**
 * Turns the arguments of a call into the body of a request. It checks and copies them, so that
 * later changes by the application have no effect.
 */
import {
  ACL_BYTES_MAX,
  ACL_ENTRIES_MAX,
  IDENTITY_UNITS_MAX,
  MULTI_OPERATIONS_MAX,
  REQUEST_BYTES_MAX,
  UNCHECKED_BYTES_MAX,
} from '../../core/base/limits.js'
import { PERMS } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import type {
  CreateOperation,
  DeleteOperation,
  MultiOperation,
  Operation,
  SetAclOperation,
  SetDataOperation,
  SyncOperation,
} from '../../core/protocol/request.js'
import { CONTAINER, TTL_MS_MAX } from '../../core/protocol/retention.js'
import type { Retention } from '../../core/protocol/retention.js'
import { bytesOfAcl, isOpen } from '../../core/tree/access.js'
import { payloadBytes } from '../../core/tree/size.js'
import { Slabs } from '../../shell/wire/slab.js'
import {
  argumentError,
  badArguments,
  checkBoolean,
  checkDefined,
  checkOptions,
  checkPath,
  checkSignal,
  checkVersion,
  copyData,
  describe,
  farTooLarge,
} from './arguments.js'
import type { RequestOptions } from './arguments.js'
import type { OptionSet } from '../../core/base/option-set.js'
import { CREATE_OP_OPTIONS } from './op.js'
import type { CreateOpOptions, Op, ZxidCheckOp } from './op.js'

/** Checks a path and adds the namespace prefix (namespace.ts). */
export interface PathResolver {
  toTreePath(path: unknown, sequential?: boolean): string
}

/**
 * The options of `createPath`. They apply to the znode itself; missing ancestors get only the
 * `acl`.
 */
export interface CreatePathOptions extends RequestOptions, CreateOpOptions {}

/** The options of `create`: the create mode, the ACL, the form of the result, and a signal. */
export interface CreateOptions extends CreatePathOptions {
  /**
   * Resolves with `{ path, stat }` instead of only the path.
   *
   * @default false
   */
  readonly stat?: boolean | undefined
}

const CREATE_PATH_OPTIONS: OptionSet<CreatePathOptions> = { ...CREATE_OP_OPTIONS, signal: true }
const CREATE_OPTIONS: OptionSet<CreateOptions> = { ...CREATE_PATH_OPTIONS, stat: true }

export function checkCreatePathOptions(options: CreatePathOptions | undefined): void {
  checkOptions(options, CREATE_PATH_OPTIONS)
  checkSignal(options?.signal)
}

const slabs = new Slabs()

export function checkCreateOptions(options: CreateOptions | undefined): void {
  checkOptions(options, CREATE_OPTIONS)
  checkSignal(options?.signal)
  checkBoolean('stat', options?.stat)
}

export function createBody(
  paths: PathResolver,
  path: string,
  data: unknown,
  options: CreateOpOptions | undefined,
): CreateOperation {
  checkBoolean('ephemeral', options?.ephemeral)
  checkBoolean('sequential', options?.sequential)
  const ephemeral = options?.ephemeral === true
  const sequential = options?.sequential === true
  const body = {
    kind: 'create',
    path: paths.toTreePath(path, sequential),
    data: data === undefined ? undefined : copyData(data, slabs),
    ephemeral,
    sequential,
  } as const
  const acl = options?.acl === undefined ? undefined : copyAcl(options.acl)
  const retention = retentionOf(options)
  // The default ACL is omitted, to save bytes.
  const special = acl === undefined || isOpen(acl) ? undefined : acl
  if (special === undefined && retention === undefined) return body
  return Object.assign(body, { acl: special, retention })
}

/** Rejects the combinations of options that ZooKeeper does not allow. */
function retentionOf(options: CreateOpOptions | undefined): Retention | undefined {
  if (options === undefined) return undefined
  const { container, ttl, ephemeral, sequential } = options
  checkBoolean('container', container)
  checkDefined(options, 'ttl')
  if (ttl !== undefined) {
    if (!Number.isInteger(ttl) || ttl < 1 || ttl > TTL_MS_MAX) {
      throw badArguments(
        `option 'ttl' must be a whole number of ms from 1 to ${TTL_MS_MAX}, not ${describe(ttl)}`,
      )
    }
    if (ephemeral === true) throw badArguments("options 'ttl' and 'ephemeral' exclude each other")
    if (container === true) throw badArguments("options 'ttl' and 'container' exclude each other")
    return ttl
  }
  if (container !== true) return undefined
  if (ephemeral === true || sequential === true) {
    throw badArguments("option 'container' excludes 'ephemeral' and 'sequential'")
  }
  return CONTAINER
}

export function deleteBody(paths: PathResolver, path: string, version: number): DeleteOperation {
  const treePath = paths.toTreePath(path)
  checkVersion(version)
  return { kind: 'delete', path: treePath, version }
}

/** Validates the path but does not send it. As in ZooKeeper, a sync applies to the whole tree. */
export function syncBody(path: string): SyncOperation {
  checkPath(path)
  return { kind: 'sync' }
}

/** `data` has no default, so that a forgotten argument cannot delete the data of a znode. */
export function setDataBody(
  paths: PathResolver,
  path: string,
  data: unknown,
  version: number,
): SetDataOperation {
  const treePath = paths.toTreePath(path)
  checkVersion(version)
  return { kind: 'setData', path: treePath, data: copyData(data, slabs), version }
}

export function setAclBody(
  paths: PathResolver,
  path: string,
  acl: unknown,
  version: number,
): SetAclOperation {
  const treePath = paths.toTreePath(path)
  checkVersion(version)
  return { kind: 'setAcl', path: treePath, acl: copyAcl(acl), version }
}

/** Checks only the types and bounds. The leader checks schemes and ids. */
function copyAcl(acl: unknown): readonly Acl[] {
  if (!Array.isArray(acl)) throw badArguments(`an ACL must be an array, not ${describe(acl)}`)
  if (acl.length > ACL_ENTRIES_MAX) {
    throw badArguments(`an ACL has ${acl.length} entries; the limit is ${ACL_ENTRIES_MAX}`)
  }
  const copy = Array.from(acl, aclEntry)
  const bytes = bytesOfAcl(copy)
  if (bytes <= ACL_BYTES_MAX) return copy
  throw badArguments(`an ACL has ${bytes} bytes; the limit is ${ACL_BYTES_MAX}`)
}

function aclEntry(entry: unknown): Acl {
  if (typeof entry !== 'object' || entry === null) {
    throw badArguments(`an entry of an ACL must be an object, not ${describe(entry)}`)
  }
  const { perms, scheme, id }: { readonly [Name in keyof Acl]?: unknown } = entry
  if (typeof perms !== 'number' || !Number.isInteger(perms) || perms < 0 || perms > PERMS.ALL) {
    throw badArguments(
      `'perms' of an ACL entry must be a combination of PERMS flags (0 to ${PERMS.ALL}), not ${describe(perms)}`,
    )
  }
  if (typeof scheme !== 'string' || typeof id !== 'string') {
    throw badArguments(`an entry of an ACL needs a scheme and an id, both strings`)
  }
  const length = Math.max(scheme.length, id.length)
  if (length > IDENTITY_UNITS_MAX)
    throw badArguments(
      `the scheme or id of an ACL entry has ${length} characters; the limit is ${IDENTITY_UNITS_MAX}`,
    )
  return { perms, scheme, id }
}

export function multiBody(paths: PathResolver, ops: readonly Op[]): MultiOperation {
  if (!Array.isArray(ops))
    throw badArguments(`multi needs an array of operations, not ${describe(ops)}`)
  checkCount(ops.length)
  let bytes = 0
  const operations = Array.from(ops, (op: Op | undefined) => {
    if (bytes > UNCHECKED_BYTES_MAX) throw farTooLarge('a multi', bytes, REQUEST_BYTES_MAX)
    const copy = operation(paths, op)
    bytes += payloadBytes(copy)
    return copy
  })
  const body: MultiOperation = { kind: 'multi', operations }
  if (bytes > REQUEST_BYTES_MAX) {
    const message = `a multi has ${bytes} bytes; the limit is ${REQUEST_BYTES_MAX}`
    throw argumentError('DATA_TOO_LARGE', message)
  }
  return body
}

export function checkCount(operations: number): void {
  if (operations <= MULTI_OPERATIONS_MAX) return
  throw badArguments(`a multi has ${operations} operations; the limit is ${MULTI_OPERATIONS_MAX}`)
}

function operation(paths: PathResolver, op: Op | undefined): Operation {
  switch (op?.kind) {
    case 'create':
      checkOptions(op.options, CREATE_OP_OPTIONS)
      return createBody(paths, op.path, op.data, op.options)
    case 'delete':
      return deleteBody(paths, op.path, op.version)
    case 'setData':
      return setDataBody(paths, op.path, op.data, op.version)
    case 'check': {
      const path = paths.toTreePath(op.path)
      checkVersion(op.version)
      const check = { kind: 'check', path, version: op.version } as const
      const { zxid } = op as Partial<ZxidCheckOp>
      return Number.isSafeInteger(zxid) && zxid! >= 0 ? { ...check, zxid } : check
    }
    default:
      throw badArguments(
        `each operation of a multi must be built with op.create(), op.delete(), op.setData() or op.check(), not ${describe(op)}`,
      )
  }
}
