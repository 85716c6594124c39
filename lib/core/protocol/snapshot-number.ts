/**
 * The numbers of a database's snapshots. The ids of a snapshot's rows begin at its number × 2³²,
 * and must be safe integers. So the numbers wrap around to 1. A database has only a few snapshots
 * at a time, so that is unambiguous.
 */

/** The ids would suffice up to 2²¹ − 1, which leaves room for stored numbers above this one. */
export const SNAPSHOT_NUMBER_MAX: number = 2 ** 20

/** Returns the number of the next snapshot. A stored `number` may be above the maximum. */
export function snapshotAfter(number: number): number {
  return number >= SNAPSHOT_NUMBER_MAX ? 1 : number + 1
}

/**
 * Compares two snapshot numbers, allowing for the wrap-around.
 *
 * @param earlier 0 stands for no snapshot.
 */
export function isLaterSnapshot(number: number, earlier: number): boolean {
  const half = SNAPSHOT_NUMBER_MAX / 2
  if (earlier === 0) return number > 0
  return number > earlier ? number - earlier < half : earlier - number > half
}
