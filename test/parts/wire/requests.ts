/** Converts between a request and the fields that it has on the wire. */
import type { Request } from '../../../lib/core/protocol/request.js'
import { pack, unpack } from '../../../lib/shell/wire/pack.js'
import type { Packable } from '../../../lib/shell/wire/pack.js'
import { Reader } from '../../../lib/shell/wire/reader.js'
import { readRequests, writeRequests } from '../../../lib/shell/wire/request.js'
import { Writer } from '../../../lib/shell/wire/writer.js'

export function requestOf(fields: Packable): Request {
  const bytes = pack([fields])
  const reader = new Reader(bytes, 0, bytes.length)
  const [request] = readRequests(reader)
  reader.finish()
  return request!
}

export function fieldsOfRequest(request: Request): Packable {
  const writer = new Writer()
  writeRequests(writer, [request])
  return (unpack(writer.take()) as Packable[])[0]
}
