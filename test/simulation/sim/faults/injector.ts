/**
 * Injects faults at random moments, at the rates in the options. Each fault has a number and its
 * own random generator, which depend only on the seed. So one fault can be skipped without changing
 * the others.
 */
import type { Random } from '../../../../lib/core/base/random.js'
import type { Experiment } from '../experiment.js'
import { adopt, decline } from './adoption.js'
import { ambush } from './ambush.js'
import { loseMajority } from './majority-loss.js'
import { Budget } from './budget.js'
import { crashAtGrowth, divideAtChange } from './changes.js'
import { wallFreeze, wallJump } from './clocks.js'
import { oldCopy, rot, wipe } from './databases.js'
import { disturbDirectLink } from './direct-links.js'
import { failFsync, fillDisk, slowDisk, stallDisk } from './disks.js'
import { FAULT_KINDS } from './kinds.js'
import type { FaultKind } from './kinds.js'
import { breakLink, flapLink, garbleTxn, halfOpenLink, slowLink, stallLink } from './links.js'
import { bridge, cutPairs, isolateLeader, partition, ring, swizzle } from './partitions.js'
import { lagView, pauseProcess, pauseReplica, pauseView } from './pauses.js'
import { close, crash, crashInside, crashLoop, endView, powerCut } from './processes.js'
import { FaultContext } from './context.js'
import type { Inject } from './context.js'
import { visit } from './visits.js'

const INJECT: Readonly<Record<FaultKind, Inject>> = {
  crash,
  crashInside,
  crashLoop,
  powerCut,
  ambush,
  close,
  adopt,
  visit,
  pauseReplica,
  pauseView,
  pauseProcess,
  lagView,
  endView,
  breakLink,
  halfOpenLink,
  stallLink,
  slowLink,
  flapLink,
  garbleTxn,
  partition,
  cutPairs,
  isolateLeader,
  bridge,
  ring,
  swizzle,
  slowDisk,
  stallDisk,
  failFsync,
  fillDisk,
  wipe,
  rot,
  oldCopy,
  wallJump,
  wallFreeze,
}

export class Faults {
  readonly #experiment: Experiment
  readonly #random: Random
  readonly #budget: Budget
  readonly #skipped: ReadonlySet<number>
  #numbers = 0
  #isOver = false
  /** True if a majority was lost. Then no cluster may form. */
  isMajorityLost = false

  constructor(experiment: Experiment, random: Random) {
    this.#experiment = experiment
    this.#random = random
    this.#budget = new Budget(experiment.world, experiment.decided)
    this.#skipped = new Set(experiment.options.skippedFaults)
  }

  /** Faults have the numbers from 1 to this. */
  get count(): number {
    return this.#numbers
  }

  start(): void {
    const { faults, losesMajority, faultMs, voterChanges, hasDirectLinks } =
      this.#experiment.options
    for (const kind of FAULT_KINDS)
      this.#schedule(kind, INJECT[kind], faults[kind], this.#random.fork(kind), 1)
    const changes = this.#random.fork('changes')
    const meanMs = voterChanges > 0 ? changes.pick([300, 1500, Infinity]) : Infinity
    this.#schedule('divideAtChange', divideAtChange, meanMs, changes, 1)
    const growth = this.#random.fork('growth')
    const growthMs = voterChanges > 0 ? growth.pick([300, 300, 1500, Infinity]) : Infinity
    this.#schedule('crashAtGrowth', crashAtGrowth, growthMs, growth, 1)
    const direct = this.#random.fork('direct links')
    const directMs = hasDirectLinks === true ? direct.pick([300, 1500, Infinity]) : Infinity
    this.#schedule('disturbDirectLink', disturbDirectLink, directMs, direct, 1)
    if (!losesMajority) return
    const random = this.#random.fork('majority')
    this.#experiment.scheduler.after(faultMs * (0.3 + 0.6 * random.next()), () => {
      if (this.#isOver) return
      const context = this.#context('loseMajority', random)
      this.isMajorityLost = context !== undefined && loseMajority(context)
    })
  }

  /**
   * Stops the faults and repairs their effects. @returns True ms after which no process ends any
   * more.
   */
  heal(): number {
    this.#isOver = true
    const { world } = this.#experiment
    world.network.heal()
    for (const machine of world.machines) {
      machine.slowUntil = 0
      machine.stalledUntil = 0
      machine.diskFault = undefined
      machine.garble = undefined
      machine.frozenWall = undefined
      for (const view of machine.process?.views ?? []) view.resume()
      machine.process?.resume()
      if (machine.process !== undefined) machine.process.plannedCrash = undefined
    }
    for (const machine of world.machines)
      if (machine.process?.isAlive === false) world.kill(machine, 1)
    for (const machine of world.machines) if (machine.process === undefined) world.start(machine)
    world.scheduler.isTouched = true
    const isLast = this.#experiment.options.leavesOne && !this.isMajorityLost
    return isLast ? decline(world, this.#budget) : world.now
  }

  #schedule(
    kind: string,
    inject: Inject,
    meanMs: number,
    random: Random,
    occurrence: number,
  ): void {
    if (meanMs === Infinity) return
    this.#experiment.scheduler.after(meanMs * 2 * random.next(), () => {
      if (this.#isOver) return
      const context = this.#context(kind, random.fork(`${occurrence}`))
      if (context !== undefined) inject(context)
      this.#experiment.scheduler.isTouched = true
      this.#schedule(kind, inject, meanMs, random, occurrence + 1)
    })
  }

  /** Returns the context of the next fault; `undefined` if that fault is skipped. */
  #context(kind: string, random: Random): FaultContext | undefined {
    this.#numbers += 1
    if (this.#skipped.has(this.#numbers)) return undefined
    return new FaultContext({
      experiment: this.#experiment,
      budget: this.#budget,
      kind,
      number: this.#numbers,
      random,
      isOver: () => this.#isOver,
    })
  }
}
