/**
 * A fast decoder for the most common txns: create, setData and delete of one znode, with the default ACL and retention.
 * It reads the bytes once, in a quarter of the time that the general decoder (txn-fields.ts) takes. It accepts nothing
 * that the general decoder refuses, and leaves everything else to it.
 */
import { REQUEST_BYTES_MAX } from '../base/limits.js'
import type { Txn, TxnBody, TxnOrigin } from '../tree/txn.js'
import { DIGEST_END, INT32_MAX } from './field.js'
import { readDouble } from './shape.js'
import type { Part } from './slab.js'
import { CREATE, DELETE, SET_DATA } from './txn-fields.js'

const ARRAY_OF = 0x90
const NIL = 0xc0
/** Longer paths, and paths with non-ASCII characters, are left to the general decoder. */
const PATH_BYTES_MAX = 128

/** Reused arrays for the character codes of a path: one for each length, because resizing an array is slow. */
const unitsByLength: number[][] = []

/** Offset of the next byte to read. */
let at = 0

/** Decodes the txn from `begin` to `end`. Returns `undefined` if the txn is invalid or needs the general decoder. */
export function readCommonTxn(
  bytes: Uint8Array,
  begin: number,
  end: number,
  part: Part,
): Txn | undefined {
  at = begin + 1
  if (bytes[begin] !== ARRAY_OF + 4) return undefined
  const time = readNumber(bytes)
  const digest = readNumber(bytes)
  const origin = readOrigin(bytes)
  if (time === undefined || !isCount(digest) || digest >= DIGEST_END || origin === null) {
    return undefined
  }
  const body = readBody(bytes, end, part)
  if (body === undefined || at !== end) return undefined
  return { time, origin, digest, body }
}

/** Reads the kind code (such as `CREATE`) of the txn at `begin`; `undefined` if only the general decoder can tell. */
export function readBodyCode(bytes: Uint8Array, begin: number): number | undefined {
  if (bytes[begin] !== ARRAY_OF + 4) return undefined
  // Skips the time and the digest, and then the origin.
  at = begin + 1
  if (!skipNumbers(bytes, 2)) return undefined
  const origin = bytes[at++]
  if (origin !== NIL && !(origin === ARRAY_OF + 3 && skipNumbers(bytes, 3))) return undefined
  const code = bytes[at + 1]!
  return (bytes[at]! & 0xf0) === ARRAY_OF && code < 0x80 ? code : undefined
}

/** Returns false if one of the next `count` values is neither an unsigned integer of up to 32 bits nor a float 64. */
function skipNumbers(bytes: Uint8Array, count: number): boolean {
  for (let left = count; left > 0; left--) {
    const token = bytes[at++] ?? NIL
    if (token === 0xcb) at += 8
    else if (token >= 0xcc && token <= 0xce) at += 1 << (token - 0xcc)
    else if (token >= 0x80) return false
  }
  return true
}

/** Returns `undefined` if the txn has no origin, and `null` if the bytes are invalid. */
function readOrigin(bytes: Uint8Array): TxnOrigin | undefined | null {
  const token = bytes[at]
  at += 1
  if (token === NIL) return undefined
  if (token !== ARRAY_OF + 3) return null
  const session = readNumber(bytes)
  const cxid = readNumber(bytes)
  const settled = readNumber(bytes)
  return isCount(session) && isCount(cxid) && isCount(settled) ? { session, cxid, settled } : null
}

function readBody(bytes: Uint8Array, end: number, part: Part): TxnBody | undefined {
  const fields = (bytes[at] ?? 0) - ARRAY_OF
  const code = bytes[at + 1]
  at += 2
  const path = readPath(bytes, end)
  if (path === undefined) return undefined
  if (code === DELETE) return fields === 2 ? { kind: 'delete', path } : undefined
  const data = readData(bytes, end, part)
  if (data === null) return undefined
  if (code === SET_DATA && fields === 4) {
    const version = readNumber(bytes)
    if (!isCount(version) || version > INT32_MAX) return undefined
    return { kind: 'setData', path, data, version }
  }
  if (code !== CREATE || fields !== 5) return undefined
  const owner = readNumber(bytes)
  const parentCreated = readNumber(bytes)
  if (!isCount(owner) || !isCount(parentCreated)) return undefined
  return { kind: 'create', path, data, owner, parentCreated }
}

/** Reads a MessagePack unsigned integer of up to 32 bits, or a finite float 64. `undefined` for any other value. */
function readNumber(bytes: Uint8Array): number | undefined {
  const token = bytes[at]
  if (token === undefined || token < 0x80) {
    at += 1
    return token
  }
  if (token === 0xcb) {
    const number = readDouble(bytes, at + 1)
    at += 9
    return Number.isFinite(number) ? number : undefined
  }
  if (token < 0xcc || token > 0xce) return undefined
  const end = at + 1 + (1 << (token - 0xcc))
  let number = 0
  for (at += 1; at < end; at++) number = number * 256 + (bytes[at] ?? 0)
  return number
}

function readPath(bytes: Uint8Array, end: number): string | undefined {
  const token = bytes[at] ?? 0
  let length = token - 0xa0
  at += 1
  if (token === 0xd9) {
    length = bytes[at] ?? 0
    at += 1
  } else if (length < 0 || length > 31) return undefined
  if (length > PATH_BYTES_MAX || at + length > end) return undefined
  const units = (unitsByLength[length] ??= [])
  for (let index = 0; index < length; index++) {
    const unit = bytes[at + index] ?? 0
    if (unit > 127) return undefined
    units[index] = unit
  }
  at += length
  return String.fromCharCode.apply(undefined, units)
}

/** Returns `undefined` if the znode has no data, and `null` if the bytes are invalid. */
function readData(bytes: Uint8Array, end: number, part: Part): Uint8Array | undefined | null {
  const token = bytes[at]
  at += 1
  if (token === NIL) return undefined
  if (token === undefined || token < 0xc4 || token > 0xc6) return null
  const begin = at + (1 << (token - 0xc4))
  let length = 0
  for (; at < begin; at++) length = length * 256 + (bytes[at] ?? 0)
  at += length
  if (length > REQUEST_BYTES_MAX || at > end) return null
  return part(bytes, begin, at)
}

function isCount(number: number | undefined): number is number {
  return number !== undefined && number >= 0 && Number.isSafeInteger(number)
}
