/**
 * Writes and reads lists of requests field by field. This covers the most common requests: create,
 * setData, delete and multi of a session without identities. All others are left to request.ts,
 * which defines the same format.
 */
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import type {
  CreateOperation,
  Operation,
  Request,
  RequestBody,
} from '../../core/protocol/request.js'
import { askedAclOf, checkCount, countOf, int32Of, zxidOf } from './field.js'
import { countFields, readProperties, writeProperties } from './properties.js'
import type { Reader } from './reader.js'
import {
  CHECK,
  CREATE,
  DELETE,
  MULTI,
  REQUEST,
  SESSION_REQUEST,
  SET_DATA,
  checkSettled,
  copyData,
  decodeBody,
  decodeOperation,
  encodeBody,
} from './request.js'
import type { Writer } from './writer.js'

export function writeRequests(writer: Writer, requests: readonly Request[]): void {
  writer.array(requests.length)
  for (const request of requests) {
    if (
      request.kind !== 'request' ||
      request.auth !== undefined ||
      request.attached !== undefined
    ) {
      writer.value(REQUEST.encode(request))
      continue
    }
    writer.variant(SESSION_REQUEST, 5)
    writer.number(request.session)
    writer.number(request.cxid)
    writer.number(request.settled)
    writeBody(writer, request.body)
  }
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
  } else writer.value(encodeBody(body))
}

export function readRequests(reader: Reader): Request[] {
  const count = reader.array()
  const requests: Request[] = []
  while (requests.length < count) requests.push(readRequest(reader))
  return requests
}

function readRequest(reader: Reader): Request {
  if (!reader.takesVariant(SESSION_REQUEST, 5)) return REQUEST.decode(reader.value())
  const session = zxidOf(reader.number())
  const cxid = countOf(reader.number())
  const settled = checkSettled(countOf(reader.number()), cxid)
  return { kind: 'request', session, cxid, settled, body: readPlain(reader) ?? readOther(reader) }
}

function readOther(reader: Reader): RequestBody {
  if (reader.takesVariant(MULTI, 2)) return { kind: 'multi', operations: readOperations(reader) }
  return decodeBody(reader.value())
}

function readOperations(reader: Reader): Operation[] {
  const count = checkCount(reader.array(), MULTI_OPERATIONS_MAX)
  const operations: Operation[] = []
  while (operations.length < count) {
    if (reader.takesVariant(CHECK, 3))
      operations.push({ kind: 'check', path: reader.path(), version: int32Of(reader.number()) })
    else if (reader.takesVariant(CHECK, 4)) {
      const [path, version] = [reader.path(), int32Of(reader.number())]
      operations.push({ kind: 'check', path, version, zxid: zxidOf(reader.number()) })
    } else operations.push(readPlain(reader) ?? decodeOperation(reader.value()))
  }
  return operations
}

function readPlain(reader: Reader): (Operation & RequestBody) | undefined {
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
