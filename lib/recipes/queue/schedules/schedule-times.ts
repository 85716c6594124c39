/**
 * Decides which times of a schedule get a job, by the leader's clock.
 *
 * Like a cron job (jobs/settled-times.ts), a schedule stores the ranges of its *settled* times,
 * which have got a job or were skipped. No settled time gets a job. So if the clock is set back,
 * the schedule can continue with the first time that is not settled, however far the step was.
 */
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchLeaderTime } from '../../common/leader-time.js'
import { withParent } from '../../common/parents.js'
import { perPath } from '../../common/per-path.js'
import { Cron } from '../../jobs/cron.js'
import { LATE_MS_MAX } from '../../jobs/schedule-decision.js'
import { SettledTimes } from '../../jobs/settled-times.js'
import type { Range } from '../../jobs/settled-times.js'
import { SCHEDULES } from './schedule-format.js'
import type { StoredSchedule } from './schedule-format.js'
import type { Definition } from './schedule-options.js'

/** A record without ranges counts as settled for this long before its next time's predecessor. */
const ASSUMED_MS = 3_600_000

type Times = Pick<Cron, 'after' | 'until' | 'date'>
/** The fields of a schedule that say which time comes next. */
export type Position = Pick<StoredSchedule, 'nextAt' | 'settled'>

/** A worker's readings of the leader's clock. */
export interface Readings {
  readonly now: number
  /** Its earliest since its start or the last pause. The times that were due by then are missed. */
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
 * For a schedule that is new, or has other times than `old`.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if it has no further time.
 */
export function firstPosition(
  definition: Definition,
  old: StoredSchedule | undefined,
  now: number,
): Position {
  const settled = old ? settledOf(old, now) : new SettledTimes([])
  const from = Math.max(now, settledUntil(settled, now))
  const first = firstTime(definition, from)
  const times = timesOf({ definition, nextAt: first })
  const free = freeTimeAfter(from, times, settled)
  return { nextAt: free === Infinity ? first : free, settled: settle(from, times, settled) }
}

/**
 * For a schedule that is due, returns the time that gets a job now, if any, and the next time. That
 * is `Infinity` if a cron expression has no more.
 */
export function dueTimes(
  schedule: StoredSchedule,
  { now, since }: Readings,
): Position & { readonly time: number | undefined } {
  const { definition, nextAt } = schedule
  const times = timesOf(schedule)
  // The stored `nextAt` of a date may be too early.
  const { date = nextAt } = times
  if (nextAt < date) return { time: undefined, nextAt: date, settled: schedule.settled }
  const missedUntil = now - nextAt > LATE_MS_MAX ? now : Math.min(since, now)
  const isMissed = nextAt < missedUntil && times.after(nextAt) <= missedUntil
  const time = isMissed ? times.until(missedUntil) : nextAt
  const settled = settledOf(schedule, now)
  const isSkipped = definition.missed === 'skip' && now - time > LATE_MS_MAX
  const isRepeated = isMissed && endOfRangeWith(time, settled) !== undefined
  return {
    time: isSkipped || isRepeated ? undefined : time,
    nextAt: freeTimeAfter(time, times, settled),
    settled: settle(time, times, settled),
  }
}

/**
 * True if the schedule passes over a time that is more than a minute after `now`. That happens only
 * after the clock was set back. Clocks that differ by less never move a schedule.
 */
export function isAhead(schedule: StoredSchedule, now: number): boolean {
  const soon = now + LATE_MS_MAX
  // This spares most schedules the parsing of their expression.
  if ((schedule.settled?.at(-1)?.[1] ?? Infinity) <= soon) return false
  const times = timesOf(schedule)
  return times.date === undefined && times.after(soon) < schedule.nextAt
}

/**
 * For a schedule that `isAhead`, returns where it continues: with a missed time, if the clock has
 * jumped over one. The next time stays if all times before it are settled.
 */
export function rewoundPosition(schedule: StoredSchedule, now: number): Position {
  const settled = settledOf(schedule, now)
  const free = freeTimeAfter(settledUntil(settled, now), timesOf(schedule), settled)
  return { nextAt: Math.min(free, schedule.nextAt), settled: settled.ranges }
}

/** The end of the last range that begins at most a minute after `now`; otherwise `now`. */
function settledUntil(settled: SettledTimes, now: number): number {
  return settled.at(now + LATE_MS_MAX)?.[1] ?? now
}

function endOfRangeWith(time: number, settled: SettledTimes): number | undefined {
  const end = settled.at(time)?.[1]
  return end !== undefined && time <= end ? end : undefined
}

/** The first time after `ms` that is not settled. */
function freeTimeAfter(ms: number, times: Times, settled: SettledTimes): number {
  const time = times.after(ms)
  const end = endOfRangeWith(time, settled)
  return end === undefined ? time : freeTimeAfter(end, times, settled)
}

/** Times that were missed for up to a minute are settled too, so a restart adds no range. */
function settle(time: number, times: Times, settled: SettledTimes): readonly Range[] {
  if (endOfRangeWith(time, settled) !== undefined) return settled.ranges
  return settled.with(time, (ms) => times.after(ms) + LATE_MS_MAX).ranges
}

/**
 * Of a record without ranges, only `lastAt` is known to be settled. The last `ASSUMED_MS` are taken
 * as settled too, unless the clock is before them, so that a small step repeats no time.
 */
function settledOf(schedule: StoredSchedule, now: number): SettledTimes {
  const { settled, nextAt, lastAt } = schedule
  if (settled) return new SettledTimes(settled)
  const times = timesOf(schedule)
  const to = times.until(nextAt - 1)
  const from = Math.max(to - ASSUMED_MS, 0)
  const assumed = new SettledTimes(from <= Math.min(to, now + LATE_MS_MAX) ? [[from, to]] : [])
  return lastAt === undefined ? assumed : new SettledTimes(settle(lastAt, times, assumed))
}

function timesOf({
  definition: { when, timeZone },
  nextAt,
}: Pick<StoredSchedule, 'definition' | 'nextAt'>): Times {
  if (typeof when === 'string') return new Cron(when, timeZone)
  const until = (ms: number): number => nextAt + Math.floor((ms - nextAt) / when.every) * when.every
  return { date: undefined, until, after: (ms) => until(ms) + when.every }
}
