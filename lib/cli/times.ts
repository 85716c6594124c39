/** Parses and formats times. */
import toMs from 'ms'
import { usageFailure } from './failure.js'

const DAY_MS = 86_400_000
/** A timer holds 24.8 days. The rest is left for margins that are added to a timeout. */
const TIMER_MS_MAX = 24 * DAY_MS

interface DurationOptions {
  /** The limit of a duration for which no timer is set. */
  readonly maxMs?: number
}

/** Parses the value of the flag `name`, such as `1.5m`, as whole ms. Only 0 needs no unit. */
export function parseDuration(
  name: string,
  text: string,
  minMs: number = 1,
  { maxMs = TIMER_MS_MAX }: DurationOptions = {},
): number {
  const given = text.trim()
  const ms =
    given === '0' || /^[^-].*[a-z]$/i.test(given)
      ? Math.round(toMs(given as toMs.StringValue))
      : NaN
  const refusal = (expected: string): Error => usageFailure(`${name} ${text}: expected ${expected}`)
  if (Number.isNaN(ms)) throw refusal('a duration with a unit, such as 500ms, 30s, 1.5m, 2h or 7d')
  if (ms < minMs) throw refusal(`at least ${minMs}ms`)
  if (ms > maxMs)
    throw refusal(`at most ${maxMs < DAY_MS ? `${maxMs}ms` : `${Math.floor(maxMs / DAY_MS)}d`}`)
  return ms
}

/** Formats ms since 1970 as a date. A number outside the range of dates is printed as a number. */
export function timeText(ms: number): string {
  return Math.abs(ms) <= 8.64e15 ? new Date(ms).toISOString() : String(ms)
}
