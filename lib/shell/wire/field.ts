/**
 * Decodes the fields of messages: each function turns `unknown` into one kind of field or throws
 * `WireError`.
 *
 * Only type, range and size are checked, not whether the value fits the state of the ensemble.
 */
import { isBytes } from '../../core/base/kind.js'
import {
  ACL_ENTRIES_MAX,
  IDENTITY_UNITS_MAX,
  PASSWORD_BYTES,
  PATH_BYTES_MAX,
} from '../../core/base/limits.js'
import type { Acl } from '../../core/protocol/acl.js'
import { ERRNO, TXN_ERROR_CODES } from '../../core/protocol/error-code.js'
import type { TxnErrorCode } from '../../core/protocol/error-code.js'
import { isRetention } from '../../core/protocol/retention.js'
import type { Retention } from '../../core/protocol/retention.js'
import { EPOCH_MAX } from '../../core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import { WireError } from './wire-error.js'

/** Maximum length of a path in UTF-16 units. The extra 10 leave space for a sequence number. */
const PATH_UNITS_MAX = PATH_BYTES_MAX + 10
/** Maximum length of an id or a name, in UTF-16 units. */
const NAME_UNITS_MAX = IDENTITY_UNITS_MAX
/** Maximum length of a human-readable text, such as the reason for a failure, in UTF-16 units. */
const TEXT_UNITS_MAX = 65_536
const UINT32_MAX = 2 ** 32 - 1
const INT32_MAX: number = 2 ** 31 - 1
/** Digests are sums modulo 2^52. */
const DIGEST_END: number = 2 ** 52

export type Fields = readonly unknown[]

/** An array of exactly `count` fields. */
export function fieldsOf(value: unknown, count: number): Fields {
  if (!Array.isArray(value)) throw unexpected('a list of fields', value)
  if (value.length !== count) {
    throw new WireError(`expected ${count} fields, found ${value.length}`)
  }
  return value
}

/** An array of at most `countMax` items, each decoded by `item`. */
export function listOf<T>(value: unknown, countMax: number, item: (value: unknown) => T): T[] {
  if (!Array.isArray(value)) throw unexpected('a list', value)
  checkCount(value.length, countMax)
  const items: T[] = []
  for (const each of value) items.push(item(each))
  return items
}

/** Returns the number of items of a list, if it is at most `countMax`. */
export function checkCount(count: number, countMax: number): number {
  if (count <= countMax) return count
  throw new WireError(`expected a list of at most ${countMax} items, found ${count}`)
}

/** The code at the beginning of an array that encodes one variant of a union. */
export function codeOf(value: unknown): number {
  if (!Array.isArray(value)) throw unexpected('a list of fields', value)
  return uint32Of(value[0])
}

/** The 16 bytes of a remote session's password, as a copy. */
export function passwordOf(value: unknown): Uint8Array {
  const bytes = bytesOf(value)
  if (bytes.length !== PASSWORD_BYTES)
    throw unexpected('a session password of 16 bytes', bytes.length)
  // A session may live long, so its password must not share a buffer.
  return new Uint8Array(bytes)
}

export function optionalOf<T>(value: unknown, field: (value: unknown) => T): T | undefined {
  return value === null || value === undefined ? undefined : field(value)
}

export function booleanOf(value: unknown): boolean {
  if (typeof value !== 'boolean') throw unexpected('a boolean', value)
  return value
}

/** A non-negative safe integer. */
export function countOf(value: unknown): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0)
    throw unexpected('a non-negative integer', value)
  return value as number
}

export function uint32Of(value: unknown): number {
  const count = countOf(value)
  if (count > UINT32_MAX) throw unexpected('a uint32', value)
  return count
}

/**
 * A signed 32-bit integer, such as a znode's version: −1 means any version, and an overflow makes a
 * version negative.
 */
export function int32Of(value: unknown): number {
  if (!Number.isInteger(value)) throw unexpected('an int32', value)
  const integer = value as number
  if (integer > INT32_MAX || integer < -INT32_MAX - 1) throw unexpected('an int32', value)
  return integer
}

/**
 * An access control list: one array with three items per entry. Like ZooKeeper, this accepts any
 * int32 as permissions.
 */
export function aclOf(value: unknown): Acl[] {
  const acl = askedAclOf(value)
  if (acl.length === 0) throw unexpected('an ACL with at least one entry', value)
  return acl
}

/**
 * The ACL of a request. It may be empty here. The leader then refuses the request with an error
 * code.
 */
export function askedAclOf(value: unknown): Acl[] {
  if (!Array.isArray(value)) throw unexpected('an ACL', value)
  if (value.length % 3 !== 0 || value.length > 3 * ACL_ENTRIES_MAX) {
    throw new WireError(
      `expected an ACL of at most ${ACL_ENTRIES_MAX} entries with 3 fields each, found ${value.length} fields`,
    )
  }
  const acl: Acl[] = []
  for (let at = 0; at < value.length; at += 3) {
    const [perms, scheme] = [int32Of(value[at]), nameOf(value[at + 1])]
    acl.push({ perms, scheme, id: nameOf(value[at + 2]) })
  }
  return acl
}

/** Encodes an ACL as the array that `aclOf` reads. */
export function encodeAcl(acl: readonly Acl[]): (number | string)[] {
  return acl.flatMap(({ perms, scheme, id }) => [perms, scheme, id])
}

/** 0 means an ordinary znode, −1 a container; a positive value is a time to live in ms. */
export function retentionOf(value: unknown): Retention {
  if (typeof value !== 'number' || !isRetention(value))
    throw unexpected('a TTL in ms, 0 (no TTL) or -1 (container)', value)
  return value
}

export function finiteOf(value: unknown): number {
  if (!Number.isFinite(value)) throw unexpected('a finite number', value)
  return value as number
}

export function zxidOf(value: unknown): Zxid {
  return countOf(value)
}

/** The zxid of a txn. Its counter is never 0, which marks the start of an epoch. */
export function txnZxidOf(value: unknown): Zxid {
  const zxid = countOf(value)
  if (zxid % 2 ** 32 === 0) throw unexpected('a zxid whose counter is above 0', value)
  return zxid
}

export function epochOf(value: unknown): Epoch {
  const epoch = countOf(value)
  if (epoch >= EPOCH_MAX) throw unexpected(`an epoch below ${EPOCH_MAX}`, value)
  return epoch
}

export function digestOf(value: unknown): number {
  const digest = countOf(value)
  if (digest >= DIGEST_END) throw unexpected('a state digest below 2^52', value)
  return digest
}

export function pathOf(value: unknown): string {
  return stringOf(value, PATH_UNITS_MAX)
}

export function nameOf(value: unknown): string {
  return stringOf(value, NAME_UNITS_MAX)
}

export function textOf(value: unknown): string {
  return stringOf(value, TEXT_UNITS_MAX)
}

/** Decodes an enum: `value` is an index into `words`. */
export function wordOf<T>(words: readonly T[], value: unknown): T {
  const word = words[uint32Of(value)]
  if (word === undefined) throw unexpected(`an enum index below ${words.length}`, value)
  return word
}

/**
 * Returns a byte string without copying it, so the result shares the memory of the decoded input.
 */
export function bytesOf(value: unknown): Uint8Array {
  if (!isBytes(value)) throw unexpected('bytes', value)
  return value
}

const TXN_ERROR_BY_ERRNO: ReadonlyMap<unknown, TxnErrorCode> = new Map(
  TXN_ERROR_CODES.map((code) => [ERRNO[code], code]),
)

/** Error codes are encoded as their errno. */
export function txnErrorCodeOf(value: unknown): TxnErrorCode {
  const code = TXN_ERROR_BY_ERRNO.get(value)
  if (code === undefined) throw unexpected('a known error number in a failed txn', value)
  return code
}

/** The error for an unexpected value or an unknown code. */
export function unexpected(expected: string, found: unknown): WireError {
  const shown = typeof found === 'number' ? String(found) : found === null ? 'nil' : typeof found
  return new WireError(`expected ${expected}, found ${shown}`)
}

function stringOf(value: unknown, unitsMax: number): string {
  if (typeof value !== 'string') throw unexpected('a string', value)
  if (value.length > unitsMax) {
    throw new WireError(
      `expected a string of at most ${unitsMax} UTF-16 units, found ${value.length}`,
    )
  }
  return value
}
