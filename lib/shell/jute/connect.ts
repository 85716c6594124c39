/**
 * The first frame of each direction: the connect request and its response. Neither has a header.
 */
import type { Long } from './long.js'
import { JuteReader } from './reader.js'
import { JuteWriter } from './writer.js'

export interface ConnectRequest {
  readonly protocolVersion: number
  /**
   * The last zxid that the client has seen. A server with an older state must not accept the
   * client.
   */
  readonly lastZxidSeen: Long
  readonly timeoutMs: number
  /** The session to attach; 0 for a new one. */
  readonly sessionId: Long
  /** `undefined` if the client sent null, as some clients do for a new session. */
  readonly password: Uint8Array | undefined
  /**
   * True if the client accepts a server without a quorum. `undefined` for clients older than
   * ZooKeeper 3.4, which do not have this field.
   */
  readonly readOnly: boolean | undefined
}

export interface ConnectResponse {
  readonly protocolVersion: number
  /** The negotiated timeout; 0 if the session does not exist or the password is wrong. */
  readonly timeoutMs: number
  readonly sessionId: Long
  readonly password: Uint8Array | undefined
  /**
   * True if the server is in read-only mode. `undefined` if the client's request had no `readOnly`
   * field.
   */
  readonly readOnly: boolean | undefined
}

/** @throws JuteError if the frame is malformed. */
export function decodeConnectRequest(frame: Uint8Array): ConnectRequest {
  const reader = new JuteReader(frame)
  const protocolVersion = reader.int()
  const lastZxidSeen = reader.long()
  const timeoutMs = reader.int()
  const sessionId = reader.long()
  const password = reader.buffer()
  const readOnly = readReadOnly(reader)
  reader.end()
  return { protocolVersion, lastZxidSeen, timeoutMs, sessionId, password, readOnly }
}

export function encodeConnectRequest(request: ConnectRequest): Uint8Array {
  const writer = new JuteWriter()
  writer.frame(() => {
    writer.int(request.protocolVersion)
    writer.long(request.lastZxidSeen)
    writer.int(request.timeoutMs)
    writer.long(request.sessionId)
    writer.buffer(request.password)
    if (request.readOnly !== undefined) writer.bool(request.readOnly)
  })
  return writer.take()
}

/** @throws JuteError if the frame is malformed. */
export function decodeConnectResponse(frame: Uint8Array): ConnectResponse {
  const reader = new JuteReader(frame)
  const protocolVersion = reader.int()
  const timeoutMs = reader.int()
  const sessionId = reader.long()
  const password = reader.buffer()
  const readOnly = readReadOnly(reader)
  reader.end()
  return { protocolVersion, timeoutMs, sessionId, password, readOnly }
}

export function encodeConnectResponse(response: ConnectResponse): Uint8Array {
  const writer = new JuteWriter()
  writer.frame(() => {
    writer.int(response.protocolVersion)
    writer.int(response.timeoutMs)
    writer.long(response.sessionId)
    writer.buffer(response.password)
    if (response.readOnly !== undefined) writer.bool(response.readOnly)
  })
  return writer.take()
}

function readReadOnly(reader: JuteReader): boolean | undefined {
  return reader.rest === 0 ? undefined : reader.bool()
}
