/**
 * Sorts the watch events for the znodes of a store or rate limiter (key-znodes.ts). A client collects these events until its cache is
 * consistent, and key-copy.ts then applies them in this order.
 */
import type { WatchEvent } from '../common/persistent-watch.js'
import { ZXID_POSITIONS, isUnnumbered, numberOf, sortByZxid } from './key-znodes.js'
import type { ParsedName, KeySetRef } from './key-znodes.js'

/** A watch event for a batch, a checkpoint or the compaction lock. */
export type ZnodeEvent = readonly [type: WatchEvent['type'], name: ParsedName]

/**
 * New checkpoints come first, then deletions, and new batches last.
 *
 * @param position The position of the last batch that was applied before these events.
 */
export function sortEvents(
  keySet: KeySetRef,
  events: ZnodeEvent[],
  position: number,
): ZnodeEvent[] {
  const isByZxid = position >= ZXID_POSITIONS || events.some(([, { name }]) => isUnnumbered(name))
  const sorted = isByZxid
    ? sortByZxid(keySet, events, ([, { name }]) => name)
    : events.sort((left, right) => left[1].position - right[1].position)
  return sorted.sort((left, right) => rankOf(left) - rankOf(right))
}

/** True if the name of a new batch shows that it comes after the batch `last`. */
export function comesAfter(batch: string, last: string | undefined): boolean {
  return isUnnumbered(batch) || numberOf(batch) > (last === undefined ? -1 : numberOf(last))
}

function rankOf([type, { role }]: ZnodeEvent): number {
  if (type !== 'NodeCreated') return 1
  return role === 'batch' ? 2 : 0
}
