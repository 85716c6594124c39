/** What an index keeps of an item and its tags. A backlog has many of these, so they hold nothing that the name tells. */
import type { Slotted } from '../../../core/base/slot-heap.js'

/** Its slot is among the free items. */
export interface Entry extends Slotted {
  readonly name: string
  /** The result of `rankOf`; `DELAYED` for an item with a delay. */
  readonly rank: number
  /** The sequence number; for a temporary item the czxid; for a delayed one the end of its delay. */
  readonly order: number
  /** The calls of this session that are using the item. */
  claims: number
  id: Tag | undefined
  key: Tag | undefined
  retry: Retry | undefined
  /** The logical time of its arrival, or at which it became free after its last run in this session; 0 until then. */
  waitsSince: number
  /** Set if this session has run the item, or has counted it as a repeat (free-items.ts). */
  repeat: Repeat | undefined
}

/** Its slot is among the free repeats, ordered by how long they have waited. */
export interface Repeat extends Slotted {
  readonly entry: Entry
}

export const DELAYED = -1

/** Its slot is in the line of its key. */
export interface Tag extends Slotted {
  readonly name: string
  /** `undefined` while only the item is known. For an id, the number means nothing. */
  czxid: number | undefined
  entry: Entry | undefined
}

/** The failures of an item. Its slot is among the items whose retry is not due. */
export interface Retry extends Slotted {
  readonly entry: Entry
  version: number
  /** By the leader's clock. */
  failedAt: number
  /** The time from `failedAt` until this session takes the item. */
  waitMs: number
  /** The version after the latest failure in this session; 0 for none. */
  ownVersion: number
  /** The retry delay of that failure's consumer. */
  ownDelayMs: number
}

export function priorityOf({ rank }: Entry): number {
  return rank >> 1
}

export function compareEntries(left: Entry, right: Entry): number {
  return left.rank - right.rank || left.order - right.order
}
