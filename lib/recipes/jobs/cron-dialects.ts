/**
 * Translates cron expressions that people copy from other schedulers (Kubernetes, Quartz, Spring,
 * node-cron and AWS) into the syntax of croner, the parser that `schedule` uses. Refuses or warns
 * of forms that are ambiguous.
 */
import { describe } from '../../app/api/arguments.js'
import { dateOf } from '../common/date.js'

/**
 * The greatest value of each field, from the seconds to the year. Schedulers disagree on the
 * greatest weekday.
 */
const FIELD_ENDS: readonly (number | undefined)[] = [59, 59, 23, 31, 12, undefined, 9999]
const FULL_NAME =
  /\b(january|february|march|april|june|july|august|september|october|november|december|(sun|mon|tues|wednes|thurs|fri|satur)day)\b/gi
/** A step whose start is one value or is missing: `0/15`, `JAN/3`, `/5`. */
const OPEN_STEP = /(?<=^|,)(\d*|[a-z]{3})\/(\d+)(?=,|$)/gi
/** The names that `Date.parse` knows. croner would take such a date for a local one. */
const ZONE_NAME = /(?<![a-z])(GMT|UTC?|[ECMP][SD]T|Z)(?![a-z])/i

/**
 * Writes the forms that croner refuses, and that have only one meaning, in croner's syntax. An
 * expression that croner accepts stays exactly as it is, because it is compared with the one in a
 * schedule's stored record.
 *
 * @throws Error with the reason if a form has several meanings, or has no equivalent in croner's
 *   syntax.
 */
export function translate(expression: string): string {
  if (/^(CRON_)?TZ=/.test(expression)) {
    throw new Error("it must not contain a time zone. Pass the zone as the option 'timeZone'")
  }
  if (/^@every\b/i.test(expression)) {
    throw new Error("@every is not supported. Write the times, such as '*/5 * * * *'")
  }
  const count = expression.split(/\s+/).length
  if (count < 5 || count > 7) return expression
  let position = count === 5 ? 1 : 0
  return expression.replaceAll(/\S+/g, (field) => translateField(field, FIELD_ENDS[position++]))
}

function translateField(field: string, end: number | undefined): string {
  return field
    .replaceAll(FULL_NAME, (name) => name.slice(0, 3))
    .replaceAll(OPEN_STEP, (whole, start: string, step: string) => {
      if (start === '') return `*/${step}`
      if (end !== undefined) return `${start}-${end}/${step}`
      throw new Error(
        `schedulers disagree on the weekdays of ${describe(whole)}. List the days, such as 'MON,WED,FRI'`,
      )
    })
}

/**
 * Returns a warning if a valid expression seems to come from a scheduler that interprets it
 * differently.
 */
export function warningFor(expression: string): string | undefined {
  const fields = expression.split(/\s+/)
  if (fields.length < 6) return undefined
  const [, , hours, days, months, weekdays = ''] = fields
  const subject = `cron expression ${describe(expression)}`
  // Quartz and AWS demand a `?` for the days or the weekdays. In AWS, these fields come one place
  // earlier.
  if (fields.length === 6 && (hours === '?' || months === '?')) {
    return `${subject} has six fields, so the first is taken for the seconds. If the last is the year, as in AWS, leave it out. Otherwise write * for ?`
  }
  if (days === '?' && /(^|[,-])\d/.test(weekdays)) {
    return `${subject} has a number for a weekday. Here 1 is Monday, as in cron and Spring. In Quartz 1 is Sunday. Write names, such as MON-FRI`
  }
  return undefined
}

/** Returns the instant of a date that names its zone; `undefined` for any other date. */
export function instantOf(date: string): number | undefined {
  // For `Date.parse`, text in parentheses is a comment.
  return ZONE_NAME.test(date.replaceAll(/\([^)]*\)/g, '')) ? dateOf(date).getTime() : undefined
}
