/**
 * Decides what follows from the crashes during a job's attempts. It is a pure function of stored
 * facts, so all workers decide alike.
 *
 * A crash hits every job that was running, including the healthy ones. Random backoffs that grow
 * quickly move these suspects apart without any coordination, until the poison job crashes alone.
 */
import { Random } from '../../../core/base/random.js'

/**
 * The shortest backoff after a second crash. Two workers may be down or blocked by then, and
 * `vivarium start` replaces a blocked one after this time.
 */
const BACKOFF_MS_MIN = 30_000
/** Each backoff is up to this many times its minimum, and its maximum is the next one's minimum. */
const GROWTH = 4
/** The backoff stops growing after this many crashes, at 1 to 4 years. */
const GROWING_CRASHES_MAX = 12

/** What is known of a job's crashes. A session expiry counts as a crash. */
export interface Crashes {
  /** At least 1. */
  readonly count: number
  /** False only if no other job can have caused the last crash. */
  readonly hasOtherSuspects: boolean
  /** Differs between the jobs of all queues, or else they would keep running together. */
  readonly seed: string
}

/**
 * Returns the job's backoff in ms, or `'dead'` if it becomes a dead letter.
 *
 * @param deaths The worker's option of that name.
 */
export function afterCrash(
  { count, hasOtherSuspects, seed }: Crashes,
  deaths: number,
): number | 'dead' {
  if (count >= deaths && !hasOtherSuspects) return 'dead'
  if (count < 2 || deaths === Infinity) return 0
  const leastMs = BACKOFF_MS_MIN * GROWTH ** (Math.min(count, GROWING_CRASHES_MAX) - 2)
  return new Random(count).fork(seed).range(leastMs, GROWTH * leastMs)
}
