/**
 * The faults of clocks in a run of a recipe, on replicas and clients: wall clocks step in both
 * directions, and the monotonic clock of a paused process stands still, as in a machine's sleep.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { Random } from '../../../../lib/core/base/random.js'
import { ViewHost } from '../../../../lib/testing/view-host.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { stepClock } from '../support.js'
import type { Trial, User } from './frame.js'

/** Some are shorter than a lease, and some longer than a session timeout. */
const STEPS_MS = [-3_600_000, -2000, -400, 200, 400, 800, 2000, 3_600_000]
const BETWEEN_MS = [200, 600, 2000]

export class Clocks {
  readonly #trial: Trial
  readonly #dice: Random
  readonly #counts: Record<string, number>
  readonly #meanMs: number
  readonly #sleeps: boolean
  /** The processes that were not awake at the last tick. */
  #paused = new Set<number>()

  /** @param counts Gets the number of faults of each kind. */
  constructor(trial: Trial, dice: Random, counts: Record<string, number>) {
    this.#trial = trial
    this.#dice = dice
    this.#counts = counts
    this.#meanMs = dice.pick(BETWEEN_MS)
    this.#sleeps = dice.chance(0.5)
  }

  /** Causes the faults of the `ms` that have just passed. */
  tick(ms: number, users: readonly User<Coordinator>[]): void {
    const paused = new Set(users.map(({ process }) => process))
    for (const process of paused) {
      if (this.#trial.isAwake(process)) paused.delete(process)
      else if (this.#sleeps && this.#paused.has(process)) this.#sleep(ms, users, process)
    }
    this.#paused = paused
    if (users.length > 0 && this.#dice.chance(ms / this.#meanMs))
      this.#step(this.#dice.pick(users).session, this.#dice.pick(STEPS_MS))
  }

  #step(session: Coordinator, ms: number): void {
    const leftMs = session.alive ? session.scope.core.leaseUntil - session.clock.mono() : -Infinity
    stepClock(session, ms)
    this.#count(ms < 0 ? 'step back' : 'step forward')
    // This also reads the clock. A step back and a sleep between two readings look like one step.
    if (!session.alive && leftMs > Math.max(ms, 0) + 2)
      this.#trial.fail(`a step of ${ms} ms has ended a lease that had ${leftMs} ms left`)
  }

  #sleep(ms: number, users: readonly User<Coordinator>[], process: number): void {
    const { session } = users.find((user) => user.process === process)!
    if (session.clock instanceof ViewHost) session.clock.slept(ms)
    if (session.clock instanceof ClientMachine) session.clock.sleptMs += ms
    void session.alive
    this.#count('ticks of sleep')
  }

  #count(kind: string): void {
    this.#counts[kind] = (this.#counts[kind] ?? 0) + 1
  }
}
