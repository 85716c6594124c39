/** Finds the marks and kinds of faults that a number of seeds should have reached, but did not. */
import { FAULT_KINDS } from '../faults/kinds.js'
import { MARK_NAMES } from './table.js'

/** This many seeds reach nearly all marks. */
export const SEEDS = 60

/** Rarer marks, each with the number of seeds that must reach it. */
export const RARER: ReadonlyMap<string, number> = new Map<string, number>([
  ['start-single-member', 500],
  ['epoch-kept', 500],
  ['old-leader-proposes', 300],
  ['snap-cut-before-nodes', 2000],
  ['snap-cut-before-newleader', 3000],
  ['snapshot-void', 5000],
  ['trunc', 2000],
  ['register-closes', 1500],
  ['request-after-close-proposed', 2000],
  ['ephemeral-after-close-proposed', 4000],
  ['expiry-with-own-write', 5000],
  ['left-synchronization-some-acks', 500],
  ['left-synchronization-own-disk', 1000],
  ['attach-proposed-twice', 1500],
  ['moved-by-snapshot', 500],
])

/**
 * @param marks  How often each mark was seen.
 * @param counts  How often each kind of fault happened.
 */
export function unseen(
  marks: ReadonlyMap<string, number>,
  counts: ReadonlyMap<string, number>,
  seeds: number,
): string[] {
  const isDue = (name: string): boolean => seeds >= (RARER.get(name) ?? SEEDS)
  return [
    ...MARK_NAMES.filter((name) => !marks.has(name) && isDue(name)),
    ...FAULT_KINDS.filter((kind) => !counts.has(kind) && isDue(kind)),
  ]
}
