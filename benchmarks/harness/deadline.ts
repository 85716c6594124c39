/** Ends a loop of calls after some time. Reading the clock takes as long as a local read. */

const CALLS_PER_READING_MAX = 128
const READING_MS = 0.1

export class Deadline {
  readonly #startMs = performance.now()
  readonly #durationMs: number
  #elapsedMs = 0
  #callsPerReading = 1
  #callsLeft = 0

  constructor(durationMs: number) {
    this.#durationMs = durationMs
  }

  get tookMs(): number {
    return performance.now() - this.#startMs
  }

  /** Reads the clock for each slow call, and rarely for fast ones. */
  allowsCall(): boolean {
    if (--this.#callsLeft > 0) return true
    const { tookMs } = this
    if (tookMs >= this.#durationMs) return false
    const isFast = tookMs - this.#elapsedMs < READING_MS
    const calls = isFast ? 2 * this.#callsPerReading : Math.ceil(this.#callsPerReading / 2)
    this.#callsLeft = this.#callsPerReading = Math.min(calls, CALLS_PER_READING_MAX)
    this.#elapsedMs = tookMs
    return true
  }
}
