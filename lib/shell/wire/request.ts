/**
 * Encodes requests as arrays with a fixed order of fields. Frequent kinds are written and read
 * field by field, for speed. The others are defined by a table (codec.ts).
 */
import {
  IDENTITIES_MAX,
  MULTI_OPERATIONS_MAX,
  SESSION_TIMEOUT_MS_LIMIT,
} from '../../core/base/limits.js'
import type { Identity } from '../../core/protocol/acl.js'
import type {
  Attachment,
  CreateOperation,
  Operation,
  Request,
  RequestBody,
  SessionRequest,
} from '../../core/protocol/request.js'
import type { ListedServer } from '../../core/protocol/voter-list.js'
import { list, optional, record, union } from './codec.js'
import type { Codec } from './codec.js'
import {
  askedAclOf,
  booleanOf,
  checkCount,
  codeOf,
  countOf,
  encodeAcl,
  fieldsOf,
  int32Of,
  nameOf,
  optionalOf,
  passwordOf,
  pathOf,
  uint32Of,
  unexpected,
  zxidOf,
} from './field.js'
import { SESSION_ORIGIN } from './identity.js'
import { countFields, readProperties, writeProperties } from './properties.js'
import type { Reader } from './reader.js'
import { Slabs, viewOf } from './slab.js'
import type { Part } from './slab.js'
import type { Writer } from './writer.js'

// The codes of requests.
const SESSION_REQUEST = 1
const CREATE_SESSION = 2

// The codes of the bodies of a session's requests.
const CREATE = 1
const DELETE = 2
const SET_DATA = 3
const CHECK = 4
const MULTI = 5
const SYNC = 6
const CLOSE_SESSION = 7
const SET_ACL = 8
const RECONFIGURE = 9
// The code 10 is unused.
const ABANDON_SESSION = 11

const slabs = new Slabs()
const copyData: Part = (bytes, begin, end) => slabs.copy(bytes, begin, end, viewOf)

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
  'a request with that many fields',
)

const AUTH = optional(list(record<Identity>({ scheme: nameOf, id: nameOf }), IDENTITIES_MAX))

/** The server that a `reconfigure` adds. Its last two fields are omitted if they are unused. */
const SERVER: Codec<ListedServer> = {
  encode({ id, address, client, electionPort, isObserver = false }) {
    const more = electionPort === undefined && !isObserver ? [] : [electionPort, isObserver]
    return [id, address, client, ...more]
  },
  decode(value) {
    const isLong = Array.isArray(value) && value.length > 3
    const fields = fieldsOf(value, isLong ? 5 : 3)
    const client = optionalOf(fields[2], nameOf)
    const voter = { id: uint32Of(fields[0]), address: nameOf(fields[1]), client }
    if (!isLong) return voter
    const electionPort = optionalOf(fields[3], uint32Of)
    return { ...voter, electionPort, isObserver: booleanOf(fields[4]) }
  },
}

const RARE_BODY = union<Extract<RequestBody, { readonly kind: 'setAcl' | 'reconfigure' }>>(
  {
    setAcl: [
      SET_ACL,
      { path: pathOf, acl: { encode: encodeAcl, decode: askedAclOf }, version: int32Of },
    ],
    reconfigure: [
      RECONFIGURE,
      {
        add: optional(SERVER),
        remove: optional<number>(uint32Of),
        version: (value: unknown) => (value === -1 ? -1 : zxidOf(value)),
      },
    ],
  },
  'a request body with that many fields',
)

export function writeRequests(writer: Writer, requests: readonly Request[]): void {
  writer.array(requests.length)
  for (const request of requests) {
    if (request.kind === 'request') writeSessionRequest(writer, request)
    else writer.value(OPENING.encode(request))
  }
}

/** Writes five fields, and appends `auth` and `attached` if either is set. */
function writeSessionRequest(writer: Writer, request: SessionRequest): void {
  const { auth, attached } = request
  const isPlain = auth === undefined && attached === undefined
  writer.variant(SESSION_REQUEST, isPlain ? 5 : 7)
  writer.number(request.session)
  writer.number(request.cxid)
  writer.number(request.settled)
  writeBody(writer, request.body)
  if (isPlain) return
  writer.value(AUTH.encode(auth))
  writer.value(attached)
}

function writeBody(writer: Writer, body: RequestBody | Operation): void {
  if (body.kind === 'setData') {
    writer.variant(SET_DATA, 4)
    writer.text(body.path)
    writer.bytes(body.data)
    writer.number(body.version)
  } else if (body.kind === 'delete' || body.kind === 'check') {
    const zxid = body.kind === 'check' ? body.zxid : undefined
    writer.variant(body.kind === 'delete' ? DELETE : CHECK, zxid === undefined ? 3 : 4)
    writer.text(body.path)
    writer.number(body.version)
    if (zxid !== undefined) writer.number(zxid)
  } else if (body.kind === 'create') {
    writer.variant(CREATE, countFields(5, body))
    writer.text(body.path)
    writer.bytes(body.data)
    writer.boolean(body.ephemeral)
    writer.boolean(body.sequential)
    writeProperties(writer, body)
  } else if (body.kind === 'multi') {
    writer.variant(MULTI, 2)
    writer.array(body.operations.length)
    for (const operation of body.operations) writeBody(writer, operation)
  } else if (body.kind === 'sync') writer.variant(SYNC, 1)
  else if (body.kind === 'closeSession')
    writer.variant(body.isAbandoned === true ? ABANDON_SESSION : CLOSE_SESSION, 1)
  else writer.value(RARE_BODY.encode(body))
}

export function readRequests(reader: Reader): Request[] {
  const count = reader.array()
  const requests: Request[] = []
  while (requests.length < count) requests.push(readRequest(reader))
  return requests
}

function readRequest(reader: Reader): Request {
  if (reader.takesVariant(SESSION_REQUEST, 5)) return readSessionRequest(reader)
  if (!reader.takesVariant(SESSION_REQUEST, 7)) return OPENING.decode(reader.value())
  const request = readSessionRequest(reader)
  const auth = AUTH.decode(reader.value())
  return { ...request, auth, attached: optionalOf(reader.value(), zxidOf) }
}

function readSessionRequest(reader: Reader): SessionRequest {
  const session = zxidOf(reader.number())
  const cxid = countOf(reader.number())
  const settled = countOf(reader.number())
  if (settled >= cxid) throw unexpected('a last confirmed cxid below the request’s cxid', settled)
  return { kind: 'request', session, cxid, settled, body: readWrite(reader) ?? readOther(reader) }
}

/** Reads a create, setData or delete; `undefined` if something else follows. */
function readWrite(reader: Reader): (Operation & RequestBody) | undefined {
  if (reader.takesVariant(SET_DATA, 4)) {
    const path = reader.path()
    return { kind: 'setData', path, data: reader.data(copyData), version: int32Of(reader.number()) }
  }
  if (reader.takesVariant(DELETE, 3))
    return { kind: 'delete', path: reader.path(), version: int32Of(reader.number()) }
  if (reader.takesVariant(CREATE, 5)) return readCreate(reader)
  if (!reader.takesVariant(CREATE, 7)) return undefined
  return readProperties(reader, readCreate(reader), askedAclOf)
}

function readCreate(reader: Reader): CreateOperation {
  return {
    kind: 'create',
    path: reader.path(),
    data: reader.data(copyData),
    ephemeral: reader.boolean(),
    sequential: reader.boolean(),
  }
}

function readOther(reader: Reader): RequestBody {
  if (reader.takesVariant(MULTI, 2)) return { kind: 'multi', operations: readOperations(reader) }
  if (reader.takesVariant(SYNC, 1)) return { kind: 'sync' }
  if (reader.takesVariant(CLOSE_SESSION, 1)) return { kind: 'closeSession' }
  if (reader.takesVariant(ABANDON_SESSION, 1)) return { kind: 'closeSession', isAbandoned: true }
  const value = reader.value()
  // A check is valid only inside a multi (ZOOKEEPER-2623).
  if (codeOf(value) === CHECK)
    throw unexpected('a request other than a check outside a multi', CHECK)
  return RARE_BODY.decode(value)
}

function readOperations(reader: Reader): Operation[] {
  const count = checkCount(reader.array(), MULTI_OPERATIONS_MAX)
  const operations: Operation[] = []
  while (operations.length < count) operations.push(readWrite(reader) ?? readCheck(reader))
  return operations
}

function readCheck(reader: Reader): Operation {
  if (reader.takesVariant(CHECK, 3))
    return { kind: 'check', path: reader.path(), version: int32Of(reader.number()) }
  if (!reader.takesVariant(CHECK, 4))
    throw unexpected('the type code of an operation with that many fields', codeOf(reader.value()))
  const [path, version] = [reader.path(), int32Of(reader.number())]
  return { kind: 'check', path, version, zxid: zxidOf(reader.number()) }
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
