/**
 * Converts the messages of socket.io to JSON and back. They may contain bytes at any depth. Workers of two releases
 * exchange this text during a deployment.
 */
import { types } from 'node:util'

/** Begins a string that stands for bytes in Base64. A real string that begins with it gets a second one. */
const MARK = '\0'

export function toText(message: unknown): string {
  return JSON.stringify(message, function (this: Record<string, unknown>, key, value: unknown) {
    if (typeof value === 'string') return value.startsWith(MARK) ? MARK + value : value
    // `value` is already the result of a Buffer's `toJSON`.
    const bytes = bytesOf(this[key])
    return bytes === undefined ? value : MARK + bytes.toString('base64')
  })
}

export function fromText(text: string): unknown {
  return JSON.parse(text, (_, value: unknown) => {
    if (typeof value !== 'string' || !value.startsWith(MARK)) return value
    return value[1] === MARK ? value.slice(1) : Buffer.from(value.slice(1), 'base64')
  })
}

function bytesOf(value: unknown): Buffer | undefined {
  if (typeof value !== 'object') return undefined
  if (ArrayBuffer.isView(value))
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  return types.isAnyArrayBuffer(value) ? Buffer.from(value) : undefined
}
