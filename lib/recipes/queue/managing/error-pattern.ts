/** Tells which errors of a queue's items have one cause: those that differ only in numbers, ids and addresses. */

/** Matches each word. The first group is a status of HTTP or SMTP, which tells causes apart. */
const WORD =
  /((?:^|(?:HTTP|[Ss]tatus|[Cc]ode|answer(?:s|ed)|return(?:s|ed)|with|got):? |: )[3-5]\d\d\b|[3-5]\d\d(?= [A-Z]))|[\w@-]+(?:\.[\w@-]+)*/g
const UNITS_MAX = 400

/** Returns the beginning of the error, with `*` for each word that may differ. */
export function patternOf(error: string): string {
  const starred = (word: string, status?: string): string =>
    status ?? (/[\d@]/.test(word) ? '*' : word)
  return error.slice(0, UNITS_MAX).replace(WORD, starred)
}
