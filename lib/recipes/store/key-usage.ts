/**
 * The order in which a full rate limiter evicts its keys. All processes must agree on it, so it is
 * part of the stored format of the command `evict`.
 */
import { isLarge } from '../log/chunks.js'
import type { LargeRef } from '../log/chunks.js'
import type { Points } from './key-points.js'

interface Counted {
  readonly value: number | string | LargeRef | Points
}

/** The newest keys have had no time to be used, so this share of the kept keys is evicted last. */
const NEWEST_SHARE = 1 / 10

/**
 * Yields the least used rows first, and the oldest first among equals. The caller may delete the
 * rows that it gets.
 *
 * @param keptKeys The number of keys that will stay.
 */
export function* leastUsedFirst<Row extends Counted>(
  rows: ReadonlyMap<string, Row>,
  now: number,
  keptKeys: number,
): Generator<Row, void> {
  let olderKeys = rows.size - Math.ceil(NEWEST_SHARE * keptKeys)
  const byUsage = new Map<number, Row[]>()
  const newest: Row[] = []
  for (const row of rows.values()) {
    const usage = usageOf(row, now)
    if (olderKeys-- <= 0) newest.push(row)
    // A flood consists of such keys, so its evictions read only the first rows.
    else if (usage <= 1) yield row
    else if (byUsage.has(usage)) byUsage.get(usage)!.push(row)
    else byUsage.set(usage, [row])
  }
  for (const usage of Float64Array.from(byUsage.keys()).sort()) yield* byUsage.get(usage) ?? []
  yield* newest
}

/** The points that still count, or the hits that an adapter has counted. */
function usageOf({ value }: Counted, now: number): number {
  if (typeof value !== 'object' || isLarge(value)) return typeof value === 'number' ? value : 0
  let usage = 0
  for (let at = 0; at < value.length; at += 2) if (value[at]! > now) usage += value[at + 1]!
  return usage
}
