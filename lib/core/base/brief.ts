/** Keeps oversized input out of error messages. */

/** Enough for two paths of the greatest length. */
const LINE_UNITS_MAX = 9000
const KEPT_UNITS = 300

/** Shortens each overlong line of a message. Its beginning names the place and its end the reason, so both stay. */
export function brief(message: string): string {
  return message.length <= LINE_UNITS_MAX ? message : message.split('\n').map(shortened).join('\n')
}

function shortened(line: string): string {
  if (line.length <= LINE_UNITS_MAX) return line
  const omitted = line.length - 2 * KEPT_UNITS
  return `${line.slice(0, KEPT_UNITS)}… (${omitted} more characters) …${line.slice(-KEPT_UNITS)}`
}
