/**
 * Decides whether a disk is slow. A quick disk is synced in the replica's thread, which is the
 * fastest way. But meanwhile that thread reads no acknowledgement and answers no ping. So after one
 * slow write, the disk is synced in the background until it is quick again.
 */

/** A write that takes this long is slow. */
export const SLOW_WRITE_MS = 100
/** After a slow write, the disk counts as slow for this multiple of its time. */
const HOLD_FACTOR = 10
const HOLD_MS_MAX = 60_000
/**
 * The operator is told after this many writes in a row that took `REPORTED_MS` each. A single one
 * may only show that the process was suspended.
 */
const REPORTED_WRITES = 2
const REPORTED_MS = 400

export class DiskSpeed {
  /** True from a slow write until a quick one at or after `heldUntil`. */
  isSlow = false
  /** True once the disk is so slow that the operator must know, until `isSlow` ends. */
  isReported = false
  /** Monotonic ms. Work that would block the thread, such as a checkpoint, waits until then. */
  heldUntil: number = -Infinity
  #verySlowWrites = 0

  /** Records a write that has just ended. */
  record(now: number, writeMs: number): void {
    if (writeMs >= SLOW_WRITE_MS) {
      const holdMs = Math.min(writeMs * HOLD_FACTOR, HOLD_MS_MAX)
      this.heldUntil = Math.max(this.heldUntil, now + holdMs)
    }
    this.isSlow = now < this.heldUntil
    this.#verySlowWrites = writeMs >= REPORTED_MS ? this.#verySlowWrites + 1 : 0
    this.isReported = this.isSlow && (this.isReported || this.#verySlowWrites >= REPORTED_WRITES)
  }
}
