/**
 * Writes and reads lists of requests field by field. This covers the most common requests: create, setData and delete of
 * a session without identities, with the default ACL and retention. All others are left to request.ts, which defines the
 * same format.
 */
import type { Request, RequestBody } from '../../core/protocol/request.js'
import { countOf, int32Of, zxidOf } from './field.js'
import type { Reader } from './reader.js'
import {
  CREATE,
  DELETE,
  REQUEST,
  SESSION_REQUEST,
  SET_DATA,
  checkSettled,
  copyData,
  decodeBody,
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

function writeBody(writer: Writer, body: RequestBody): void {
  if (body.kind === 'setData') {
    writer.variant(SET_DATA, 4)
    writer.text(body.path)
    writer.bytes(body.data)
    writer.number(body.version)
  } else if (body.kind === 'delete') {
    writer.variant(DELETE, 3)
    writer.text(body.path)
    writer.number(body.version)
  } else if (body.kind === 'create' && body.acl === undefined && body.retention === undefined) {
    writer.variant(CREATE, 5)
    writer.text(body.path)
    writer.bytes(body.data)
    writer.boolean(body.ephemeral)
    writer.boolean(body.sequential)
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
  return { kind: 'request', session, cxid, settled, body: readBody(reader) }
}

function readBody(reader: Reader): RequestBody {
  if (reader.takesVariant(SET_DATA, 4)) {
    const path = reader.path()
    return { kind: 'setData', path, data: reader.data(copyData), version: int32Of(reader.number()) }
  }
  if (reader.takesVariant(DELETE, 3))
    return { kind: 'delete', path: reader.path(), version: int32Of(reader.number()) }
  if (!reader.takesVariant(CREATE, 5)) return decodeBody(reader.value())
  return {
    kind: 'create',
    path: reader.path(),
    data: reader.data(copyData),
    ephemeral: reader.boolean(),
    sequential: reader.boolean(),
  }
}
