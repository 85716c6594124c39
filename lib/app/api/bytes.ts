/** Recognizes the values that are stored as bytes, and read as a Buffer. */
import { types } from 'node:util'
import { isBytes } from '../../core/base/kind.js'
import { ignore } from './ignored-errors.js'

/**
 * Returns a view of a `Uint8Array`, an `ArrayBuffer` or a `DataView`. Other typed arrays do not
 * count as bytes, because a Buffer would have other numbers.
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
