/**
 * Sequence numbers as a client sees them. Ours grow up to 2⁵³, but a stat in ZooKeeper's protocol
 * shows only their lowest 31 bits. Those of Apache ZooKeeper stop at 2³¹ − 1. See
 * docs/internals/growing-numbers.md.
 */
import type { Stat } from './stat.js'

/** A client's stat tells the next sequence number only modulo this. */
export const SEQUENCE_MODULUS: number = 2 ** 31

/**
 * Apache ZooKeeper repeats this number for ever. Creates that overlap in time get negative numbers
 * instead.
 */
export const ZOOKEEPER_SEQUENCE_LAST: number = 2 ** 31 - 1

/**
 * From this number on, recipes stop relying on Apache ZooKeeper's numbers. The remaining numbers
 * are a margin for in-flight writes.
 */
export const ZOOKEEPER_SEQUENCE_HIGH: number = 2 ** 31 - 2 ** 20

/**
 * The number that the znode's next sequential child gets. A stat's `cversion` counts creations and
 * deletions.
 */
export function nextNumberOf(stat: Pick<Stat, 'cversion' | 'numChildren'>): number {
  const { cversion, numChildren } = stat
  return Math.floor(((cversion < 0 ? cversion >>> 0 : cversion) + numChildren) / 2)
}

/**
 * Restores the high bits that a client's stat lacks: returns the number with these low bits that is
 * closest to `near`.
 */
export function unwrapNumber(number: number, near: number): number {
  const unwrapped = number + Math.round((near - number) / SEQUENCE_MODULUS) * SEQUENCE_MODULUS
  return unwrapped < 0 ? unwrapped + SEQUENCE_MODULUS : unwrapped
}
