/** Parses and formats times. */
import toMs from 'ms'
import { usageFailure } from './failure.js'

const DAY_MS = 86_400_000
/** A timer holds 24.8 days. The rest is left for margins that are added to a timeout. */
const TIMER_MS_MAX = 24 * DAY_MS

interface DurationOptions {
  /** The limit of a duration for which no timer is set. */
  readonly maxMs?: number
  /** The unit of a number without one. The default is ms. */
  readonly bareUnit?: 'ms' | 's'
}

/** Parses the value of the flag `name`, such as `30s`, `1.5m` or a bare number, as whole ms. */
export function parseDuration(
  name: string,
  text: string,
  minMs: number = 1,
  { maxMs = TIMER_MS_MAX, bareUnit = 'ms' }: DurationOptions = {},
): number {
  const given = text.trim()
  const unit = /[a-z]$/i.test(given) ? '' : bareUnit
  const ms = Math.round(toMs(`${given}${unit}` as toMs.StringValue))
  const refusal = (expected: string): Error =>
    usageFailure(
      `${name} ${text}: expected ${expected}; a number without a unit means ${bareUnit === 's' ? 'seconds' : 'ms'}`,
    )
  // A user who types `1.5` does not mean ms.
  if (Number.isNaN(ms) || given.startsWith('-') || (unit === 'ms' && given.includes('.')))
    throw refusal('a duration such as 500ms, 30s, 1.5m, 2h or 7d')
  if (ms < minMs) throw refusal(`at least ${minMs}ms`)
  if (ms > maxMs)
    throw refusal(`at most ${maxMs < DAY_MS ? `${maxMs}ms` : `${Math.floor(maxMs / DAY_MS)}d`}`)
  return ms
}

/** Formats ms since 1970 as a date. A number outside the range of dates is printed as a number. */
export function timeText(ms: number): string {
  return Math.abs(ms) <= 8.64e15 ? new Date(ms).toISOString() : String(ms)
}
