/**
 * The option `validate` of `Store` and `Config` returns the value to use. This file keeps the
 * result of a predicate, passed there by mistake, from becoming that value.
 */
import { refusalError } from '../../app/api/refusal.js'

type Parse<T> = (value: unknown) => T

/** Stores with the same `validate` must get the same function, because it keys a row's cache. */
const wrappers = new WeakMap<Parse<unknown>, Parse<unknown>>()

export function refusingVerdicts<T>(validate: Parse<T>): Parse<T> {
  const wrapper =
    wrappers.get(validate) ??
    ((value: unknown): T => {
      const result = validate(value)
      const isVerdict = typeof result === 'boolean' && typeof value !== 'boolean'
      if (result !== undefined && !isVerdict) return result
      const message = `'validate' has returned ${String(result)}, but it must return the value to use, or throw`
      throw refusalError({ code: 'BAD_DATA', message })
    })
  wrappers.set(validate, wrapper)
  return wrapper as Parse<T>
}
