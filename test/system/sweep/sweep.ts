/**
 * Runs trials in several lanes at once, because a trial mostly waits. Each scene first runs without
 * a fault, which shows the calls that can fail in it.
 *
 * The name of a trial is `LAYOUT,DISK,PHASE,CALL,TARGET,N,ERROR,DURATION`.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { compileShim } from '../faults/shim.js'
import { faultsOf } from './faults.js'
import type { Fault } from './faults.js'
import { LAYOUTS, Lane } from './lane.js'
import { PHASES } from './phases.js'
import type { Phase, PhaseName } from './phases.js'
import { DISKS, Trial } from './trial.js'
import type { Outcome, Scene } from './trial.js'

export const SCENES: readonly string[] = LAYOUTS.flatMap((layout) =>
  DISKS.flatMap((disk) =>
    Object.entries<Phase>(PHASES)
      .filter(([, { isAlone }]) => !isAlone || (layout === 'shared' && disk === 'quick'))
      .map(([phase]) => `${layout},${disk},${phase}`),
  ),
)

export interface SweepOptions {
  /** The built checkout whose library the processes run. */
  readonly checkout: string
  readonly lanes: number
  readonly hangMs: number
}

export class Sweep {
  readonly #idle: Lane[]
  readonly #waiting: ((lane: Lane) => void)[] = []
  readonly #faultless = new Map<string, Promise<Outcome>>()

  private constructor(lanes: readonly Lane[]) {
    this.#idle = [...lanes]
  }

  static async start(scope: Scope, { checkout, lanes, hangMs }: SweepOptions): Promise<Sweep> {
    // Programs may not run from /dev/shm.
    const shim = compileShim(temporaryDirectory(scope))
    if (shim === undefined) throw new Error('the sweep needs Linux and the C compiler cc')
    const base = temporaryDirectory(scope, '/dev/shm')
    const port = await freePorts(2 * lanes)
    const all = Array.from({ length: lanes }, (_, index) => {
      const dir = join(base, String(index))
      mkdirSync(dir)
      return new Lane({ dir, checkout, shim, port: port + 2 * index, hangMs })
    })
    scope.teardown(() => Promise.all(all.map((lane) => lane.kill())))
    return new Sweep(all)
  }

  /** Returns the names of the scene's trials. See `faultsOf` for `isExhaustive`. */
  async trialsOf(scene: string, isExhaustive: boolean): Promise<string[]> {
    const { calls } = await this.#withoutFault(scene)
    // What follows a fault of the disk depends neither on the links nor on the disk's speed.
    const hasPairs = isExhaustive || scene.startsWith('shared,quick,')
    return faultsOf(calls, isExhaustive, hasPairs).map(
      ({ call, target, nth, error, duration }) =>
        `${scene},${call},${target},${nth},${error},${duration}`,
    )
  }

  async run(name: string): Promise<Outcome> {
    const [scene, fault] = parse(name)
    const usual = await this.#withoutFault(name.split(',', 3).join())
    return this.#inLane((lane) => new Trial(lane, scene, fault).run(usual))
  }

  async #withoutFault(scene: string): Promise<Outcome> {
    if (!this.#faultless.has(scene))
      this.#faultless.set(
        scene,
        this.#inLane((lane) => new Trial(lane, parse(scene)[0]).run()),
      )
    const outcome = await this.#faultless.get(scene)!
    if (outcome.violation === undefined) return outcome
    throw new Error(`${scene} without a fault: ${outcome.violation}\n${outcome.output}`)
  }

  async #inLane(run: (lane: Lane) => Promise<Outcome>): Promise<Outcome> {
    const lane = this.#idle.pop() ?? (await new Promise<Lane>((take) => this.#waiting.push(take)))
    const outcome = await run(lane)
    const next = this.#waiting.shift()
    if (next === undefined) this.#idle.push(lane)
    else next(lane)
    return outcome
  }
}

function parse(name: string): [Scene, Fault] {
  if (!SCENES.includes(name.split(',', 3).join()))
    throw new Error(`expected a name that begins like ${SCENES[0]}, found ${name}`)
  const [layout, disk, phase, call = '', target = '', nth, error = '', duration = ''] =
    name.split(',')
  const scene = { layout, disk, phase: phase as PhaseName } as Scene
  return [scene, { call, target, nth: Number(nth), error, duration }]
}
