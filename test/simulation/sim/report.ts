/** The task and the report of one run. They are plain data, because they pass between threads. */
import type { Outcome } from './simulation.js'
import type { SimOptions } from './options.js'

export interface Task {
  readonly seed: number
  /** Replaces the options that are drawn from the seed. */
  readonly options?: SimOptions | undefined
  /** True if the seed is run twice, and both runs are compared. */
  readonly twice: boolean
}

export interface Report extends Omit<Outcome, 'violation'> {
  readonly violation: string | undefined
  /** The checker that found the violation. */
  readonly checker: string | undefined
  /** Real ms. */
  readonly ms: number
  /** True if the thread cannot be used for another run. */
  readonly isOver: boolean
}

export function isRed({ violation }: Report): boolean {
  return violation !== undefined
}

/** The report of a run that hung or crashed. */
export function failure(seed: number, violation: string): Report {
  return {
    seed,
    hash: '',
    events: 0,
    virtualMs: 0,
    faults: 0,
    decided: 0,
    counts: {},
    marks: {},
    violation,
    checker: checkerOf(violation),
    ms: 0,
    isOver: true,
  }
}

export function reportOf(outcome: Outcome, ms: number): Report {
  const violation = outcome.violation?.message
  return { ...outcome, violation, checker: violation && checkerOf(violation), ms, isOver: false }
}

/** The checker's name comes before the first colon. Other errors are assertions of the library. */
export function checkerOf(violation: string): string {
  if (violation.includes('InvariantError')) return 'assertion'
  return /^([a-z][a-z -]*): /.exec(violation)?.[1] ?? 'crash'
}
