/**
 * Converts a client's write to an operation for the leader, and the leader's outcome to an answer
 * for the client.
 *
 * The gateway leaves all refusals to the leader, so that errors are answered in the order of the
 * session's requests. The leader runs its checks in ZooKeeper's order. Some invalid writes cannot
 * be expressed in the leader's format. They become operations that the leader refuses with the same
 * error.
 */
import {
  ACL_BYTES_MAX,
  ACL_ENTRIES_MAX,
  IDENTITY_UNITS_MAX,
  MULTI_OPERATIONS_MAX,
  PATH_BYTES_MAX,
} from '../core/base/limits.js'
import type { Acl } from '../core/protocol/acl.js'
import { ERRNO } from '../core/protocol/error-code.js'
import type {
  CreateOperation,
  Operation,
  OperationResult,
  Outcome,
  OutcomeResult,
  RequestBody,
} from '../core/protocol/request.js'
import { CONTAINER, TTL_MS_MAX } from '../core/protocol/retention.js'
import { decodeCheckedPath } from '../shell/jute/extensions.js'
import { CREATE_FLAGS } from '../shell/jute/opcodes.js'
import type { CreateRequest, CreateTtlRequest, WriteOperation } from '../shell/jute/operations.js'
import type { WireAcl } from '../shell/jute/records.js'
import type { ReplyBody } from '../shell/jute/replies.js'
import type { RequestOf } from '../shell/jute/requests.js'
import type { OperationResult as WireResult } from '../shell/jute/results.js'
import type { Answer } from './reads.js'

export type WriteRequest = RequestOf<
  | 'create'
  | 'create2'
  | 'createContainer'
  | 'createTTL'
  | 'delete'
  | 'setData'
  | 'setACL'
  | 'multi'
  | 'sync'
  | 'closeSession'
>

/**
 * An operation that the leader refuses with BAD_ARGUMENTS before any other check, because its path
 * contains NUL.
 */
const REFUSED: CreateOperation = {
  kind: 'create',
  path: '\0',
  data: undefined,
  ephemeral: false,
  sequential: false,
}

/** An ACL that the leader refuses with INVALID_ACL, as ZooKeeper does with a missing ACL. */
const NO_ACL: readonly Acl[] = [{ perms: 0, scheme: '', id: '' }]

export function bodyOf(request: WriteRequest): RequestBody {
  switch (request.kind) {
    case 'sync':
    case 'closeSession':
      return { kind: request.kind }
    case 'setACL': {
      const { path, version } = request
      if (!isPathInBounds(path)) return REFUSED
      return { kind: 'setAcl', path, acl: boundedAcl(request.acl), version }
    }
    case 'multi': {
      const { operations } = request
      // A multi this long cannot be sent to the leader. Send one invalid operation instead, to get
      // BAD_ARGUMENTS.
      if (operations.length > MULTI_OPERATIONS_MAX) return { kind: 'multi', operations: [REFUSED] }
      return { kind: 'multi', operations: operations.map(operationOf) }
    }
    default: {
      const operation = operationOf(request)
      // `check` cannot occur here, because the decoder accepts it only in a multi.
      return operation.kind === 'check' ? REFUSED : operation
    }
  }
}

/**
 * Returns the answer for the outcome of a write. The error of an operation in a multi is in the
 * body. An error of the session is in the header.
 */
export function answerOf(request: WriteRequest, outcome: Outcome): Answer {
  if (outcome.kind === 'ok') return { err: 0, body: bodyOfResult(request, outcome.result) }
  const err = ERRNO[outcome.code]
  if (request.kind !== 'multi' || outcome.index === undefined) return { err, body: undefined }
  const failing = outcome.index
  const results = request.operations.map((_, index): WireResult => {
    if (index === failing) return { kind: 'error', err }
    return { kind: 'error', err: index < failing ? 0 : ERRNO.RUNTIME_INCONSISTENCY }
  })
  return { err: 0, body: { kind: 'multi', results } }
}

function operationOf(request: WriteOperation): Operation {
  if (request.kind === 'check') {
    const checked = decodeCheckedPath(request.path)
    if (!isPathInBounds(checked.path)) return REFUSED
    return { kind: 'check', ...checked, version: request.version }
  }
  if (!isPathInBounds(request.path)) return REFUSED
  switch (request.kind) {
    case 'create':
    case 'create2':
    case 'createContainer':
    case 'createTTL':
      return createOf(request)
    case 'delete':
      return { kind: 'delete', path: request.path, version: request.version }
    case 'setData':
      return { kind: 'setData', path: request.path, data: request.data, version: request.version }
  }
}

/**
 * Converts a create request to an operation for the leader. Returns `REFUSED` if the flags do not
 * fit the opcode, or the TTL is out of range. (ZooKeeper validates a create by its opcode, but
 * takes the kind of znode from the flags.)
 */
function createOf(request: CreateRequest | CreateTtlRequest): CreateOperation {
  const { path, data, flags } = request
  const acl = boundedAcl(request.acl)
  const plain = { kind: 'create', path, data, acl, ephemeral: false, sequential: false } as const
  switch (request.kind) {
    case 'create':
    case 'create2':
      // go-zookeeper creates containers with this flag.
      if (flags === CREATE_FLAGS.container) return { ...plain, retention: CONTAINER }
      if (flags < CREATE_FLAGS.persistent || flags > CREATE_FLAGS.ephemeralSequential)
        return REFUSED
      return {
        ...plain,
        ephemeral: flags === CREATE_FLAGS.ephemeral || flags === CREATE_FLAGS.ephemeralSequential,
        sequential: flags >= CREATE_FLAGS.persistentSequential,
      }
    case 'createContainer':
      return flags === CREATE_FLAGS.container ? { ...plain, retention: CONTAINER } : REFUSED
    case 'createTTL': {
      const { ttl } = request
      if (typeof ttl !== 'number' || ttl < 1 || ttl > TTL_MS_MAX) return REFUSED
      if (flags === CREATE_FLAGS.persistentTTL) return { ...plain, retention: ttl }
      if (flags !== CREATE_FLAGS.persistentSequentialTTL) return REFUSED
      return { ...plain, sequential: true, retention: ttl }
    }
  }
}

function bodyOfResult(request: WriteRequest, result: OutcomeResult): ReplyBody | undefined {
  const { kind } = request
  switch (result.kind) {
    case 'create':
      return kind === 'create2' || kind === 'createContainer' || kind === 'createTTL'
        ? { kind, path: result.path, stat: result.stat }
        : { kind: 'create', path: result.path }
    case 'setData':
      return { kind: 'setData', stat: result.stat }
    case 'setAcl':
      return { kind: 'setACL', stat: result.stat }
    case 'multi':
      return {
        kind: 'multi',
        results: result.results.map((one, at) => wireResult(request, one, at)),
      }
    case 'none':
      return kind === 'sync' ? { kind, path: request.path } : undefined
  }
}

function wireResult(request: WriteRequest, result: OperationResult, index: number): WireResult {
  switch (result.kind) {
    case 'create': {
      const asked = request.kind === 'multi' ? request.operations[index]?.kind : undefined
      return asked === 'create'
        ? { kind: 'create', path: result.path }
        : { kind: 'create2', path: result.path, stat: result.stat }
    }
    case 'setData':
      return { kind: 'setData', stat: result.stat }
    case 'error':
      return { kind: 'error', err: result.errno }
    case 'delete':
    case 'check':
      return { kind: result.kind }
  }
}

function boundedAcl(acl: readonly WireAcl[]): readonly Acl[] {
  if (acl.length === 0 || acl.length > ACL_ENTRIES_MAX) return NO_ACL
  let bytes = 0
  for (const { scheme, id } of acl) {
    if (scheme.length > IDENTITY_UNITS_MAX || id.length > IDENTITY_UNITS_MAX) return NO_ACL
    bytes += Buffer.byteLength(scheme) + Buffer.byteLength(id)
  }
  return bytes > ACL_BYTES_MAX ? NO_ACL : acl
}

function isPathInBounds(path: string): boolean {
  return path.length <= PATH_BYTES_MAX && Buffer.byteLength(path) <= PATH_BYTES_MAX
}
