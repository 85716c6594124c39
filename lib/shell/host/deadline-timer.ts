/** The timer for a replica's deadline, which changes with almost every message. */
import { mono } from './clock.js'

/** Node.js timers count whole milliseconds, and may fire this much too early. */
const EARLY_MS = 1
/** The timer is not reset if the deadline moves later by less than this. */
const KEPT_MS = 100

export class DeadlineTimer {
  readonly #fire: () => void
  #timer: NodeJS.Timeout | undefined
  /** The deadline for which the timer is set. */
  #at = Infinity

  /** @param fire May be called before the deadline, which must then be set again. */
  constructor(fire: () => void) {
    this.#fire = () => {
      this.#at = Infinity
      fire()
    }
  }

  /** @param deadline Monotonic ms. `Infinity` stops the timer. */
  set(deadline: number): void {
    if (deadline >= this.#at && deadline < this.#at + KEPT_MS) return
    clearTimeout(this.#timer)
    this.#at = deadline
    if (deadline === Infinity) return
    this.#timer = setTimeout(this.#fire, Math.ceil(Math.max(0, deadline - mono())) + EARLY_MS)
  }
}
