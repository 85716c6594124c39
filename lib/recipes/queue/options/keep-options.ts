/** The options `keepDead` and `keepCompleted` of a worker, and their checks. */
import {
  badArguments,
  checkDuration,
  checkInteger,
  checkOptions,
  describe,
} from '../../../app/api/arguments.js'
import { namesOf } from '../../../core/base/option-set.js'
import type { OptionSet } from '../../../core/base/option-set.js'
import { DELAY_MS_MAX } from './delays.js'

const COMPLETED_MAX = 100_000

/**
 * The retention of dead letters. A dead letter is deleted when it exceeds either bound, but stays
 * for at least a second, so that a waiting `result` can read its error.
 */
export interface KeepDead {
  /**
   * The greatest number of dead letters to keep, from 0. The oldest are deleted first. By default
   * there is no limit.
   */
  readonly count?: number | undefined
  /**
   * The time in ms for which a dead letter is kept, up to 3,650 days. By default there is no limit.
   */
  readonly age?: number | undefined
}

/**
 * The retention of completed jobs, with a `count` or an `age`. A job is deleted soon after it
 * exceeds a bound, or if the queue's completed jobs take more than a quarter of the state's limit.
 *
 * The bounds are no promise. As the state or the heap fills up, each queue keeps fewer completed
 * jobs, and deletes the oldest.
 */
export interface KeepCompleted {
  /**
   * The greatest number of completed jobs to keep, from 1 to 100,000. The oldest are deleted first.
   *
   * @default 100000
   */
  readonly count?: number | undefined
  /** The time in ms for which a job is kept, up to 3,650 days. By default there is no limit. */
  readonly age?: number | undefined
}

export function checkKeepDead(keep: KeepDead | undefined): KeepDead | undefined {
  if (keep === undefined) return undefined
  checkObject('keepDead', keep, { count: true, age: true })
  const { count = Infinity, age = Infinity } = keep
  if (count !== Infinity) checkInteger('keepDead.count', count, Number.MAX_SAFE_INTEGER, 0)
  if (age !== Infinity) checkDuration('keepDead.age', age, 0, DELAY_MS_MAX)
  return { count, age }
}

export function checkKeepCompleted(keep: KeepCompleted | undefined): KeepCompleted | undefined {
  if (keep === undefined) return undefined
  checkObject('keepCompleted', keep, { count: true, age: true })
  const { count = COMPLETED_MAX, age } = keep
  if (keep.count === undefined && age === undefined)
    throw badArguments("option 'keepCompleted' needs a 'count' or an 'age', but has neither")
  checkInteger('keepCompleted.count', count, COMPLETED_MAX, 1)
  if (age !== undefined) checkDuration('keepCompleted.age', age, 0, DELAY_MS_MAX)
  return { count, age }
}

export function checkObject<Value>(
  name: string,
  value: Value,
  fields: NoInfer<OptionSet<Value>>,
): void {
  if (typeof value === 'object' && value !== null) return checkOptions<Value>(value, fields)
  throw badArguments(
    `option '${name}' must be an object { ${namesOf(fields).join(', ')} }, not ${describe(value)}`,
  )
}
