/**
 * Keeps many clients from all trying to take the same item. A client that has lost a race waits for a random time before
 * its next attempt, and by then it mostly knows that the item is taken. The longest wait doubles with each loss, and a
 * win ends it.
 */
import { Random } from '../../core/base/random.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Clock, TimerHandle } from '../../app/session/port.js'

const WAIT_MS_MIN = 4
const WAIT_MS_MAX = 500

export class Backoff {
  readonly #clock: Clock
  readonly #random: Random
  readonly #onOver: () => void
  #longestMs = 0
  #timer: TimerHandle

  constructor({ clock, id }: Coordinator, onOver: () => void) {
    this.#clock = clock
    this.#random = new Random(Number(BigInt.asUintN(48, BigInt(id))))
    this.#onOver = onOver
  }

  get isNeeded(): boolean {
    return this.#longestMs > 0
  }

  report(hasWon: boolean): void {
    this.#longestMs = hasWon ? 0 : Math.min(Math.max(2 * this.#longestMs, WAIT_MS_MIN), WAIT_MS_MAX)
    if (hasWon) this.cancel()
  }

  /** Begins a wait, unless one is running. */
  begin(): void {
    this.#timer ??= this.#clock.setTimer(Math.round(this.#random.next() * this.#longestMs), () => {
      this.#timer = undefined
      this.#onOver()
    })
  }

  cancel(): void {
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
  }
}
