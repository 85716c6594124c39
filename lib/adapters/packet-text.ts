/**
 * The messages between socket.io servers, and their JSON text. They may contain bytes at any depth.
 */
import { types } from 'node:util'
import type { Foreign } from './peer.js'

/** The numbers are those of socket.io's cluster adapters. */
export const TYPE = {
  broadcast: 3,
  join: 4,
  leave: 5,
  disconnect: 6,
  fetch: 7,
  fetched: 8,
  serverEvent: 9,
  serverAck: 10,
  clientCount: 11,
  clientAck: 12,
  /** A part of a large message (socket-parts.ts). */
  part: 'part',
  /**
   * Stands in for the final answer of a server that has left. The requesting server sends it on
   * that server's behalf.
   */
  gone: 'gone',
} as const

export interface Message {
  /** The id of the sender's adapter. */
  readonly uid: string
  readonly nsp: string
  readonly type: (typeof TYPE)[keyof typeof TYPE]
  /** A request and its answers have the same `requestId` here. */
  readonly data: Foreign
}

/**
 * The prefix of a string that stands for bytes in Base64. A real string that starts with this
 * character is escaped by doubling it.
 */
const BYTES_PREFIX = '\0'

export function toText(message: Message): string {
  return JSON.stringify(message, (_, value: unknown) => {
    if (typeof value === 'string')
      return value.startsWith(BYTES_PREFIX) ? BYTES_PREFIX + value : value
    if (typeof value !== 'object' || value === null) return value
    const bytes = bytesOf(value)
    return bytes === undefined ? withoutBuffers(value) : BYTES_PREFIX + bytes.toString('base64')
  })
}

export function fromText(text: string): Message {
  return JSON.parse(text, (_, value: unknown) => {
    if (typeof value !== 'string' || !value.startsWith(BYTES_PREFIX)) return value
    return value[1] === BYTES_PREFIX ? value.slice(1) : Buffer.from(value.slice(1), 'base64')
  }) as Message
}

function bytesOf(value: object): Buffer | undefined {
  if (ArrayBuffer.isView(value))
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  return types.isAnyArrayBuffer(value) ? Buffer.from(value) : undefined
}

/**
 * Replaces each Buffer in the object by a plain view. The `toJSON` of a Buffer would make an array
 * of all its bytes.
 */
function withoutBuffers(object: object): object {
  if (!Object.values(object).some((value) => Buffer.isBuffer(value))) return object
  const plain = (value: unknown): unknown =>
    Buffer.isBuffer(value) ? new DataView(value.buffer, value.byteOffset, value.length) : value
  if (Array.isArray(object)) return object.map(plain)
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, plain(value)]))
}
