/**
 * The records that a session's in-memory index (queue-index.ts) keeps for each item. A backlog has
 * many of them, so they omit what can be parsed from the item's name. `Slotted` adds `slot`, a
 * record's position in a heap, or -1 outside of it.
 */
import type { Slotted } from '../../../core/base/slot-heap.js'

/**
 * One item. Its `slot` is in a heap of the free items, which are those that are ready to be taken.
 */
export interface IndexEntry extends Slotted {
  readonly name: string
  /**
   * The first sort key: twice the priority, plus 1 for a temporary item (`rankOf`). `DELAYED` for
   * an item with a delay.
   */
  readonly rank: number
  /**
   * The second sort key: the sequence number; for a temporary item its czxid; for a delayed item
   * its due time.
   */
  readonly order: number
  /** The number of this session's calls that have reserved the item. */
  claims: number
  id: Marker | undefined
  key: Marker | undefined
  /** Set once the item has failed, was replaced, or has backed off after crashes. */
  retry: Retry | undefined
  /**
   * For fairness: the logical time at which the item arrived, or became free after its last run in
   * this session. 0 in between.
   */
  waitsSince: number
  /**
   * Set if this session has run the item, or has counted it as a repeat: a further run of the same
   * item (free-items.ts).
   */
  repeat: Repeat | undefined
}

/** An item's node in the heap of free repeats, which is ordered by how long they have waited. */
export interface Repeat extends Slotted {
  readonly entry: IndexEntry
}

export const DELAYED = -1

/**
 * The znode that indexes an item's id or key (markers.ts). A key marker's `slot` is in the wait
 * queue of its key.
 */
export interface Marker extends Slotted {
  readonly name: string
  /**
   * `undefined` while the item is known but the marker's znode is not. For an id marker, the value
   * has no meaning.
   */
  czxid: number | undefined
  entry: IndexEntry | undefined
}

/**
 * The retry state of a failed item. Its `slot` is in the heap of the items whose retry is not due
 * yet.
 */
export interface Retry extends Slotted {
  readonly entry: IndexEntry
  /** The version of the item's znode, which each failure raises. */
  version: number
  /** The time of the last failure, by the leader's clock; 0 if there was none. */
  failedAt: number
  /** The time from `failedAt` until this session takes the item. */
  waitMs: number
  /** The item's version after its latest failure in this session; 0 if it has not failed here. */
  ownVersion: number
  /** The `retryDelay` of the consumer in which that failure happened. */
  ownDelayMs: number
  /** The name of a backoff override that this session could not store. */
  unstored: string | undefined
}

export function priorityOf({ rank }: IndexEntry): number {
  return rank >> 1
}

export function compareEntries(left: IndexEntry, right: IndexEntry): number {
  return left.rank - right.rank || left.order - right.order
}
