/**
 * Converts a time to a `Date`. Does not read the machine's clock, because a session can have
 * virtual time.
 */
export function dateOf(time: number | string): Date {
  return new Date(time)
}

/** Formats a time for the debug log. Does not throw for a time that no `Date` can hold. */
export function timeText(time: number): string {
  return dateOf(time).toJSON() ?? String(time)
}
