/**
 * The wall clock without its steps back, by which leases are measured.
 *
 * The monotonic clock may stand still while the machine sleeps, so only the wall clock shows that
 * time. A step forward looks the same, and counts too. A step back must not cancel a sleep, or give
 * a lease more time. So this clock advances like the monotonic clock, plus everything that the wall
 * clock has gained on it between two readings.
 */

/** The two clocks differ by up to this much because of their resolutions. */
const JITTER_MS = 20

export class SteadyWall {
  /** The greatest difference between the two clocks since the last step back. */
  #offsetMs = -Infinity
  /** The sum of all steps back. */
  #backMs = 0

  /** Returns the time for a reading of both clocks. */
  at(mono: number, wall: number): number {
    const gainMs = wall - mono - this.#offsetMs
    if (gainMs < -JITTER_MS) this.#backMs -= gainMs
    if (gainMs < -JITTER_MS || gainMs > 0) this.#offsetMs = wall - mono
    return mono + this.#offsetMs + this.#backMs
  }
}
