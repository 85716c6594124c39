/**
 * Checks the length of names and keys that may come from untrusted users, and maps them to znode
 * names of limited length. These znode names are stored, so the mapping must never change.
 */
import type * as Crypto from 'node:crypto'
import { createRequire } from 'node:module'
import { badArguments, describe } from './arguments.js'
import { encodeName } from './names.js'
import { KEY_UNITS_MAX } from '../../core/base/limits.js'

let crypto: typeof Crypto | undefined

/** @param what The subject of the error message, such as "option 'id'". */
export function checkText(what: string, text: unknown): asserts text is string {
  if (typeof text !== 'string')
    throw badArguments(`${what} must be a string, not ${describe(text)}`)
  if (text.length <= KEY_UNITS_MAX) return
  throw badArguments(
    `${what} may have ${KEY_UNITS_MAX} characters, but ${describe(text)} has ${text.length}`,
  )
}

/**
 * Returns the result of `encodeName` if that has at most `bytesMax` bytes, and otherwise `%h` and
 * its SHA-256 in Base64url.
 */
export function shortName(text: string, bytesMax: number): string {
  const name = encodeName(text)
  if (Buffer.byteLength(name) <= bytesMax) return name
  // Loaded lazily, because few programs need `node:crypto`, and it loads slowly.
  crypto ??= createRequire('/any.js')('node:crypto') as typeof Crypto
  return `%h${crypto.createHash('sha256').update(name).digest('base64url')}`
}
