/** Decides which time of a schedule is due. */
import type { Cron } from './cron.js'
import type { SettledTimes } from './settled-times.js'

/** The greatest difference between the wall clocks of two processes that is tolerated. */
const SKEW_MS = 5000
/**
 * The search for a time that two expressions share passes at most this many times of each. Without a limit, two dense
 * expressions that share no time would block the thread after a long outage.
 */
const STEPS_MAX = 500

/** What the process that has the turn does next. It sleeps, or it settles times and then runs the job for `time`. */
export type Step =
  | { readonly wakeAt: number }
  | { readonly settledUntil: number; readonly time: number | undefined }

/** @param former The expression with which the times were settled. It is `cron` itself if it has not changed. */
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
  // A process whose clock is slightly ahead has run the job for a time in the near future. That run covers the missed
  // times.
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
