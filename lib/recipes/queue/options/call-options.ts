/** The options of `cancel`, `pause` and `list`, and their checks. */
import { badArguments, checkDefined, checkDuration, describe } from '../../../app/api/arguments.js'
import { checkTimeoutOptions } from '../../common/timeouts.js'
import type { TimeoutOptions } from '../../common/timeouts.js'
import { DELAY_MS_MAX, delayOf } from './delays.js'

/** The options of `cancel`. */
export interface CancelOptions extends TimeoutOptions {
  /**
   * If true, a running job is removed too, and its `item.signal` is aborted with `JOB_CANCELLED` in
   * the process that runs it. The job is never retried, and gets no result.
   *
   * That holds whatever happens to its process, and its id is free. The call does not wait for the
   * abort. What the job's function returns or throws afterwards is ignored. Until it has ended,
   * but for at most a minute after its `timeout`, it counts towards `concurrency`, and the next job
   * of its `key` waits. If its process dies, that job starts a second or two after the session has
   * ended.
   *
   * @default false
   */
  readonly running?: boolean | undefined
}

/** The options of `pause`. */
export interface PauseOptions extends TimeoutOptions {
  /**
   * The time in ms after which the pause ends by itself, by the leader's clock and even if this
   * process crashes. It may be up to 3,650 days, and a negative time counts as 0. It never shortens
   * another pause, and `resume` ends it early. By default the pause lasts until `resume`.
   */
  readonly duration?: number
}

/** The options of `list`. */
export interface ListOptions extends TimeoutOptions {
  /** Lists only the jobs with this name. */
  readonly name?: string | undefined
  /**
   * The number of items to skip, for pagination.
   *
   * @default 0
   */
  readonly offset?: number | undefined
}

/**
 * Returns the duration in ms; `Infinity` without one. A negative duration, as from a past date in
 * `Retry-After`, becomes 0.
 */
export function checkPause(options: PauseOptions | undefined): number {
  checkTimeoutOptions(options, { duration: true, signal: true, timeout: true })
  checkDefined(options, 'duration')
  if (options?.duration === undefined || options.duration === Infinity) return Infinity
  const durationMs = delayOf({ delay: options.duration })
  checkDuration('duration', durationMs, 0, DELAY_MS_MAX)
  return durationMs
}

export function checkState(state: unknown, states: readonly string[]): void {
  if (typeof state === 'string' && states.includes(state)) return
  throw badArguments(`the state must be one of '${states.join("', '")}', not ${describe(state)}`)
}
