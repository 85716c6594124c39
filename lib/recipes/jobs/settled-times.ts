/**
 * A scheduled time is "settled" if its run has been started or skipped. This file stores the
 * settled times, and decides which time is due.
 *
 * The times are stored as ranges and not as one latest time, because a wall clock may have been
 * ahead for a while. Some times then had their run early and are settled, while times before them
 * are not.
 */
import { dateOf } from '../common/date.js'
import type { Cron } from './cron.js'

/** Two times in ms since 1970. Both belong to the range. */
export type Range = readonly [from: number, to: number]

/**
 * The method `with` keeps at most this many ranges before the added time, and as many after it.
 * Several are needed because the wall clocks of the processes differ.
 */
const RANGES_MAX = 8

export class SettledTimes {
  /** The ranges in ascending order. */
  readonly ranges: readonly Range[]

  constructor(ranges: readonly Range[]) {
    this.ranges = ranges
  }

  /** Returns the latest range that begins at or before `now`. It may end after `now`. */
  at(now: number): Range | undefined {
    return this.ranges.findLast(([from]) => from <= now)
  }

  /** Returns the beginning of the next range after `now`; Infinity if there is none. */
  next(now: number): number {
    return this.ranges.find(([from]) => from > now)?.[0] ?? Infinity
  }

  /**
   * Returns a copy that includes `time`. Merges it with earlier ranges if no scheduled time lies in
   * between.
   *
   * @param after Returns the next time of the schedule.
   */
  with(time: number, after: (ms: number) => number): SettledTimes {
    const before = this.ranges.filter(([from]) => from <= time)
    let since = time
    for (let last; (last = before.at(-1)) !== undefined && since <= after(last[1]); before.pop()) {
      since = Math.min(since, last[0])
    }
    const later = this.ranges.filter(([from]) => from > time)
    return new SettledTimes([
      ...before.slice(-RANGES_MAX),
      [since, time],
      ...later.slice(0, RANGES_MAX),
    ])
  }

  toJSON(): unknown {
    return this.ranges.map((range) => range.map((time) => dateOf(time).toISOString()))
  }

  /** Reads the result of `toJSON`. For any other value, no times are settled. */
  static from(value: unknown): SettledTimes {
    const pairs: readonly unknown[] = Array.isArray(value) ? value : []
    const ranges = pairs.map((pair): Range => {
      const [from, to] = Array.isArray(pair) ? pair : []
      return [dateOf(String(from)).getTime(), dateOf(String(to)).getTime()]
    })
    return new SettledTimes(ranges.every(([from, to]) => from <= to) ? ranges : [])
  }
}

/** The greatest difference between the wall clocks of two processes that is tolerated. */
const SKEW_MS = 5000
/**
 * The search for a time that two expressions share passes at most this many times of each. Without
 * a limit, two dense expressions that share no time would block the thread after a long outage.
 */
const STEPS_MAX = 500
/** Counting all missed times of a long outage would block the thread too. */
const MISSED_MAX = 100

/**
 * What the process that runs the schedule does next: sleep until `wakeAt`, or settle times and then
 * run the job for `time`, if any.
 */
export type Step =
  | { readonly wakeAt: number }
  | { readonly settledUntil: number; readonly time: number | undefined }

/**
 * @param former The expression with which the times were settled. It is `cron` itself if it has not
 *   changed.
 */
export function stepOf(
  cron: Cron,
  former: Cron | undefined,
  settled: SettledTimes,
  now: number,
): Step {
  const until = settled.at(now)?.[1]
  // The schedule is new, or the clock was set back.
  if (until === undefined) return { settledUntil: now, time: undefined }
  const settledUntil = Math.max(now, until)
  // A process whose clock is slightly ahead has run the job for a time in the near future. That run
  // covers the missed times.
  const isCaughtUp = settled.next(now) - now < SKEW_MS
  if (former !== cron) {
    const isMissed = former !== undefined && !isCaughtUp
    return { settledUntil, time: isMissed ? latestOfBoth(cron, former, until, now) : undefined }
  }
  const wakeAt = cron.after(until)
  if (wakeAt > now) return { wakeAt }
  if (isCaughtUp) return { settledUntil, time: undefined }
  const time = cron.until(now)
  return { settledUntil: time, time }
}

/**
 * Counts the unsettled times before `due`, up to `MISSED_MAX`. After a change of the expression,
 * only times that both expressions have count.
 */
export function countMissed(
  cron: Cron,
  former: Cron | undefined,
  settled: SettledTimes,
  due: number,
): number {
  let count = 0
  let time = settled.at(due)?.[1] ?? due
  for (let step = 0; step < MISSED_MAX && (time = cron.after(time)) < due; step += 1)
    if (former === cron || former?.after(time - 1) === time) count += 1
  return count
}

/** Returns the latest time that both expressions have, after `since` and not after `now`. */
function latestOfBoth(one: Cron, other: Cron, since: number, now: number): number | undefined {
  let latest = now
  for (let step = 0; step < STEPS_MAX; step += 1) {
    const time = one.until(latest)
    if (time <= since) break
    latest = other.until(time)
    if (latest === time) return time
    if (latest <= since) break
  }
  return undefined
}
