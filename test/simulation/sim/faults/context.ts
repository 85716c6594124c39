/** The context of one fault: the world, its own random generator, and a way to report the fault. */
import type { Random } from '../../../../lib/core/base/random.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import type { World } from '../../../../lib/testing/world.js'
import type { Experiment } from '../experiment.js'
import type { Budget } from './budget.js'

/** Injects a fault, now or later, and reports it. Reports nothing if the fault has no target. */
export type Inject = (context: FaultContext) => void

export interface SceneOptions {
  readonly experiment: Experiment
  readonly budget: Budget
  readonly kind: string
  readonly number: number
  readonly random: Random
  readonly isOver: () => boolean
}

/** A replica that died with its host is back within this time. */
const RESTART_MS = 1500

export class FaultContext {
  readonly experiment: Experiment
  readonly world: World
  readonly budget: Budget
  /** Only this fault uses the generator, so skipping the fault does not change the others. */
  readonly random: Random
  readonly #kind: string
  readonly #number: number
  readonly #isOver: () => boolean

  constructor({ experiment, budget, kind, number, random, isOver }: SceneOptions) {
    this.experiment = experiment
    this.world = experiment.world
    this.budget = budget
    this.random = random
    this.#kind = kind
    this.#number = number
    this.#isOver = isOver
  }

  /** The silence after which a follower leaves its leader. */
  get silenceMs(): number {
    return this.world.options.timing.silenceMs
  }

  /** Reports that the fault has happened. */
  tell(what: string): void {
    const { world, experiment } = this
    experiment.count(this.#kind, 1)
    world.trace.add(world.now, this.#kind, [this.#number], () => `*** #${this.#number} ${what}`)
  }

  /** Runs a later part of the fault, unless the world is healed by then. */
  after(ms: number, run: () => void): void {
    this.world.scheduler.after(ms, () => {
      if (this.#isOver()) return
      run()
      this.world.scheduler.isTouched = true
    })
  }

  shuffled<T>(things: readonly T[]): T[] {
    return things
      .map((thing) => ({ thing, at: this.random.next() }))
      .sort((left, right) => left.at - right.at)
      .map(({ thing }) => thing)
  }

  machine(): Machine {
    return this.random.pick(this.world.machines)
  }

  /**
   * True if the budget allows the end of the machine's process and of all replicas that it hosts.
   */
  mayKill(machine: Machine): boolean {
    return [machine, ...this.world.sharing(machine)].every((each) => this.budget.mayRestart(each))
  }

  /**
   * Kills the machine's process, if it has one and the budget allows it. Its hosted replicas get
   * their own processes after a while.
   */
  kill(machine: Machine): boolean {
    if (!this.mayKill(machine)) return false
    const others = this.world.sharing(machine).filter((each) => each !== machine)
    const isKilled = this.world.kill(machine, this.random.chance(0.3) ? this.silenceMs * 3 : 1)
    for (const other of others) this.startAfter(other, this.random.integer(RESTART_MS))
    return isKilled
  }

  startAfter(machine: Machine, ms: number): void {
    this.after(ms, () => {
      if (machine.process === undefined) this.world.start(machine)
    })
  }

  /** Draws a pause. Some are short, and some exceed the timeouts. */
  pauseMs(): number {
    return this.random.chance(0.5)
      ? this.random.integer(200)
      : this.random.integer(this.silenceMs * 3)
  }
}
