/** Copies a value with its txns decoded, so that it can be compared with what was encoded. */
import { StoredTxn } from '../../../lib/shell/wire/txn.js'

export function plain(value: unknown): unknown {
  if (value instanceof StoredTxn) {
    const { time, origin, digest, body } = value
    return { time, origin, digest, body }
  }
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]))
}
