/** The error for a violated invariant. */
export class Violation extends Error {
  override readonly name = 'Violation'
}
