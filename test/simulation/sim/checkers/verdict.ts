/**
 * Helpers for the checkers' own tests: a faulty history must fail exactly at the observation that
 * shows the fault.
 */
import type { ExecutionContext } from 'ava'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../lib/core/zab/entry.js'
import { Violation } from '../observation.js'
import type { Checker, Observation } from '../observation.js'

export function isGreen(
  t: ExecutionContext,
  make: () => Checker,
  ...observations: readonly Observation[]
): void {
  const checker = make()
  t.notThrows(() => {
    for (const observation of observations) tell(checker, observation)
  })
}

/** Asserts that only the last observation is a violation. */
export function isRed(
  t: ExecutionContext,
  make: () => Checker,
  ...observations: readonly Observation[]
): void {
  const checker = make()
  const last = observations.at(-1)
  if (last === undefined) return t.fail('a fault is shown by something')
  t.notThrows(() => {
    for (const observation of observations.slice(0, -1)) tell(checker, observation)
  })
  const error = t.throws(() => tell(checker, last), { instanceOf: Violation })
  t.is(error?.checker, checker.name)
}

/** Combines a checker with one that must get each observation first. */
export function after(first: Checker, checker: Checker): Checker {
  return {
    name: checker.name,
    observe(observation) {
      tell(first, observation)
      tell(checker, observation)
    },
  }
}

/** The txn is applied for the first time anywhere. */
export function decided(entry: Entry<Txn>): Observation {
  return { kind: 'decided', entry, lacking: 0, majority: 2 }
}

export function applied(replica: number, before: number, entry: Entry<Txn>): Observation {
  return { kind: 'applied', replica, after: before, entry }
}

/** Passes only the kinds of observations that the checker wants, as a run does. */
function tell(checker: Checker, observation: Observation): void {
  const { sees } = checker
  if (sees === undefined || sees.includes(observation.kind)) checker.observe(observation)
}
