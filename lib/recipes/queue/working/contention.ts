/**
 * A randomized exponential backoff that keeps idle clients from all trying to take each new job,
 * because every client reads every batch. A client that has lost a race waits before its next
 * `take`, and by then usually knows that the job is gone. It waits as long as the lost `take` took,
 * plus a random time whose bound doubles with each loss. A win resets the backoff.
 */
import { Random } from '../../../core/base/random.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Clock } from '../../../app/session/lifecycle/port.js'

const WAIT_MS_MIN = 4
const WAIT_MS_MAX = 500

export class Contention {
  readonly #clock: Clock
  readonly #random: Random
  #boundMs = 0
  #takeMs = 0
  #until: number | undefined

  constructor({ clock, id }: Coordinator) {
    this.#clock = clock
    this.#random = new Random(Number(BigInt.asUintN(48, BigInt(id))))
  }

  /** Starts the wait unless it has begun, and returns its rest. */
  restMs(): number {
    if (this.#boundMs === 0) return 0
    const now = this.#clock.mono()
    this.#until ??= now + this.#takeMs + this.#random.next() * this.#boundMs
    return this.#until - now
  }

  /** The next free job gets a wait of its own. */
  onNoFreeJob(): void {
    this.#until = undefined
  }

  onTake(hasWon: boolean, begunAt: number): void {
    this.#takeMs = Math.min(this.#clock.mono() - begunAt, WAIT_MS_MAX)
    this.#boundMs = hasWon ? 0 : Math.min(Math.max(2 * this.#boundMs, WAIT_MS_MIN), WAIT_MS_MAX)
    this.#until = undefined
  }
}
