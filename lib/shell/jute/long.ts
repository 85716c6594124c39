/**
 * 64-bit integers of the protocol: session ids, zxids and times. The values of this project fit
 * into a JavaScript number. Apache ZooKeeper servers use all 64 bits.
 */

/**
 * A number if the value is a safe integer, otherwise a bigint. Signed as in Java. Each value has
 * exactly one form, so `===` and `<` work.
 */
export type Long = number | bigint

/**
 * Lower-case hexadecimal digits of the 64 bits, without leading zeros, as ZooKeeper prints session
 * ids and zxids.
 */
export function hexOfLong(value: Long): string {
  return BigInt.asUintN(64, BigInt(value)).toString(16)
}
