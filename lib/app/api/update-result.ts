/** What the function of an `update` may return besides a value. */
import { badArguments } from './arguments.js'

/**
 * Return this symbol from the function of a store's `update` to delete the key, or to leave an
 * absent key absent. It is the same symbol in each copy of the package.
 *
 * @example
 * ```ts
 * import { DELETE, open } from 'vivarium'
 *
 * const shared = await open()
 * const tickets = shared.store<number>('tickets')
 * await tickets.set('ada', 1)
 * await tickets.update('ada', (left = 0) => (left > 1 ? left - 1 : DELETE))
 * console.log(await tickets.has('ada')) // prints: false
 * await shared.close()
 * ```
 */
export const DELETE: unique symbol = Symbol.for('vivarium.delete')

/**
 * For an object that has no keys to delete.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if `result` is `undefined` or `DELETE`.
 */
export function checkUpdateResult(path: string, result: unknown): void {
  if (result === undefined) throw missingResult(path, 'the new value')
  if (result === DELETE)
    throw badArguments(`an update of ${path} cannot return DELETE, which is for stores`)
}

export function missingResult(path: string, expected: string): Error {
  return badArguments(
    `an update of ${path} has written nothing, because its function has returned undefined. It must return ${expected}`,
  )
}
