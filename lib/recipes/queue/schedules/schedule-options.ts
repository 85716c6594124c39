/** The public types of a queue's schedules, and the checks of their arguments. */
import { KEY_UNITS_MAX } from '../../../core/base/limits.js'
import type { OptionSet } from '../../../core/base/option-set.js'
import {
  badArguments,
  checkBoolean,
  checkInteger,
  checkOptions,
  describe,
} from '../../../app/api/arguments.js'
import { dateOf } from '../../common/date.js'
import { checkMissed } from '../../jobs/schedule.js'
import type { MissedRuns } from '../../jobs/schedule.js'
import { DELAY_MS_MAX } from '../options/delays.js'
import { checkPut } from '../options/put-options.js'
import type { PutOptions } from '../options/put-options.js'

/** A change of a schedule reads and writes between two of its times, and must fit in there. */
const EVERY_MS_MIN = 1000
const ID_UNITS_MAX = KEY_UNITS_MAX - '@2000-01-01T00:00:00.000Z'.length

/** The times of a queue's schedule: a cron expression such as `0 3 * * *`, or an interval. */
export type ScheduleTimes =
  | string
  | {
      /** Whole ms, from 1,000 to 3,650 days. The first time is one interval after the call. */
      readonly every: number
    }

/** The options of a queue's `schedule`. Those that `put` also has apply to each job. */
export interface QueueScheduleOptions extends Omit<PutOptions, 'delay' | 'maxLength'> {
  /**
   * The IANA name of the cron expression's time zone, such as `Europe/Berlin`. An abbreviation such
   * as `BST` is refused.
   *
   * @default 'UTC'
   */
  readonly timeZone?: string | undefined
  /**
   * What happens to the times that were missed, because no worker ran, the queue was paused, or the
   * workers were more than a minute late.
   *
   * - `once`: the latest of the missed times gets a job.
   * - `skip`: it gets one only if it is at most a minute ago.
   *
   * @default 'once'
   */
  readonly missed?: MissedRuns | undefined
  /**
   * If false, a time gets no job while the schedule's last job is unfinished: waiting, delayed,
   * running or awaiting a retry. So jobs do not pile up behind a slow or failing one. Such a time
   * is not made up for, and `schedules` counts it in `skipped`.
   *
   * `skipped` leaves out times that were missed anyway, and lasts until the option is removed.
   *
   * The option looks only at the last job, so add a `key` if an older dead letter that you retry
   * must not run beside it. A `key` alone does not keep slow jobs from piling up.
   *
   * @default true
   */
  readonly overlap?: boolean | undefined
}

export const QUEUE_SCHEDULE_OPTIONS: OptionSet<QueueScheduleOptions> = {
  timeZone: true,
  missed: true,
  overlap: true,
  name: true,
  priority: true,
  key: true,
  attempts: true,
  retryDelay: true,
  maxRetryDelay: true,
  signal: true,
  timeout: true,
}

/** A stored schedule, as a queue's `schedules` returns it. */
export interface QueueSchedule<Value = Buffer> {
  /** The id that was passed to `schedule`. */
  readonly id: string
  /** The cron expression or the interval. */
  readonly when: ScheduleTimes
  /** What each job gets: the parsed value in a `SharedQueue`, and otherwise `data`. */
  readonly value: Value
  /** The stored bytes of the value. */
  readonly data: Buffer
  /** The time zone of the cron expression; `undefined` for an interval. */
  readonly timeZone: string | undefined
  /** What happens to missed times. */
  readonly missed: MissedRuns
  /** `false` if the schedule has that option, and otherwise absent. */
  readonly overlap?: boolean
  /**
   * The number of times that got no job because the last job was unfinished. Only a schedule with
   * `overlap: false` has it.
   */
  readonly skipped?: number
  /** The name of each job, if the schedule has that option. */
  readonly name?: string | undefined
  /** The priority of each job. */
  readonly priority: number
  /** The ordering key of each job. */
  readonly key: string | undefined
  /** If set, it overrides the worker's `attempts`. */
  readonly attempts: number | undefined
  /** If set, it overrides the worker's `retryDelay`. */
  readonly retryDelay: number | undefined
  /** If set, it overrides the worker's `maxRetryDelay`. */
  readonly maxRetryDelay?: number | undefined
  /** The next time. It is in the past while no worker can put the job. */
  readonly nextAt: Date
  /** The time of the last job that was put; `undefined` before the first. */
  readonly lastAt: Date | undefined
}

/** The checked arguments of `schedule`, without the data. */
export type Definition = Omit<QueueSchedule, 'value' | 'data' | 'nextAt' | 'lastAt' | 'skipped'>

export function jobIdOf(id: string, time: number): string {
  return `${id}@${dateOf(time).toISOString()}`
}

export function checkScheduleId(id: unknown): asserts id is string {
  const what = 'the id of a schedule'
  if (typeof id !== 'string') throw badArguments(`${what} must be a string, not ${describe(id)}`)
  if (id.length > ID_UNITS_MAX)
    throw badArguments(`${what} may have ${ID_UNITS_MAX} characters, but has ${id.length}`)
}

/** Leaves the cron expression and the time zone to `Cron`, because parsing them is slow. */
export function checkDefinition(
  id: unknown,
  when: ScheduleTimes | undefined,
  options: QueueScheduleOptions,
): Definition {
  checkScheduleId(id)
  const { timeZone = 'UTC', missed = 'once', overlap, key, attempts, retryDelay } = options
  checkMissed(missed)
  checkBoolean('overlap', overlap)
  const { priority } = checkPut(options)
  const { name, maxRetryDelay } = options
  const rest = {
    missed,
    priority,
    key,
    attempts,
    retryDelay,
    ...(overlap === false && { overlap }),
    ...(name !== undefined && { name }),
    // JSON has no `Infinity`.
    ...(maxRetryDelay !== undefined && { maxRetryDelay: Math.min(maxRetryDelay, DELAY_MS_MAX) }),
  }
  if (typeof when === 'string') return { id, when, timeZone, ...rest }
  if (typeof when?.every !== 'number') {
    const expected = 'the times of a schedule must be a cron expression or { every: ms }'
    throw badArguments(`${expected}, not ${describe(when?.every ?? when)}`)
  }
  checkOptions(when, { every: true })
  checkInteger('every', when.every, DELAY_MS_MAX, EVERY_MS_MIN)
  if (options.timeZone !== undefined)
    throw badArguments("option 'timeZone' needs a cron expression, not { every }")
  return { id, when: { every: when.every }, timeZone: undefined, ...rest }
}
