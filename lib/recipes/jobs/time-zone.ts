/**
 * The offsets of a time zone from UTC, and the instants at which they change, as for daylight
 * saving time. Based on `Intl`.
 */
import { badArguments, describe } from '../../app/api/arguments.js'
import { ignore } from '../../app/api/ignored-errors.js'
import { memoize } from './memoize.js'

export const DAY_MS = 86_400_000

/** A change of the clocks. An offset is the local time minus UTC. */
export interface ClockChange {
  /** The first moment with the new offset, in ms since 1970. */
  readonly at: number
  readonly oldOffsetMs: number
  readonly newOffsetMs: number
}

/**
 * Matches the ambiguous abbreviations. Intl interprets `BST` as Bangladesh, and `EST` as a zone
 * without daylight saving time. The excluded abbreviations mean what people expect.
 */
const ABBREVIATION = /^(?!GMT|UCT|WET|CET|MET|EET|HST)[a-z]{2}T$/i

/** A format is slow to create, and large. There are about 600 names of time zones. */
const zoneOf = memoize(1000, (timeZone) => {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
  return { format, name: format.resolvedOptions().timeZone }
})

/** @throws TypeError (`BAD_ARGUMENTS`) if the name is an ambiguous abbreviation. */
export function checkNotAbbreviated(timeZone: string): void {
  if (!ABBREVIATION.test(timeZone)) return
  throw badArguments(
    `option 'timeZone' must be a name such as 'Europe/London' or 'America/New_York', not the abbreviation ${describe(timeZone)}`,
  )
}

export class TimeZone {
  readonly name: string
  readonly #format: Intl.DateTimeFormat

  /** @throws TypeError (`BAD_ARGUMENTS`) if the time zone is unknown. */
  constructor(timeZone: unknown) {
    const expected = "option 'timeZone' must be a name such as 'Europe/Berlin'"
    if (typeof timeZone !== 'string') throw badArguments(`${expected}, not ${describe(timeZone)}`)
    try {
      this.#format = zoneOf(timeZone).format
    } catch (error) {
      ignore(error, 'look up a time zone', 'RangeError')
      throw badArguments(`${expected}, not ${describe(timeZone)}`)
    }
    this.name = zoneOf(timeZone).name
  }

  /** Returns the change within a day before or after `ms`. If there is none, `at` is −Infinity. */
  changeNear(ms: number): ClockChange {
    let [early, late] = [ms - DAY_MS, ms + DAY_MS]
    const [oldOffsetMs, newOffsetMs] = [this.#offsetAt(early), this.#offsetAt(late)]
    if (oldOffsetMs === newOffsetMs) return { at: -Infinity, oldOffsetMs, newOffsetMs }
    while (late - early > 1) {
      const middle = Math.floor((early + late) / 2)
      if (this.#offsetAt(middle) === oldOffsetMs) early = middle
      else late = middle
    }
    return { at: late, oldOffsetMs, newOffsetMs }
  }

  #offsetAt(ms: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+−-])(\d+):(\d+)(?::(\d+))?/.exec(this.#format.format(ms)) ?? []
    const offsetMs = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000
    return sign === '+' ? offsetMs : 0 - offsetMs
  }
}
