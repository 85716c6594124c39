/**
 * Randomized exponential backoff that keeps many clients from all trying to take the same item. A
 * client that has lost a race waits before its next attempt, and by then usually knows that the
 * item is taken. It waits as long as the lost attempt took, plus a random time whose bound doubles
 * with each loss. A win resets the backoff.
 */
import { Random } from '../../../core/base/random.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Clock, TimerHandle } from '../../../app/session/lifecycle/port.js'

const WAIT_MS_MIN = 4
const WAIT_MS_MAX = 500

export class ContentionBackoff {
  readonly #clock: Clock
  readonly #random: Random
  readonly #onOver: () => void
  #longestMs = 0
  #attemptMs = 0
  #timer: TimerHandle

  constructor({ clock, id }: Coordinator, onOver: () => void) {
    this.#clock = clock
    this.#random = new Random(Number(BigInt.asUintN(48, BigInt(id))))
    this.#onOver = onOver
  }

  get isNeeded(): boolean {
    return this.#longestMs > 0
  }

  report(hasWon: boolean, begunAt: number): void {
    this.#attemptMs = Math.min(this.#clock.mono() - begunAt, WAIT_MS_MAX)
    this.#longestMs = hasWon ? 0 : Math.min(Math.max(2 * this.#longestMs, WAIT_MS_MIN), WAIT_MS_MAX)
    if (hasWon) this.cancel()
  }

  /** Starts a wait, unless one is in progress. */
  begin(): void {
    if (this.#timer !== undefined) return
    const waitMs = this.#attemptMs + this.#random.next() * this.#longestMs
    this.#timer = this.#clock.setTimer(Math.ceil(waitMs), () => {
      this.#timer = undefined
      this.#onOver()
    })
  }

  cancel(): void {
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
  }
}
