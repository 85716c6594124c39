/** Decides which times of a schedule get a job, by the leader's clock. */
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchLeaderTime } from '../../common/leader-time.js'
import { withParent } from '../../common/parents.js'
import { perPath } from '../../common/per-path.js'
import { Cron } from '../../jobs/cron.js'
import { LATE_MS_MAX } from '../../jobs/schedule.js'
import { SCHEDULES } from './schedule-format.js'
import type { StoredSchedule } from './schedule-format.js'
import type { Definition } from './schedule-options.js'

/** A worker's readings of the leader's clock. */
export interface Readings {
  readonly now: number
  /** Its first one, or its first after a pause. The times that were due by then are missed. */
  readonly since: number
}

/** Reads the leader's clock, which costs a write. */
export function fetchNow(session: Coordinator, queue: string): Promise<number> {
  const folder = joinPath(queue, SCHEDULES)
  // No id is encoded as this name.
  const read = (): Promise<number> =>
    fetchLeaderTime(session, `${folder}/%now`, { ephemeral: true })
  return withParent(session, folder, read)
}

class ClockReading {
  readonly now: Promise<number>

  constructor(now: Promise<number>) {
    this.now = now
  }
}

/** Joins the reading in flight. That follows all requests of the session which are answered. */
export function fetchSharedNow(session: Coordinator, queue: string): Promise<number> {
  return perPath(session, ClockReading).ensure(
    queue,
    (forget) => new ClockReading(fetchNow(session, queue).finally(forget)),
  ).now
}

/** @throws TypeError (`BAD_ARGUMENTS`) if there is no time after `from`. */
export function firstTime({ when, timeZone }: Definition, from: number): number {
  return typeof when === 'string' ? new Cron(when, timeZone, from).after(from) : from + when.every
}

/**
 * For a schedule that is due, returns the time that gets a job now, if any, and the next time. That
 * is `Infinity` if a cron expression has no more.
 */
export function dueTimes(
  { definition: { when, timeZone, missed }, nextAt }: StoredSchedule,
  { now, since }: Readings,
): { readonly time: number | undefined; readonly nextAt: number } {
  const times = typeof when === 'string' ? new Cron(when, timeZone) : interval(when.every, nextAt)
  // Up to 0.7.0, a date that names its zone may have been stored as due too early.
  const { date = nextAt } = times
  if (nextAt < date) return { time: undefined, nextAt: date }
  let [time, following] = [nextAt, times.after(nextAt)]
  const missedUntil = now - time > LATE_MS_MAX ? now : Math.min(since, now)
  if (following <= missedUntil) {
    time = times.until(missedUntil)
    following = times.after(time)
  }
  const isSkipped = missed === 'skip' && now - time > LATE_MS_MAX
  return { time: isSkipped ? undefined : time, nextAt: following }
}

function interval(everyMs: number, first: number): Pick<Cron, 'after' | 'until' | 'date'> {
  const until = (ms: number): number => ms - ((ms - first) % everyMs)
  return { date: undefined, until, after: (ms) => until(ms) + everyMs }
}
