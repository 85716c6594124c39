/**
 * Runs one seeded random program on two builds, and returns what a program can observe differently.
 */
import { isDeepStrictEqual } from 'node:util'
import { Random } from '../../../lib/core/base/random.js'
import type { Build } from '../../system/releases/builds.js'
import * as jobSteps from './job-steps.js'
import * as orderSteps from './order-steps.js'
import { openStage } from './stage.js'
import type { StageKind } from './stage.js'
import * as stateSteps from './state-steps.js'
import { Step, caller, codeIn } from './step.js'

const STEPS = Object.entries({ ...stateSteps, ...jobSteps, ...orderSteps })
/** Each program has every kind of step this often, in a random order. */
const REPEATS = 2

export interface Difference {
  /** The kind of step, and what was observed. */
  readonly label: string
  readonly older: unknown
  readonly newer: unknown
}

export interface Comparison {
  readonly observations: number
  readonly differences: readonly Difference[]
}

export async function compare(
  older: Build,
  newer: Build,
  kind: StageKind,
  seed: number,
): Promise<Comparison> {
  const recipes = (await import(`${older.library}recipes/index.js`)) as {
    Queue: { prototype: object }
  }
  const managesQueues = 'runNow' in recipes.Queue.prototype
  const before = await observe(older, kind, seed, managesQueues)
  const after = await observe(newer, kind, seed, managesQueues)
  const labels = [...new Set([...before.keys(), ...after.keys()])]
  const all = labels.map((label) => ({ label, older: before.get(label), newer: after.get(label) }))
  return {
    observations: all.length,
    differences: all.filter((each) => !isDeepStrictEqual(each.older, each.newer)),
  }
}

async function observe(
  build: Build,
  kind: StageKind,
  seed: number,
  managesQueues: boolean,
): Promise<Map<string, unknown>> {
  const random = new Random(seed)
  const program = Array.from({ length: REPEATS }, () => STEPS)
    .flat()
    .map((step) => ({ step, place: random.uint32() }))
    .sort((left, right) => left.place - right.place)
  const steps = new Map<string, Step>()
  const stage = await caller.run('the first caller', () =>
    openStage(build, kind, (error, { name }) => steps.get(name)?.errors.push(codeIn(error))),
  )
  const seen = new Map<string, unknown>()
  try {
    for (const [
      at,
      {
        step: [title, run],
      },
    ] of program.entries()) {
      const step = new Step(stage, random.fork(`step ${at}`), `${title}-${at}`, managesQueues)
      steps.set(step.name, step)
      await run(step)
      for (const [label, value] of step.seen)
        seen.set(`${step.name}: ${label}`, structuredClone(value))
    }
  } finally {
    await stage.close()
  }
  return seen
}
