/**
 * Draws the workload of one seed. Each feature is left out of many seeds, so that the others meet
 * each other more often.
 */
import { codeOf } from '../../../../lib/core/base/kind.js'
import { Random } from '../../../../lib/core/base/random.js'
import type { Retention, RetryOptions } from './model.js'

const OPERATIONS = [
  'get',
  'list',
  'counts',
  'isPaused',
  'pause',
  'timed pause',
  'retryAll',
  'clear',
  'dead letter',
] as const

export type Operation = (typeof OPERATIONS)[number]

export interface Scenario {
  /** The time with faults. */
  readonly faultMs: number
  /** The time after the faults in which progress is checked. */
  readonly steadyMs: number
  readonly replicas: number
  readonly resume: boolean
  readonly networkLatencyMs: number
  /** The greatest difference between two wall clocks. */
  readonly clockSkewMs: number

  readonly way: 'consume' | 'takeLocked' | 'take'
  readonly consumers: number
  /** True if consumers stop now and then, so that there are times without any. */
  readonly hasTurnover: boolean
  readonly retries: RetryOptions
  readonly concurrency: number
  readonly timeout: number | undefined
  readonly rate: { readonly limit: number; readonly interval: number } | undefined
  /** The mean time of a job. */
  readonly jobMs: number

  /** The numbers of ids and keys in use, and of ids that are replaced all the time. */
  readonly ids: number
  readonly keys: number
  readonly busyIds: number
  /** The greatest number of items that are put at once. */
  readonly batchMax: number
  readonly operations: readonly Operation[]
  /** The chance of each feature. */
  readonly chances: Readonly<Record<Feature, number>>
  /** Set if jobs draw their own `maxRetryDelay` from these. */
  readonly maxRetryDelays?: readonly (number | undefined)[]
  /** Set if the program uses results, progress and the cancellation of running jobs. */
  readonly outcomes?: {
    /** Each worker draws its `keepCompleted` from these. */
    readonly retentions: readonly (Retention | undefined)[]
    readonly chances: Readonly<Record<OutcomeFeature, number>>
  }
  /** Set if the program uses names, bulk adds, updates, removals in any state, and listeners. */
  readonly extras?: {
    /** Each job draws its name from these, and each worker the names that it knows. */
    readonly jobNames: readonly (string | undefined)[]
    readonly workerNames: readonly (readonly string[] | undefined)[]
    readonly chances: Readonly<Record<ExtraFeature, number>>
  }
}

export type ExtraFeature = 'putAll' | 'maxLength' | 'update' | 'purge'

export type OutcomeFeature = 'result' | 'progress' | 'cancelRunning' | 'acknowledge' | 'clear'

type Feature =
  // Of a call in a burst.
  | 'cancel'
  | 'runNow'
  // Of a put.
  | 'id'
  | 'key'
  | 'replace'
  | 'delay'
  | 'priority'
  | 'ownRetries'
  | 'timeout'
  // Of a burst or a batch: its receiver is down, so all attempts fail.
  | 'outage'
  // Of a run.
  | 'fail'
  | 'requeue'
  | 'bury'
  | 'followUp'

/** Two seeds of five have `outcomes`, each third one `extras`, and each fourth `maxRetryDelays`. */
export function scenarioOf(seed: number): Scenario {
  const dice = new Random(seed).fork('scenario')
  const plain = basicScenario(dice)
  const basic = seed % 4 === 0 ? withMaxRetryDelays(plain, dice.fork('maxRetryDelay')) : plain
  const hasExtras = seed % 3 === 0
  const hasOutcomes = seed % 5 === 0 || seed % 5 === 3 || (hasExtras && seed % 5 === 1)
  const scenario = hasOutcomes ? withOutcomes(basic, dice) : basic
  return hasExtras ? withExtras(scenario, dice) : scenario
}

/** The bounds are below the first backoff, between two backoffs, or never reached. */
function withMaxRetryDelays(scenario: Scenario, dice: Random): Scenario {
  const { retries, chances } = scenario
  return {
    ...scenario,
    retries: { ...retries, maxRetryDelay: dice.pick([undefined, 0, 30, 70, 450]) },
    chances: { ...chances, fail: Math.max(chances.fail, 0.15) },
    maxRetryDelays: [undefined, undefined, undefined, 0, 35, 1000, Infinity],
  }
}

function withExtras(scenario: Scenario, dice: Random): Scenario {
  const { way, outcomes, consumers } = scenario
  const hasNames = way === 'consume' && dice.chance(0.7)
  const keepsNothing = outcomes !== undefined && dice.chance(0.6)
  return {
    ...scenario,
    ...(keepsNothing && { outcomes: { ...outcomes, retentions: [undefined] } }),
    consumers: hasNames ? Math.max(consumers, 2) : consumers,
    extras: {
      jobNames: dice.pick([
        ['a', 'b'],
        ['a', 'a', 'a', 'b', 'b', 'b', 'c', undefined],
      ]),
      workerNames: hasNames ? [['a'], ['b'], ['a', 'b'], ['b', 'c', 'a'], undefined] : [undefined],
      chances: {
        putAll: dice.pick([0.1, 0.3]),
        maxLength: dice.pick([0.5, 0.9]),
        update: way === 'consume' ? dice.pick([0.2, 0.8]) : 0,
        purge: dice.pick([0, 0.1, 0.3]),
      },
    },
  }
}

function withOutcomes(scenario: Scenario, dice: Random): Scenario {
  const { way, retries, chances } = scenario
  const first = dice.pick(RETENTIONS)
  const second = dice.pick([first, first, dice.pick(RETENTIONS), undefined])
  return {
    ...scenario,
    retries: dice.chance(0.5) ? { ...retries, retryDelay: computeRetryDelay } : retries,
    chances: { ...chances, id: Math.max(chances.id, 0.5) },
    outcomes: {
      retentions: way === 'consume' ? [first, second] : [undefined],
      chances: {
        result: dice.pick([0.2, 0.7]),
        progress: dice.pick([0, 0.3, 1]),
        cancelRunning: dice.pick([0, 0.2, 0.6]),
        acknowledge: dice.pick([0, 0.2]),
        clear: dice.pick([0, 0.1]),
      },
    },
  }
}

/** It depends on both arguments, and differs from each exponential backoff. */
function computeRetryDelay(attempt: number, error: unknown): number {
  return [90, 400, 0][attempt % 3]! + (codeOf(error) === 'ETIMEDOUT' ? 250 : 0)
}

function basicScenario(dice: Random): Scenario {
  const sometimes = (...values: number[]): number => (dice.chance(0.5) ? dice.pick(values) : 0)
  const way = dice.pick(['consume', 'consume', 'consume', 'consume', 'takeLocked', 'take'] as const)
  const hasRate = way === 'consume' && dice.chance(0.25)
  const consumers = dice.pick([1, 1, 2, 3])
  const concurrency = way === 'consume' ? dice.pick([1, 1, 2, 3]) : 1
  // The consumers finish from 3 to 9 jobs in a second, unless the jobs are instant.
  const jobMs = dice.chance(0.15) ? 3 : consumers * concurrency * dice.pick([110, 200, 330])
  const faultMs = dice.pick([0, 0, 2000, 7000, 7000])
  return {
    faultMs,
    // A job needs more than 4 s to starve.
    steadyMs: faultMs === 0 ? 12_000 : faultMs === 2000 ? 8000 : 1500,
    replicas: dice.pick(faultMs === 0 ? [1, 1, 3] : [1, 3, 3]),
    resume: dice.chance(0.5),
    networkLatencyMs: dice.pick([1, 1, 3, 10]),
    // A new rate limiter goes by the wall clocks. Its own property has wrong ones.
    clockSkewMs: hasRate ? 0 : sometimes(300, 1500),
    way,
    consumers,
    hasTurnover: dice.chance(0.3),
    retries: {
      attempts: dice.pick([1, 2, 3, 20, 20]),
      retryDelay: dice.pick([0, 20, 50, 300]),
      deaths: dice.pick([1, 2, 5, Infinity]),
    },
    concurrency,
    timeout: dice.chance(0.25) ? Math.ceil(1.5 * jobMs) : undefined,
    rate: hasRate ? dice.pick(RATES) : undefined,
    jobMs,
    ids: dice.pick([2, 4, 12]),
    keys: dice.pick([1, 3, 8]),
    busyIds: dice.chance(0.35) ? Math.min(consumers * concurrency + dice.range(1, 2), 5) : 0,
    batchMax: sometimes(8, 20),
    operations: OPERATIONS.filter(() => dice.chance(0.5)),
    chances: {
      cancel: sometimes(0.1, 0.3),
      runNow: sometimes(0.1, 0.2),
      id: dice.pick([0, 0.3, 0.6, 0.8]),
      key: dice.pick([0, 0.3, 0.9, 1]),
      replace: dice.pick([0, 0.4, 0.9, 0.9]),
      delay: sometimes(0.15, 0.5),
      priority: sometimes(0.1, 0.6),
      ownRetries: way === 'consume' ? sometimes(0.2) : 0,
      timeout: sometimes(0.1),
      outage: sometimes(0.2, 0.6),
      fail: sometimes(0.15, 0.5),
      requeue: sometimes(0.1, 0.3),
      bury: sometimes(0.1),
      followUp: dice.pick([0, 0.2, 0.6]),
    },
  }
}

const RETENTIONS: readonly Retention[] = [
  { count: 1 },
  { count: 6 },
  { count: 1000 },
  { age: 200 },
  { age: 3000 },
  { count: 10, age: 4000 },
]

const RATES = [
  { limit: 4, interval: 700 },
  { limit: 10, interval: 1000 },
  { limit: 6, interval: 2000 },
]
