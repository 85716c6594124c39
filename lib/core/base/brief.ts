/** Shortens and escapes user input for error messages and warnings. */

/** Enough for two paths of the greatest length. */
const LINE_UNITS_MAX = 9000
const KEPT_UNITS = 300

/**
 * Shortens each overlong line of a message. Its beginning names the place and its end the reason,
 * so both stay.
 */
export function brief(message: string): string {
  return message.length <= LINE_UNITS_MAX ? message : message.split('\n').map(shortened).join('\n')
}

function shortened(line: string): string {
  if (line.length <= LINE_UNITS_MAX) return line
  const omitted = line.length - 2 * KEPT_UNITS
  return `${line.slice(0, KEPT_UNITS)}… (${omitted} more characters) …${line.slice(-KEPT_UNITS)}`
}

/** Returns the start of a text, with a mark if something is left out. */
export function truncated(text: string, unitsMax: number): string {
  return text.length > unitsMax ? `${text.slice(0, unitsMax).replace(/\p{Cs}$/u, '')}…` : text
}

/** Control characters, and the marks that reverse the direction of text. */
const CONTROLS = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu

/**
 * Shows control characters as escapes, so that a user's text cannot steer a terminal or forge a
 * line of a log.
 */
export function escaped(text: string): string {
  return text.replaceAll(CONTROLS, (control) =>
    control === '\n' ? '\\n' : `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
