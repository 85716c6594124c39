/** Encodes single frames of ZooKeeper's client protocol. */
import { writeReply } from '../../../lib/shell/jute/replies.js'
import type { ReplyBody, ReplyHeader } from '../../../lib/shell/jute/replies.js'
import { writeRequest } from '../../../lib/shell/jute/requests.js'
import type { ClientRequest } from '../../../lib/shell/jute/requests.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'

/** Returns one frame with its length. */
export function encodeReply(header: ReplyHeader, body?: ReplyBody): Uint8Array {
  const writer = new JuteWriter()
  writeReply(writer, header, body)
  return writer.take()
}

/**
 * Returns one frame with its length.
 *
 * @throws RangeError for a number that does not fit its field.
 */
export function encodeRequest(xid: number, request: ClientRequest): Uint8Array {
  const writer = new JuteWriter()
  writeRequest(writer, xid, request)
  return writer.take()
}
