/**
 * Matches the errors of a queue's items against `--error`. Its value may be a *pattern*: an error
 * with `*` for each word that varies, such as an id (admin/error-pattern.ts).
 */
import { fitsPattern } from '../../admin/error-pattern.js'
import { escaped } from '../../core/base/brief.js'
import { excerpt } from './records.js'

/** Table cells are truncated to this many characters. */
export const CELL_LENGTH = 60

/**
 * Matches a status code with the text that marks it as one, as in `HTTP 503` or `404 Not Found`, in
 * the capture group. Any other word is matched whole, so that no status is found inside it.
 */
const STATUS_OR_WORD =
  /((?:^|(?:HTTP|[Ss]tatus|[Cc]ode|answer(?:s|ed)|return(?:s|ed)|with|got):? |: )[3-5]\d\d\b|[3-5]\d\d(?= [A-Z]))|[\w@-]+(?:\.[\w@-]+)*/g
/** The start of an error names its cause, so only this much is searched for a status. */
const SEARCHED_LENGTH = 400

/**
 * True if `error` matches `text`, a value of `--error`: the error contains the text, or the command
 * displays the error as that text.
 */
export function matchesError(error: string, text: string): boolean {
  // A text that looks like an HTTP status is compared with the statuses in the error: `404` must
  // not match `HTTP 503 for order 404`.
  const statuses = /^[3-5]\d\d$/.test(text) ? statusesOf(error) : []
  if (statuses.length > 0) return statuses.includes(text)
  if (contains(error, text) || contains(escaped(error), text)) return true
  if (text === excerpt(error, CELL_LENGTH)) return true
  return text.includes('*') && fitsPattern(error, escaped(text), escaped)
}

/** Returns the numbers that the text around them marks as status codes, unlike `order 404`. */
function statusesOf(error: string): string[] {
  const matches = [...error.slice(0, SEARCHED_LENGTH).matchAll(STATUS_OR_WORD)]
  return matches.flatMap(([, status]) => status?.slice(-3) ?? [])
}

/**
 * Like `includes`, but a number matches only as a whole word. Otherwise `503` would also match
 * `order-15030`.
 */
function contains(whole: string, text: string): boolean {
  for (let at = whole.indexOf(text); at >= 0; at = whole.indexOf(text, at + 1)) {
    const before = /^\d/.test(text) ? whole.charAt(at - 1) : ''
    const after = /\d$/.test(text) ? whole.charAt(at + text.length) : ''
    if (!/[\w@-]/.test(before + after)) return true
  }
  return false
}
