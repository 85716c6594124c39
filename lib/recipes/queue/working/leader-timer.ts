/** A timer for a time of a queue's table, which follows the leader's clock. */
import { withoutContext } from '../../../app/api/caller-context.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Clock, TimerHandle } from '../../../app/session/lifecycle/port.js'
import type { OpenQueue } from '../stored/open-queue.js'

/** While the timer is set, the leader's clock is read this often, because it may be adjusted. */
const CLOCK_MS = 30_000
/** The timer is set again if a reading of that clock shows that it would be this late. */
const LATE_MS_MAX = 10

export class LeaderTimer {
  /** False until a write has shown the leader's clock. */
  hasReadClock = false
  readonly #clock: Clock
  readonly #queue: OpenQueue
  readonly #onFire: () => void
  #timer: TimerHandle
  #at = Infinity
  /** `copy.aheadMs` when the timer was set. */
  #aheadMs = 0

  /** @param onFire It may be called early, and must then set the timer again. */
  constructor({ clock }: Coordinator, queue: OpenQueue, onFire: () => void) {
    this.#clock = clock
    this.#queue = queue
    this.#onFire = onFire
  }

  /** @param at `Infinity` clears the timer. */
  set(at: number): void {
    const { copy, writes } = this.#queue
    if (!this.hasReadClock && at < Infinity && !writes.isBusy) {
      this.hasReadClock = true
      withoutContext(() => writes.publishLeaderTime())
    }
    if (at === this.#at && copy.aheadMs - this.#aheadMs < LATE_MS_MAX) return
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
    this.#at = at
    this.#aheadMs = copy.aheadMs
    if (at === Infinity) return
    const waitMs = Math.max(Math.ceil(at - copy.now()), 0)
    const fire = (): void => {
      this.set(Infinity)
      if (waitMs > CLOCK_MS) writes.publishLeaderTime()
      this.#onFire()
    }
    this.#timer = withoutContext(() => this.#clock.setTimer(Math.min(waitMs, CLOCK_MS), fire))
  }
}
