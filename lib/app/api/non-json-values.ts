/**
 * Handles the objects that `JSON.stringify` turns into `{}`. Stores and topics keep binary data as
 * bytes. Any other such object causes a warning, and no error, because a program may never read it.
 */
import { types } from 'node:util'
import { isBytes } from '../../core/base/kind.js'
import { ignore } from './ignored-errors.js'
import { warnOnce } from './warning.js'

/**
 * Returns a view of a `Uint8Array`, an `ArrayBuffer` or a `DataView`. Other typed arrays do not
 * count as bytes, because JSON keeps their numbers.
 */
export function bytesOf(value: unknown): Uint8Array | undefined {
  if (isBytes(value)) return value
  if (typeof value !== 'object' || value === null || !('byteLength' in value)) return undefined
  if ('toJSON' in value) return undefined
  try {
    if (types.isAnyArrayBuffer(value)) return new Uint8Array(value)
    if (types.isDataView(value))
      return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  } catch (error) {
    ignore(error, 'read a detached buffer', 'TypeError')
  }
  return undefined
}

/**
 * Warns once for each type, such as `Map`, that has become `{}` in `json`, the text of `value`. It
 * skips getters, proxies and objects with `toJSON`, whose code must not run a second time.
 */
export function warnOfEmptied(value: unknown, json: string): void {
  if (typeof value !== 'object' || !json.includes('{}')) return
  const parts = [value]
  for (const part of parts) {
    if (part === null || types.isProxy(part) || 'toJSON' in part) continue
    if (Array.isArray(part)) {
      for (const item of part) if (typeof item === 'object') parts.push(item)
      continue
    }
    const names = Object.keys(part)
    if (names.length === 0) warnOfType(part)
    for (const name of names) {
      const field: unknown = Object.getOwnPropertyDescriptor(part, name)?.value
      if (typeof field === 'object') parts.push(field)
    }
  }
}

/** The warning names no key and no field, because those may be secrets. */
function warnOfType(empty: object): void {
  const tag = Object.prototype.toString.call(empty)
  if (tag === '[object Object]' || types.isBoxedPrimitive(empty)) return
  warnOnce(
    `a value loses data, because JSON turns its ${tag.slice('[object '.length, -1)} into {}. Convert that to an array, a plain object or a string first`,
  )
}
