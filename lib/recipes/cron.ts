/** Cron expressions. The parser is a package that is loaded when the first expression is used. */
import { createRequire } from 'node:module'
import type * as Croner from 'croner'
import { reasonOf } from '../base/kind.js'
import { badArguments, describe } from '../session/arguments.js'
import { dateOf } from './time.js'

export class Cron {
  readonly expression: string
  readonly timeZone: string
  readonly #cron: Croner.Cron

  /** @throws TypeError (`BAD_ARGUMENTS`) if the time zone is unknown, or the expression is wrong or matches no time. */
  constructor(expression: unknown, timeZone: unknown, now: number) {
    if (typeof expression !== 'string') {
      throw badArguments(`a cron expression must be a string, not ${describe(expression)}`)
    }
    this.expression = expression.trim()
    this.timeZone = zoneOf(timeZone)
    // `require` is used because a dynamic import does not work in a CommonJS file under Jest.
    const { Cron: Parsed } = createRequire(import.meta.url)('croner') as typeof Croner
    const problem = `cron expression ${describe(expression)}`
    try {
      this.#cron = new Parsed(this.expression, { timezone: this.timeZone, paused: true })
    } catch (error) {
      throw badArguments(`${problem}: ${reasonOf(error)}`)
    }
    if (this.after(now) === Infinity)
      throw badArguments(`${problem}: it matches no time in the future`)
  }

  /** Returns the first matching time after `ms`; Infinity if there is none. */
  after(ms: number): number {
    return this.#cron.nextRun(dateOf(ms))?.getTime() ?? Infinity
  }

  /** Returns the latest matching time that is not after `ms`; −Infinity if there is none. */
  until(ms: number): number {
    return this.#cron.previousRuns(1, dateOf(ms + 1))[0]?.getTime() ?? -Infinity
  }
}

function zoneOf(timeZone: unknown): string {
  const expected = "option 'timeZone' must be a name such as 'Europe/Berlin'"
  if (typeof timeZone !== 'string') throw badArguments(`${expected}, not ${describe(timeZone)}`)
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  } catch {
    throw badArguments(`${expected}, not ${describe(timeZone)}`)
  }
}
