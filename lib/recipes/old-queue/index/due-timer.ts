/**
 * A timer that fires at a time of the leader's clock. It estimates that clock from both local
 * clocks, because the monotonic clock stops while the machine sleeps, and the wall clock can be set
 * back. The later estimate is used: if the timer fires too early, the leader's response corrects
 * it.
 */
import type { Clock, TimerHandle } from '../../../app/session/lifecycle/port.js'
import { withoutContext } from '../../../app/api/caller-context.js'

/** The timer fires at least this often, and so notices a step of the clock. */
export const TICK_MS = 30_000

/** The clocks of two leaders may differ by this much without counting as wrong. */
const SKEW_MS_MAX = 60_000

/** True if a timestamp of a leader shows that the clock was set back since. */
export function isInFuture(timestamp: number, now: number): boolean {
  return timestamp > now + SKEW_MS_MAX
}

export class DueTimer {
  readonly #clock: Clock
  readonly #onFire: () => void
  #monoOffsetMs = 0
  #wallOffsetMs = 0
  #timer: TimerHandle
  /** By the monotonic clock. */
  #firesAt = Infinity

  constructor(clock: Clock, onFire: () => void) {
    this.#clock = clock
    this.#onFire = onFire
    this.correct(clock.wall())
  }

  /** The estimated time of the leader's clock. */
  get now(): number {
    const clock = this.#clock
    return Math.max(clock.mono() + this.#monoOffsetMs, clock.wall() + this.#wallOffsetMs)
  }

  /** Sets the estimate. Call it with the time of a txn that was just answered. */
  correct(leaderTime: number): void {
    this.#monoOffsetMs = leaderTime - this.#clock.mono()
    this.#wallOffsetMs = leaderTime - this.#clock.wall()
  }

  /** Moves the estimate forward, never back. So it accepts the time of any txn, however old. */
  advance(leaderTime: number): void {
    if (leaderTime > this.now) this.correct(leaderTime)
  }

  /** Makes the timer fire at `dueAt` or earlier. */
  fireBy(dueAt: number): void {
    const restMs = Math.min(Math.max(Math.ceil(dueAt - this.now), 0), TICK_MS)
    const firesAt = this.#clock.mono() + restMs
    if (firesAt >= this.#firesAt - 1) return
    this.cancel()
    this.#firesAt = firesAt
    this.#timer = withoutContext(() =>
      this.#clock.setTimer(restMs, () => {
        this.cancel()
        this.#onFire()
      }),
    )
  }

  cancel(): void {
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
    this.#firesAt = Infinity
  }
}
