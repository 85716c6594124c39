/** Adler-32 (RFC 1950), the checksum of ZooKeeper's files. Node.js has no function for it. */

const MODULUS = 65_521
/** After this many bytes both sums are still below 2³¹. */
const BLOCK_BYTES = 3800

/** @param before The checksum of the bytes before these. */
export function adler32(bytes: Uint8Array, before: number = 1): number {
  let low = before & 0xffff
  let high = before >>> 16
  for (let at = 0; at < bytes.length;) {
    for (const end = Math.min(at + BLOCK_BYTES, bytes.length); at < end; at++) {
      low += bytes[at]!
      high += low
    }
    low %= MODULUS
    high %= MODULUS
  }
  return high * 0x1_0000 + low
}
