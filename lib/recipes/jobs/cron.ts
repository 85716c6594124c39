/**
 * Computes the times of a cron expression in a time zone. The package croner, which is loaded on
 * first use, finds the matching local times. This file converts them to instants, because croner
 * loses some times and doubles others at daylight saving changes.
 *
 * - An expression that matches every hour follows the local clock through a change, so its runs
 *   stay evenly spaced.
 * - For any other expression, the local times that a change skips become one time at the instant of
 *   the change.
 * - The local times that a change repeats match only at their first occurrence, unless the minutes
 *   begin with `*`.
 */
import { createRequire } from 'node:module'
import type * as Croner from 'croner'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { reasonOf } from '../../core/base/kind.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import { ignore } from '../../app/api/ignored-errors.js'
import { parseDate, problemOfDate } from './cron-dates.js'
import { instantOf, problemOfDialect, translate } from './cron-dialects.js'
import { memoize } from './memoize.js'
import { DAY_MS, TimeZone, checkNotAbbreviated } from './time-zone.js'
import { dateOf } from '../common/date.js'
import { checkDescriptors } from '../../app/api/loading.js'

const SECOND_MS = 1000
/** Enough to list every value of every field but the year. */
const EXPRESSION_LENGTH_MAX = 1024

let croner: typeof Croner | undefined

/**
 * A parsed expression takes about 80 KiB, so no `Cron` keeps one. `local` matches local times,
 * which are written as if they were UTC.
 */
const parse = memoize(64, (expression) => {
  const { Cron: Parsed, CronPattern } = loadCroner()
  const local = new Parsed(expression, { utcOffset: 0 })
  const isDate = local.getOnce() !== null
  return { local, isDate, isEveryHour: !isDate && new CronPattern(expression).hour.every(Boolean) }
})

/**
 * Parses the arguments of a call. A stored schedule is read with `new Cron`, which also accepts the
 * ambiguous forms, so that the schedule keeps its times.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) like the constructor, and if the expression is too long, or
 *   it or the time zone is ambiguous.
 */
export function checkCron(expression: unknown, timeZone: unknown, now?: number): Cron {
  if (typeof expression === 'string') checkExpression(expression)
  if (typeof timeZone === 'string') checkNotAbbreviated(timeZone)
  return new Cron(expression, timeZone, now)
}

function checkExpression(expression: string): void {
  if (expression.length > EXPRESSION_LENGTH_MAX) {
    throw badArguments(
      `a cron expression must have at most ${EXPRESSION_LENGTH_MAX} characters, not ${expression.length}`,
    )
  }
  const text = expression.trim()
  // croner takes any text with a colon for a date.
  const problem = text.includes(':') ? problemOfDate(text) : problemOfDialect(text, isDaily)
  if (problem !== undefined)
    throw badArguments(`cron expression ${describe(expression)}: ${problem}`)
}

function isDaily(expression: string): boolean {
  const { CronPattern } = loadCroner()
  try {
    const { day, dayOfWeek } = new CronPattern(translate(expression))
    // A weekday's value tells which of its occurrences in a month match.
    const [always] = new CronPattern('* * * * *').dayOfWeek
    return day.every(Boolean) && dayOfWeek.every((weeks) => weeks === always)
  } catch (error) {
    ignore(error, 'parse a cron expression', 'Error', 'TypeError', 'RangeError')
    return false
  }
}

export class Cron {
  /** The expression in croner's syntax, in which it is stored. */
  readonly expression: string
  readonly timeZone: string
  /** The only time of an expression that is a date. */
  readonly date: number | undefined
  /** The time for which croner alone takes that date. It misreads some forms. */
  readonly formerDate: number | undefined
  /** True for a date that croner refuses. `expression` is then that date in ISO 8601. */
  readonly isRewrittenDate: boolean
  readonly #zone: TimeZone
  readonly #isEveryHour: boolean
  /** True if a local time that occurs twice, because the clocks go back, matches both times. */
  readonly #repeats: boolean

  /**
   * @param now If given, the expression must match a later time.
   * @throws TypeError (`BAD_ARGUMENTS`) if the time zone is unknown, or the expression is wrong or
   *   matches no time.
   */
  constructor(expression: unknown, timeZone: unknown, now?: number) {
    if (typeof expression !== 'string') {
      throw badArguments(`a cron expression must be a string, not ${describe(expression)}`)
    }
    this.#zone = new TimeZone(timeZone)
    this.timeZone = this.#zone.name
    loadCroner()
    const problem = `cron expression ${describe(expression)}`
    const text = expression.trim()
    const parsed = parseDate(text)
    try {
      const translated = translate(text)
      this.isRewrittenDate = parsed !== undefined && !isAccepted(translated)
      this.expression = this.isRewrittenDate ? parsed!.iso : translated
      const { isDate, isEveryHour } = parse(this.expression)
      if (isDate) this.date = dateIn(parsed?.iso ?? this.expression, this.timeZone)
      if (isDate) this.formerDate = dateIn(this.expression, this.timeZone)
      this.#isEveryHour = isEveryHour
    } catch (error) {
      throw badArguments(`${problem}: ${reasonOf(error)}`)
    }
    const fields = this.expression.split(/\s+/)
    this.#repeats = this.#isEveryHour || /^[*?]/.test(fields[fields.length > 5 ? 1 : 0] ?? '')
    if (now !== undefined && this.after(now) === Infinity)
      throw badArguments(`${problem}: it matches no time in the future`)
  }

  /** Returns the first matching time after `ms`; Infinity if there is none. */
  after(ms: number): number {
    if (this.date !== undefined) return this.date > ms ? this.date : Infinity
    for (let from = Math.floor(ms); ;) {
      const time = this.#afterNear(from)
      if (time <= from + DAY_MS || time === Infinity) return time
      // The UTC offset may be different by then. So the search continues from shortly before that
      // time.
      from = Math.max(from + DAY_MS, time - 2 * DAY_MS)
    }
  }

  /**
   * Returns the latest matching time that is not after `ms`; −Infinity if there is none since 1970.
   * It searches with `after`, so both methods know the same times.
   */
  until(ms: number): number {
    let time = Infinity
    // Invariant: no time in (`late`, `ms`] matches.
    let late = ms
    for (let backMs = SECOND_MS; (time = this.after(ms - backMs)) > ms; backMs *= 4) {
      late = ms - backMs
      if (late < 0) return -Infinity
    }
    while (this.after(time) <= ms) {
      const middle = Math.floor((time + late) / 2)
      const next = this.after(middle)
      if (next <= ms) time = next
      else late = middle
    }
    return time
  }

  /** Like `after`, but the result is exact only if it is at most a day after `ms`. */
  #afterNear(ms: number): number {
    const { at, oldOffsetMs, newOffsetMs } = this.#zone.changeNear(ms)
    if (ms < at) {
      const local = this.#localAfter(ms + oldOffsetMs)
      if (local < at + oldOffsetMs) return local - oldOffsetMs
      const isSkipped = local < at + newOffsetMs
      if (isSkipped && !this.#isEveryHour) return at
    }
    const first = at + (this.#repeats ? newOffsetMs : Math.max(oldOffsetMs, newOffsetMs))
    return this.#localAfter(Math.max(ms + newOffsetMs, first - 1)) - newOffsetMs
  }

  #localAfter(local: number): number {
    return parse(this.expression).local.nextRun(dateOf(local))?.getTime() ?? Infinity
  }
}

function isAccepted(expression: string): boolean {
  try {
    return parse(expression).isDate
  } catch (error) {
    ignore(error, 'parse a date with croner', 'Error', 'TypeError')
    return false
  }
}

/** Like all times of a schedule, the result is a whole second. */
function dateIn(text: string, timezone: string): number | undefined {
  const instant = instantOf(text)
  if (instant !== undefined) return instant - (instant % SECOND_MS)
  return new (loadCroner().Cron)(text, { timezone }).getOnce()?.getTime()
}

/** `require` is used because a dynamic import does not work in a CommonJS file under Jest. */
function loadCroner(): typeof Croner {
  if (croner !== undefined) return croner
  checkDescriptors()
  try {
    return (croner = createRequire(import.meta.url)('croner') as typeof Croner)
  } catch (cause) {
    const message =
      'a schedule needs the package croner, which cannot be loaded. A bundler must leave vivarium out (mark it as external)'
    throw new ZooKeeperError('INSTALLATION', message, { cause })
  }
}
