/**
 * What a log needs of its table, the deterministic state machine to which each process applies the
 * same batches. Only the commands, their order and the times of their batches may decide what a
 * table contains.
 */
import type { RowFields } from './log-znodes.js'

export interface LogTable {
  /**
   * The timestamp of the latest batch: the leader's wall clock plus `shiftMs`. It never decreases.
   */
  time: number
  /** The sum of all steps by which the leader's clock went back. */
  shiftMs: number
  /** The approximate size of a checkpoint. */
  readonly bytes: number
  readonly rows: { readonly size: number }
  /** Only one snapshot is open at a time. */
  snapshot(): TableSnapshot
}

/** The rows at one moment. Batches are still applied while a checkpoint is written from it. */
export interface TableSnapshot {
  readonly rows: Iterable<RowFields>
  /** Further fields for the head of the checkpoint. */
  readonly head?: object
  /** The ids of the large data in the log that the rows refer to, once all rows have been read. */
  readonly largeIds?: ReadonlySet<string>
  close(): void
}

/** Sets the time for a batch that the leader has written at `wall`. */
export function advanceTime(table: LogTable, wall: number): void {
  table.shiftMs = Math.max(table.shiftMs, table.time - wall)
  table.time = wall + table.shiftMs
}
