/** Encodes requests as arrays with a fixed order of fields. */
import {
  IDENTITIES_MAX,
  MULTI_OPERATIONS_MAX,
  SESSION_TIMEOUT_MS_LIMIT,
} from '../../core/base/limits.js'
import { unreachable } from '../../core/base/assert.js'
import type { Identity } from '../../core/protocol/acl.js'
import type {
  Attachment,
  CreateOperation,
  Operation,
  ReconfigureOperation,
  Request,
  RequestBody,
  SessionRequest,
} from '../../core/protocol/request.js'
import { optional, record, union } from './codec.js'
import type { Codec } from './codec.js'
import {
  askedAclOf,
  booleanOf,
  codeOf,
  countOf,
  dataOf,
  encodeAcl,
  fieldsOf,
  int32Of,
  listOf,
  nameOf,
  optionalOf,
  passwordOf,
  pathOf,
  uint32Of,
  unexpected,
  zxidOf,
} from './field.js'
import { SESSION_ORIGIN } from './identity.js'
import type { Packable } from './pack.js'
import { addProperties, createFieldsOf, withProperties } from './properties.js'
import { Slabs, viewOf } from './slab.js'
import type { Part } from './slab.js'

export const SESSION_REQUEST = 1
const CREATE_SESSION = 2

const slabs = new Slabs()
export const copyData: Part = (bytes, begin, end) => slabs.copy(bytes, begin, end, viewOf)

const OPENING = union<Exclude<Request, SessionRequest>>(
  {
    createSession: [
      CREATE_SESSION,
      {
        origin: SESSION_ORIGIN,
        timeoutMs: timeoutOf,
        password: optional<Uint8Array>(passwordOf),
        attach: optional<Attachment>(record<Attachment>({ session: zxidOf, from: zxidOf })),
      },
    ],
  },
  'a request',
)

export const REQUEST: Codec<Request> = {
  encode: (request) =>
    request.kind === 'request' ? encodeSessionRequest(request) : OPENING.encode(request),
  decode: (value) =>
    codeOf(value) === SESSION_REQUEST ? decodeSessionRequest(value) : OPENING.decode(value),
}

/** Writes five fields, and appends `auth` and `attached` if either is set. */
function encodeSessionRequest(request: SessionRequest): Packable {
  const { session, cxid, settled, body, auth, attached } = request
  const fields: Packable[] = [SESSION_REQUEST, session, cxid, settled, encodeBody(body)]
  if (auth !== undefined || attached !== undefined) {
    fields.push(
      auth?.map(({ scheme, id }) => [scheme, id]),
      attached,
    )
  }
  return fields
}

function decodeSessionRequest(value: unknown): SessionRequest {
  const isPlain = Array.isArray(value) && value.length === 5
  const fields = fieldsOf(value, isPlain ? 5 : 7)
  const cxid = countOf(fields[2])
  const settled = checkSettled(countOf(fields[3]), cxid)
  const session = zxidOf(fields[1])
  const request: SessionRequest = {
    kind: 'request',
    session,
    cxid,
    settled,
    body: decodeBody(fields[4]),
  }
  if (isPlain) return request
  const auth = optionalOf(fields[5], (list) => listOf(list, IDENTITIES_MAX, identityOf))
  return { ...request, auth, attached: optionalOf(fields[6], zxidOf) }
}

export function checkSettled(settled: number, cxid: number): number {
  if (settled >= cxid) throw unexpected('a last confirmed cxid below the request’s cxid', settled)
  return settled
}

function identityOf(value: unknown): Identity {
  const fields = fieldsOf(value, 2)
  return { scheme: nameOf(fields[0]), id: nameOf(fields[1]) }
}

/**
 * Rejects a timeout that is out of range. If it got into a txn, every leader would fail on that
 * session.
 */
function timeoutOf(value: unknown): number {
  const timeoutMs = countOf(value)
  if (timeoutMs < 1 || timeoutMs > SESSION_TIMEOUT_MS_LIMIT)
    throw unexpected(`a session timeout of 1 to ${SESSION_TIMEOUT_MS_LIMIT} ms`, value)
  return timeoutMs
}

export const CREATE = 1
export const DELETE = 2
export const SET_DATA = 3
export const CHECK = 4
export const MULTI = 5
const SYNC = 6
const CLOSE_SESSION = 7
const SET_ACL = 8
const RECONFIGURE = 9
// The code 10 is unused.
const ABANDON_SESSION = 11

export function encodeBody(body: RequestBody): Packable {
  switch (body.kind) {
    case 'multi':
      return [MULTI, body.operations.map(encodeOperation)]
    case 'sync':
      return [SYNC]
    case 'closeSession':
      return body.isAbandoned === true ? [ABANDON_SESSION] : [CLOSE_SESSION]
    case 'setAcl':
      return [SET_ACL, body.path, encodeAcl(body.acl), body.version]
    case 'reconfigure':
      return encodeReconfigure(body)
    default:
      return encodeOperation(body)
  }
}

function encodeOperation(operation: Operation): Packable {
  switch (operation.kind) {
    case 'create':
      return addProperties(
        [CREATE, operation.path, operation.data, operation.ephemeral, operation.sequential],
        operation,
      )
    case 'delete':
      return [DELETE, operation.path, operation.version]
    case 'setData':
      return [SET_DATA, operation.path, operation.data, operation.version]
    case 'check': {
      const { path, version, zxid } = operation
      return zxid === undefined ? [CHECK, path, version] : [CHECK, path, version, zxid]
    }
    default:
      return unreachable(operation)
  }
}

export function decodeBody(value: unknown): RequestBody {
  switch (codeOf(value)) {
    case MULTI: {
      const fields = fieldsOf(value, 2)
      return { kind: 'multi', operations: listOf(fields[1], MULTI_OPERATIONS_MAX, decodeOperation) }
    }
    case SYNC:
      fieldsOf(value, 1)
      return { kind: 'sync' }
    case CLOSE_SESSION:
      fieldsOf(value, 1)
      return { kind: 'closeSession' }
    case ABANDON_SESSION:
      fieldsOf(value, 1)
      return { kind: 'closeSession', isAbandoned: true }
    case SET_ACL: {
      const fields = fieldsOf(value, 4)
      const [path, acl] = [pathOf(fields[1]), askedAclOf(fields[2])]
      return { kind: 'setAcl', path, acl, version: int32Of(fields[3]) }
    }
    case RECONFIGURE:
      return decodeReconfigure(value)
    default: {
      const operation = decodeOperation(value)
      // A check is valid only inside a multi (ZOOKEEPER-2623).
      if (operation.kind === 'check')
        throw unexpected('a request other than a check outside a multi', CHECK)
      return operation
    }
  }
}

function encodeReconfigure({ add, remove, version }: ReconfigureOperation): Packable {
  if (add === undefined) return [RECONFIGURE, add, remove, version]
  const { id, address, client, electionPort, isObserver = false } = add
  // The last two fields are omitted if they are unused.
  const more = electionPort === undefined && !isObserver ? [] : [electionPort, isObserver]
  return [RECONFIGURE, [id, address, client, ...more], remove, version]
}

function decodeReconfigure(value: unknown): ReconfigureOperation {
  const fields = fieldsOf(value, 4)
  const version = fields[3] === -1 ? -1 : zxidOf(fields[3])
  const add = optionalOf(fields[1], (present) => {
    const isLong = Array.isArray(present) && present.length > 3
    const server = fieldsOf(present, isLong ? 5 : 3)
    const client = optionalOf(server[2], nameOf)
    const voter = { id: uint32Of(server[0]), address: nameOf(server[1]), client }
    if (!isLong) return voter
    const electionPort = optionalOf(server[3], uint32Of)
    return { ...voter, electionPort, isObserver: booleanOf(server[4]) }
  })
  return { kind: 'reconfigure', add, remove: optionalOf(fields[2], uint32Of), version }
}

export function decodeOperation(value: unknown): Operation {
  const code = codeOf(value)
  switch (code) {
    case CREATE:
      return decodeCreate(value)
    case DELETE: {
      const fields = fieldsOf(value, 3)
      return { kind: 'delete', path: pathOf(fields[1]), version: int32Of(fields[2]) }
    }
    case SET_DATA: {
      const fields = fieldsOf(value, 4)
      return {
        kind: 'setData',
        path: pathOf(fields[1]),
        data: dataOf(fields[2], copyData),
        version: int32Of(fields[3]),
      }
    }
    case CHECK: {
      const hasZxid = Array.isArray(value) && value.length === 4
      const fields = fieldsOf(value, hasZxid ? 4 : 3)
      const check = { kind: 'check', path: pathOf(fields[1]), version: int32Of(fields[2]) } as const
      return hasZxid ? { ...check, zxid: zxidOf(fields[3]) } : check
    }
    default:
      throw unexpected('the type code of an operation', code)
  }
}

function decodeCreate(value: unknown): CreateOperation {
  const fields = createFieldsOf(value, 5)
  const create: CreateOperation = {
    kind: 'create',
    path: pathOf(fields[1]),
    data: dataOf(fields[2], copyData),
    ephemeral: booleanOf(fields[3]),
    sequential: booleanOf(fields[4]),
  }
  return withProperties(create, fields, 5, askedAclOf)
}
