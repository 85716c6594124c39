/**
 * Checks untrusted bytes before they are decoded. They must be exactly one complete MessagePack
 * value made of nil, booleans, numbers, strings, byte strings and arrays, and not nested too
 * deeply.
 *
 * The decoder alone is not safe. Its extension types cannot be switched off. So a peer could make
 * it create regular expressions, errors, typed arrays or compiled record definitions. Deep nesting
 * overflows its stack, and 64-bit integers become bigint. The formats of this library use none of
 * these, so all are refused here.
 */
import { WireError } from './wire-error.js'

/**
 * Maximum nesting of arrays. Valid messages need 9 levels at most, for a stat in a multi's outcome
 * in a snapshot.
 */
const DEPTH_MAX = 16

/**
 * Number of items left on each level of nesting. Only one check runs at a time, so all can share
 * this array.
 */
const pending = new Uint32Array(DEPTH_MAX + 1)

/**
 * Number of bytes that follow the first byte of a value, for the first bytes 0xc0 … 0xd3. −1: such
 * a value is refused, or handled by other code.
 */
const FIXED: readonly number[] = [
  // nil, never used, false, true
  0, -1, 0, 0,
  // bin 8, 16, 32 and ext 8, 16, 32
  -1, -1, -1, -1, -1, -1,
  // float 32, 64
  4, 8,
  // uint 8, 16, 32, 64
  1, 2, 4, -1,
  // int 8, 16, 32, 64
  1, 2, 4, -1,
]

/** Throws `WireError` unless `position` is at the end of `length` bytes. */
export function checkEnd(length: number, position: number): void {
  if (position !== length)
    throw new WireError(`found ${length - position} extra bytes after a MessagePack value`)
}

/**
 * Returns the number of items of the array at `position`, and the position of the first one.
 *
 * @throws WireError if no array begins there, or too few bytes are left for its items.
 */
export function arrayAt(
  bytes: Uint8Array,
  position: number,
): { readonly count: number; readonly first: number } {
  const token = bytes[position] ?? 0
  if (!isArray(token)) throw new WireError('expected a MessagePack array, found another type')
  const lengthBytes = token < 0xa0 ? 0 : token === 0xdc ? 2 : 4
  const count = token < 0xa0 ? token & 0x0f : readLength(bytes, position + 1, lengthBytes)
  const first = position + 1 + lengthBytes
  // Each item takes at least one byte. So reject an array that claims more items than there are
  // bytes left.
  if (count > bytes.length - first) throw new WireError('a MessagePack array is incomplete')
  return { count, first }
}

/**
 * Returns the position after the value at `begin`. Throws `WireError` unless the value has an
 * allowed shape.
 */
export function endOfValue(bytes: Uint8Array, begin: number): number {
  const end = bytes.length
  let position = begin
  let depth = 0
  pending[0] = 1
  for (;;) {
    while (pending[depth] === 0) {
      if (position > end) throw new WireError('a MessagePack value is incomplete')
      if (depth === 0) return position
      depth -= 1
    }
    pending[depth]! -= 1
    if (position >= end) throw new WireError('a MessagePack value is incomplete')
    const token = bytes[position]!
    position += 1
    if (token < 0x80 || token >= 0xe0) continue
    if (!isArray(token)) {
      position = skip(bytes, token, position)
      continue
    }
    const { count, first } = arrayAt(bytes, position - 1)
    position = first
    depth += 1
    if (depth > DEPTH_MAX) throw new WireError('MessagePack arrays are nested too deeply')
    pending[depth] = count
  }
}

/** @param token The first byte of a value. */
function isArray(token: number): boolean {
  return (token >= 0x90 && token < 0xa0) || token === 0xdc || token === 0xdd
}

/**
 * Returns the position after a value that is not an array. `token` is the value's first byte,
 * already read.
 */
function skip(bytes: Uint8Array, token: number, position: number): number {
  if (token >= 0xa0 && token < 0xc0) return position + (token & 0x1f)
  const lengthBytes = lengthBytesOf(token)
  if (lengthBytes > 0) return position + lengthBytes + readLength(bytes, position, lengthBytes)
  const fixed = token >= 0xc0 ? (FIXED[token - 0xc0] ?? -1) : -1
  if (fixed < 0)
    throw new WireError(
      `the MessagePack type 0x${token.toString(16)} is not part of the format that Vivarium uses`,
    )
  return position + fixed
}

/** Bytes of the length field of a string or byte string; 0 for other kinds. */
function lengthBytesOf(token: number): number {
  if (token === 0xc4 || token === 0xd9) return 1
  if (token === 0xc5 || token === 0xda) return 2
  if (token === 0xc6 || token === 0xdb) return 4
  return 0
}

const double = new DataView(new ArrayBuffer(8))

/** Reads a big-endian float 64. Bytes after the end count as 0. */
export function readDouble(bytes: Uint8Array, position: number): number {
  double.setInt32(0, readInt32(bytes, position))
  double.setInt32(4, readInt32(bytes, position + 4))
  return double.getFloat64(0)
}

function readInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
}

export function readLength(bytes: Uint8Array, position: number, lengthBytes: number): number {
  if (position + lengthBytes > bytes.length)
    throw new WireError('the length field of a MessagePack value is incomplete')
  let length = 0
  for (let index = 0; index < lengthBytes; index++) length = length * 256 + bytes[position + index]!
  return length
}
