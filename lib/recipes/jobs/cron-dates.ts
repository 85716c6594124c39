/**
 * Parses the date of a schedule that has only one time. The supported form is
 * `[weekday] day time [zone]`, as docs/reference/recipes/jobs.md describes it.
 */
import { dateOf } from '../common/date.js'

const MONTHS =
  'january february march april may june july august september october november december'.split(' ')
const WEEKDAYS = 'sunday monday tuesday wednesday thursday friday saturday'.split(' ')

// These patterns get lower case, with one space in place of any spaces and commas.
const PARTS =
  /^(?:((?:sun|mon|tue|wed|thu|fri|sat)[a-z]*)\.? )?(.+?)[ t](\d\d?:[\d:.]+(?: ?[ap]m)?) ?(.*)$/
const DAYS = [
  /^(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)$/,
  /^(?<day>\d\d?)\.? (?<month>[a-z]{3,})\.? (?<year>\d{4})$/,
  /^(?<month>[a-z]{3,})\.? (?<day>\d\d?) (?<year>\d{4})$/,
]
const TIME = /^(\d\d?):([0-5]\d)(?::([0-5]\d)(?:\.\d+)?)?(?: ?([ap])m)?$/
const UTC = /^(?:z|utc|gmt)$/
/** A zone's name may follow, as in `+0800 CST` and `GMT+0200 (Central European Summer Time)`. */
const OFFSET = /^(?:utc|gmt)? ?([+-])([01]?\d)(?::?([0-5]\d))?(?: [a-z]{2,4}t| utc| ?\([^()]*\))?$/

interface ParsedDate {
  /** The date as `YYYY-MM-DDTHH:mm:ss`, followed by `Z` or `±HH:mm` if it has a zone. */
  readonly iso: string
  readonly hasWrongWeekday: boolean
}

/** @returns `undefined` if the text has another form, or if its day or time does not exist. */
export function parseDate(text: string): ParsedDate | undefined {
  const parts = PARTS.exec(text.toLowerCase().replaceAll(/[\s,]+/g, ' '))
  if (parts === null) return undefined
  const [day, time, zone] = [dayOf(parts[2]!), timeOf(parts[3]!), zoneOf(parts[4]!)]
  if (day === undefined || time === undefined || zone === undefined) return undefined
  const weekday = WEEKDAYS[dateOf(day).getUTCDay()]!
  return { iso: `${day}T${time}${zone}`, hasWrongWeekday: !weekday.startsWith(parts[1] ?? '') }
}

/** Says why a date is refused, and what to write; `undefined` if it has exactly one meaning. */
export function problemOfDate(text: string): string | undefined {
  const parsed = parseDate(text)
  if (parsed === undefined)
    return "the date does not exist or has no supported form. Write the year, month and day, as in '2099-06-30 21:05'. For a zone, add its offset, as in '2099-06-30 21:05 +08:00', or pass the option 'timeZone'"
  if (!parsed.hasWrongWeekday) return undefined
  return `the date has the wrong weekday. Correct the day, or write '${parsed.iso}'`
}

function dayOf(text: string): string | undefined {
  const found = DAYS.map((form) => form.exec(text)?.groups).find(Boolean)
  const { year = '', month = '', day = '' } = found ?? {}
  const number = Number(month) || MONTHS.findIndex((name) => name.startsWith(month)) + 1
  const iso = `${year}-${padded(number)}-${padded(day)}`
  // A `Date` turns June 31 into July 1.
  return found && dateOf(iso).toJSON()?.startsWith(iso) ? iso : undefined
}

function timeOf(text: string): string | undefined {
  const [, hours, minutes, seconds = '00', half] = TIME.exec(text) ?? []
  const hour = Number(hours)
  if (hours === undefined || hour > (half === undefined ? 23 : 12)) return undefined
  const ofDay = half === undefined ? hour : (hour % 12) + (half === 'p' ? 12 : 0)
  return `${padded(ofDay)}:${minutes}:${seconds}`
}

function zoneOf(text: string): string | undefined {
  if (text === '') return ''
  if (UTC.test(text)) return 'Z'
  const [, sign, hours = '', minutes = '00'] = OFFSET.exec(text) ?? []
  return sign && `${sign}${padded(hours)}:${minutes}`
}

function padded(number: number | string): string {
  return String(number).padStart(2, '0')
}
