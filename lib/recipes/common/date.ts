/** Converts a time to a `Date`. Does not read the machine's clock, because a session can have virtual time. */
export function dateOf(time: number | string): Date {
  return new Date(time)
}
