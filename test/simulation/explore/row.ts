/** The options of an explored ensemble, and the layout of its state as a row of numbers. */
import type { Entry } from '../../../lib/core/zab/entry.js'
import type { MachineKind } from './machine.js'

/** The remaining numbers of faults and client requests. */
export interface Budget {
  readonly crashes: number
  readonly breaks: number
  readonly stalls: number
  readonly asks: number
  /** How often a member may begin to lead, if elections are replaced by arbitrary choices. */
  readonly elections: number
}

export interface WorldOptions {
  readonly kind: MachineKind
  /** The initial voters. */
  readonly voterIds: readonly number[]
  /** The clients' requests, in order. */
  readonly requests: readonly string[]
  /** True if a member may get a new link before it has noticed that the old one broke. */
  readonly overlap: boolean
  /**
   * Elections are random: a looking member may begin to lead, or to follow any leader, at any
   * moment. So safety that holds here holds for every election algorithm. Of its messages only the
   * notice that a member looks again is modelled.
   */
  readonly oracle: boolean
  /** A name that no two decided entries may share. */
  readonly proposedOnce: (entry: Entry<unknown>) => string | undefined
}

/** The maximum number of members. */
export const MEMBERS = 4
const PAIRS = 6
/** The disk of a member that does not exist. */
export const NO_IMAGE = -1

/**
 * The members, their disks, their write queues, their links (pair.ts), the history and the budget.
 * It is a plain array, because V8 allocates a typed array of over 64 bytes slowly, outside its
 * heap.
 */
export type Row = number[]
export const IMAGE: number = MEMBERS
export const QUEUE: number = 2 * MEMBERS
export const PAIR: number = 3 * MEMBERS
export const PAST: number = PAIR + PAIRS
export const BUDGET: number = PAST + 1
export const WIDTH: number = BUDGET + 1

export function at(row: Row, index: number): number {
  return row[index] ?? 0
}
