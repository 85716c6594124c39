/** The delays before failed background work starts again. */

const DELAY_MS = 1000
const DELAY_MS_MAX = 30_000

/** Doubles up to the maximum, and is reset after a run that has lasted as long as that maximum. */
export class Backoff {
  #delayMs = 0

  /** Returns the delay after a run that has failed after `runMs`. */
  nextMs(runMs: number): number {
    const doubledMs = runMs >= DELAY_MS_MAX ? 0 : 2 * this.#delayMs
    return (this.#delayMs = Math.min(Math.max(doubledMs, DELAY_MS), DELAY_MS_MAX))
  }
}
