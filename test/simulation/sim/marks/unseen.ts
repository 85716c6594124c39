/** Finds the marks and kinds of faults that a number of seeds should have reached, but did not. */
import { FAULT_KINDS } from '../faults/kinds.js'
import { MARK_NAMES } from './table.js'

/** This many seeds reach every kind of fault, and all marks but the rare ones. */
export const SEEDS = 60

/** Marks that random seeds need not reach. Each has a scenario in rare-marks.slow.test.ts. */
export const RARE = [
  'start-single-member',
  'epoch-kept',
  'old-leader-proposes',
  'snap-cut-before-nodes',
  'snap-cut-before-newleader',
  'snapshot-void',
  'trunc',
  'register-closes',
  'request-after-close-proposed',
  'ephemeral-after-close-proposed',
  'expiry-with-own-write',
  'left-synchronization-some-acks',
  'left-synchronization-own-disk',
  'attach-proposed-twice',
  'moved-by-snapshot',
] as const

/**
 * @param marks  How often each mark was seen.
 * @param counts  How often each kind of fault happened.
 */
export function unseen(
  marks: ReadonlyMap<string, number>,
  counts: ReadonlyMap<string, number>,
  seeds: number,
): string[] {
  if (seeds < SEEDS) return []
  const rare = new Set<string>(RARE)
  return [
    ...MARK_NAMES.filter((name) => !marks.has(name) && !rare.has(name)),
    ...FAULT_KINDS.filter((kind) => !counts.has(kind)),
  ]
}
