/**
 * A token bucket: events pass at once while they are rare, and once per interval under sustained
 * demand.
 */

/** After a quiet time, this many events in a row may happen at once. */
export const BURST_EVENTS = 16

export class Throttle {
  #opensAt = -Infinity

  /** The earliest time of the next event. It is at most one interval after the last event. */
  get opensAt(): number {
    return this.#opensAt
  }

  /** Returns true if an event may happen now, and then counts it. */
  take(now: number, intervalMs: number): boolean {
    if (now < this.#opensAt) return false
    const earliest = now - (BURST_EVENTS - 1) * intervalMs
    this.#opensAt = Math.max(this.#opensAt, earliest) + intervalMs
    return true
  }
}
