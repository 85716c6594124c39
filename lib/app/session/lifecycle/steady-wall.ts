/**
 * The wall clock without its steps back, by which leases are measured.
 *
 * The monotonic clock may stand still while the machine sleeps, and the wall clock shows that time.
 * A step forward looks the same, and counts too. A step back must not cancel a sleep, or give a
 * lease more time. So this clock advances like the monotonic clock, plus everything that the wall
 * clock has gained on it between two readings.
 *
 * A step back and a sleep between the same two readings show only their difference. So when the two
 * clocks have moved apart, the system's uptime tells how long the machine has slept.
 */
import { ignore } from '../../api/ignored-errors.js'
import type { Clock } from './port.js'

/** The clocks differ by up to this much because of their resolutions. */
const JITTER_MS = 20
/** The resolution of the uptime on a system that reports whole seconds. */
const COARSE_MS = 1000
/** The pause after a failure to read the uptime. */
const RETRY_MS = 100

type Clocks = Pick<Clock, 'mono' | 'wall' | 'uptimeMs'>

/** The clocks at a reading of the uptime. */
interface Baseline {
  readonly uptimeMs: number
  readonly mono: number
  readonly offsetMs: number
  /** This clock minus the monotonic clock. */
  readonly aheadMs: number
}

export class SteadyWall {
  readonly #clock: Clocks
  /** The greatest difference between the two clocks since the last step back. */
  #offsetMs = -Infinity
  /** The sum of all steps back, including those that have hidden a sleep. */
  #backMs = 0
  #baseline: Baseline | undefined
  #retryMono = -Infinity

  constructor(clock: Clocks) {
    this.#clock = clock
  }

  now(): number {
    const mono = this.#clock.mono()
    const offsetMs = this.#clock.wall() - mono
    const gainMs = offsetMs - this.#offsetMs
    if (gainMs < -JITTER_MS) this.#backMs -= gainMs
    if (gainMs < -JITTER_MS || gainMs > 0) this.#offsetMs = offsetMs
    const movedMs = Math.abs(this.#offsetMs - (this.#baseline?.offsetMs ?? Infinity))
    if (movedMs > JITTER_MS && mono >= this.#retryMono) this.#countHiddenSleep(mono)
    return mono + this.#offsetMs + this.#backMs
  }

  /** Adds the sleep since the baseline that the wall clock has not shown, and sets a new one. */
  #countHiddenSleep(mono: number): void {
    const uptimeMs = this.#readUptime(mono)
    if (uptimeMs === undefined) return
    const before = this.#baseline
    if (before !== undefined) {
      const sleptMs = uptimeMs - before.uptimeMs - (mono - before.mono)
      const hiddenMs = sleptMs - (this.#offsetMs + this.#backMs - before.aheadMs)
      const isCoarse = uptimeMs % COARSE_MS === 0 && before.uptimeMs % COARSE_MS === 0
      const errorMs = isCoarse ? COARSE_MS : JITTER_MS
      // Rounding alone must not shorten a lease, and must not shorten a sleep either.
      if (hiddenMs > errorMs) this.#backMs += hiddenMs + errorMs
    }
    this.#baseline = {
      uptimeMs,
      // A pause before the reading of the uptime must not be subtracted from the next sleep.
      mono: this.#clock.mono(),
      offsetMs: this.#offsetMs,
      aheadMs: this.#offsetMs + this.#backMs,
    }
  }

  #readUptime(mono: number): number | undefined {
    try {
      return this.#clock.uptimeMs?.()
    } catch (error) {
      ignore(error, "read the system's uptime", 'ERR_SYSTEM_ERROR')
      this.#retryMono = mono + RETRY_MS
      return undefined
    }
  }
}
