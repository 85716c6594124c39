/**
 * Fills the fields that stored settings lack from the option `initial`, so that a field that a new
 * release adds is never `undefined`.
 */
import { isPlainObject } from '../recipes/state/own-copies.js'

/**
 * Fills plain objects at any depth. Any other value, such as an array or a Map, is taken whole.
 *
 * @param onFill Gets the path of each filled field.
 */
export function withInitialFields(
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
