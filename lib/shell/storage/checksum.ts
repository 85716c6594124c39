/**
 * Checksums of rows. SQLite returns a page with a flipped bit without an error, so every row has
 * its own CRC-32. The CRC covers the row's key, so that a valid row at a wrong place is detected
 * too.
 */
import { crc32 } from 'node:zlib'

/** Checksum of a blob stored under `key`, a safe integer. */
export function checksumOf(key: number, bytes: Uint8Array): number {
  // The key, folded to 32 bits, is the CRC's initial value. For the same bytes, different initial
  // values always give different CRCs.
  const high = Math.floor(key / 2 ** 32)
  return crc32(bytes, (key ^ Math.imul(high, 0x9e3779b1)) >>> 0)
}

/** The checksum of a row of plain values. */
export function checksumOfRow(values: readonly unknown[]): number {
  return crc32(JSON.stringify(values))
}
