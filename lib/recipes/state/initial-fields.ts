/**
 * Fills the fields that stored settings lack from the option `initial`, so that a field that a new
 * release adds is never `undefined`.
 */
import { badArguments, describe } from '../../app/api/arguments.js'
import { isPlainObject, ownCopy } from './own-copies.js'
import { isSameResult } from './stored-form.js'
import type { Parse } from './validation.js'

/**
 * Adds the missing fields of `initial` to a stored value. No argument is modified.
 *
 * @returns The whole value, and the path of a field that was added; `undefined` if none is missing,
 *   or if `validate` refuses the result, as it may for another variant of a union.
 */
export function filled(
  stored: unknown,
  initial: unknown,
  validate: Parse,
): { readonly value: unknown; readonly field: string } | undefined {
  let field: string | undefined
  const value = withInitialFields(stored, initial, (path) => (field ??= path))
  if (field === undefined) return undefined
  try {
    validate(ownCopy(value))
    return { value, field }
    // oxlint-disable-next-line errors/named-catch -- a program's `validate` can throw anything
  } catch {
    return undefined
  }
}

/** @throws TypeError (`BAD_ARGUMENTS`) if `initial` would change what readers get for `written`. */
export function checkInitialFields(
  path: string,
  written: unknown,
  initial: unknown,
  validate: Parse,
): void {
  const whole = filled(written, initial, validate)
  const read = (value: unknown): unknown => validate(ownCopy(value))
  if (whole === undefined || isSameResult(read(written), read(whole.value), () => read(written)))
    return
  throw badArguments(
    `the value for ${path} lacks the field ${describe(whole.field)}, which readers would get from 'initial'. Give it a value, or null`,
  )
}

/**
 * Fills plain objects at any depth. Any other value, such as an array or a Map, is taken whole.
 *
 * @param onFill Gets the path of each filled field.
 */
function withInitialFields(
  stored: unknown,
  initial: unknown,
  onFill: (path: string) => void,
): unknown {
  if (!isPlainObject(stored) || !isPlainObject(initial)) return stored
  const fields = new Map(Object.entries(stored))
  for (const [name, part] of Object.entries(initial)) {
    const field = fields.get(name)
    if (field === undefined) onFill(name)
    const onInner = (path: string): void => onFill(`${name}.${path}`)
    fields.set(name, field === undefined ? part : withInitialFields(field, part, onInner))
  }
  return Object.fromEntries(fields)
}
