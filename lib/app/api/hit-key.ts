/** The stored form of a key of the adapters for rate limiters. */
import { createHash } from 'node:crypto'

/**
 * A key with more UTF-16 code units is shortened with a hash. HTTP clients often choose their keys,
 * so an error for a long key could let them bypass the rate limit.
 */
const PLAIN_UNITS_MAX = 200

/**
 * The libraries pass on any result of a `keyGenerator`, also a number. A hashed key is longer than
 * all plain ones.
 */
export function storedKeyOf(key: unknown): string {
  const text = String(key)
  if (text.length <= PLAIN_UNITS_MAX) return text
  const hash = createHash('sha256').update(text, 'utf16le').digest('base64url')
  return text.slice(0, PLAIN_UNITS_MAX) + hash
}
