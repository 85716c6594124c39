/**
 * Refuses a value that is far too large before it is copied or encoded, which could take seconds
 * and exhaust the heap. Each call still checks the exact size of what it has encoded.
 */
import { types } from 'node:util'
import { DATA_BYTES_MAX, UNCHECKED_BYTES_MAX } from '../../core/base/limits.js'
import { farTooLarge } from './arguments.js'

/** A walk costs more for each field than `JSON.stringify` does, so it ends after this many. */
const FIELDS_MAX = 32

/**
 * @param bytesMax The call's limit.
 * @throws TypeError (`DATA_TOO_LARGE`)
 */
export function checkValueSize(value: unknown, bytesMax: number = DATA_BYTES_MAX): void {
  const bytes = leastBytesOf(value)
  if (bytes > Math.max(bytesMax, UNCHECKED_BYTES_MAX))
    throw farTooLarge('the value', bytes, bytesMax)
}

/**
 * Returns a lower bound for the length of the JSON text, from the outermost fields. It skips
 * getters, proxies and a program's `toJSON`, whose code must not run a second time.
 */
function leastBytesOf(value: unknown): number {
  if (typeof value !== 'object') return typeof value === 'string' ? value.length : 0
  const parts = [value]
  let bytes = 0
  let fields = 0
  for (const part of parts) {
    if (part === null || types.isProxy(part) || hasCustomJson(part)) continue
    if (ArrayBuffer.isView(part)) {
      if (types.isTypedArray(part)) bytes += part.length
      continue
    }
    const isArray = Array.isArray(part)
    if (isArray) bytes += part.length
    if (fields >= FIELDS_MAX || types.isBoxedPrimitive(part)) continue
    for (const name of isArray ? Array.prototype.keys.call(part) : Object.keys(part)) {
      if (++fields > FIELDS_MAX) break
      const field: unknown = Object.getOwnPropertyDescriptor(part, name)?.value
      if (typeof field === 'string') bytes += field.length
      else if (typeof field === 'object' && !parts.includes(field)) parts.push(field)
    }
  }
  return bytes
}

/** The `toJSON` of a Buffer is known: it lists each byte. */
function hasCustomJson(part: object): boolean {
  if (!('toJSON' in part)) return false
  return Object.getPrototypeOf(part) !== Buffer.prototype || Object.hasOwn(part, 'toJSON')
}
