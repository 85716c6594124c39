/**
 * Assertions of invariants. A failed one shows a defect of this library, never a wrong argument, a
 * broken disk or a broken network. Do not use them to check arguments or data from the network.
 */

/**
 * Thrown if an invariant does not hold. The code that catches it must stop using the state in which
 * it was found.
 */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/**
 * Throws `InvariantError` unless `condition` is truthy. Each call checks one fact. The message is a
 * plain string, so that a passing call costs only one branch.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message)
}

/**
 * For the end of a switch over a union type. The code does not compile if a case is missing, and
 * this throws if an unknown value occurs at run time.
 */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable: ${describe(value)}`)
}

function describe(value: unknown): string {
  try {
    return JSON.stringify(value) ?? String(value)
  } catch {
    return String(value)
  }
}
