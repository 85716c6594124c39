/** Recognizes and compares the parts of a program's values, whichever realm has made them. */
import { types } from 'node:util'

export { isDeepStrictEqual } from 'node:util'

export function isDate(value: unknown): value is Date {
  return types.isDate(value)
}

export function isMap(value: unknown): value is Map<unknown, unknown> {
  return types.isMap(value)
}

export function isSet(value: unknown): value is Set<unknown> {
  return types.isSet(value)
}
