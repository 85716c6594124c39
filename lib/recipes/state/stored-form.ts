/**
 * Decides what a write stores if there is a schema. Each reader runs the schema on the stored
 * value, so its result cannot simply be stored: a conversion would happen twice. Nor can its input:
 * that has the fields that the schema strips, which may be secrets, and lacks the defaults, which
 * may be random. So this file looks for a form between the two that gives readers the same result.
 */
import { isBytes } from '../../core/base/kind.js'
import { badArguments } from '../../app/api/arguments.js'
import { isDate, isDeepStrictEqual, isMap, isSet } from '../../app/api/value-kinds.js'
import { copyValue } from '../../app/api/value-text.js'
import { isPlainObject, ownCopy } from './own-copies.js'

type Parse = (value: unknown) => unknown

/** A result of a schema that is nested more deeply may be circular. */
const DEPTH_MAX = 500

/**
 * Validates a value, and returns what to store.
 *
 * @param input The value as a reader would get it. It is not modified.
 * @throws The error of `validate`.
 * @throws TypeError (`BAD_ARGUMENTS`) if readers would get different results.
 */
export function storedForm(validate: Parse, input: unknown): unknown {
  const output = validate(ownCopy(input))
  if (isDeepStrictEqual(output, input)) return input
  let hasInstance = false
  const wanted = dataOf(output, () => (hasInstance = true))
  // Without a comparison, no field is known to be unnecessary.
  if (wanted === undefined) return input
  // An instance may have fields that its `toJSON` omits, so each field that was read must stay.
  const preferred = hasInstance
    ? [() => withAddedFields(partsRead(validate, input), wanted)]
    : [() => inShapeOf(wanted, input, true), () => inShapeOf(wanted, input, false), () => wanted]
  for (const candidate of [...preferred, () => partsRead(validate, input), () => input]) {
    try {
      const form = copyValue(candidate(), Infinity)
      if (isDeepStrictEqual(dataOf(validate(ownCopy(form))), wanted)) return form
      // oxlint-disable-next-line errors/named-catch -- a program's `validate` can throw anything
    } catch {
      // The schema refuses this form, so the next one is tried.
    }
  }
  throw badArguments(
    "'validate' gives another result each time, and does not accept that result unchanged, so readers would get different values. Pass a value for each field with a random default",
  )
}

/**
 * Returns `input` without the fields that `output` lacks, and with those that it adds.
 *
 * @param normalizes True to take the strings, numbers and booleans of `output`, such as a trimmed
 *   text. `update` takes a stored one that differs for data of a newer schema, and may reject.
 */
function inShapeOf(output: unknown, input: unknown, normalizes: boolean): unknown {
  if (input === undefined) return output
  const inner = (part: unknown, given: unknown): unknown => inShapeOf(part, given, normalizes)
  if (isPlainObject(output) && isPlainObject(input))
    return mapFields(output, (part, name) =>
      inner(part, Object.hasOwn(input, name) ? input[name] : undefined),
    )
  if (Array.isArray(output) && Array.isArray(input))
    return output.length === input.length
      ? output.map((item, at) => inner(item, input[at]))
      : output
  if (isMap(output) && isMap(input))
    return new Map(inner([...output], [...input]) as [unknown, unknown][])
  if (isSet(output) && isSet(input)) return new Set(inner([...output], [...input]) as unknown[])
  if (normalizes && ['string', 'number', 'boolean'].includes(typeof output)) return output
  // An object that the schema has converted may have unread fields too.
  return hasFields(input) ? output : input
}

/** Returns `input` with the fields that `output` adds. */
function withAddedFields(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length)
    return input.map((item, at) => withAddedFields(item, output[at]))
  if (!isPlainObject(input) || !isPlainObject(output)) return input
  return mapFields({ ...input, ...output }, (part, name) =>
    Object.hasOwn(input, name) ? withAddedFields(input[name], part) : part,
  )
}

function hasFields(value: unknown): boolean {
  return isPlainObject(value) || (Array.isArray(value) && value.some(hasFields))
}

/** Returns `input` without the fields that `validate` does not read. It may rename the others. */
function partsRead(validate: Parse, input: unknown): unknown {
  const read = new Map<object, Set<string>>()
  const observed = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(observed)
    if (!isPlainObject(part)) return ownCopy(part)
    const [fields, names] = [mapFields(part, observed), new Set<string>()]
    read.set(part, names)
    return new Proxy(fields, {
      get(_, name): unknown {
        names.add(String(name))
        return Reflect.get(fields, name)
      },
    })
  }
  const pruned = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(pruned)
    if (!isPlainObject(part)) return part
    return mapFields(part, (field, name) => (read.get(part)!.has(name) ? pruned(field) : undefined))
  }
  // This also reads the parts that the schema passes on unread.
  dataOf(validate(observed(input)))
  return pruned(input)
}

/**
 * Returns a result of `validate` in a form that can be compared, with `toJSON()` for an instance of
 * a class. Returns `undefined` if it has a part whose content cannot be seen.
 *
 * @param onInstance Called for each instance whose `toJSON` returns an object.
 */
function dataOf(result: unknown, onInstance?: () => void): unknown {
  let isOpaque = false
  const visit = (part: unknown, depth: number): unknown => {
    isOpaque ||= depth > DEPTH_MAX || typeof part === 'function' || typeof part === 'symbol'
    if (isOpaque || typeof part !== 'object' || part === null) return part
    if (isDate(part) || isBytes(part)) return part
    const inner = (each: unknown): unknown => visit(each, depth + 1)
    if (Array.isArray(part)) return part.map(inner)
    if (isPlainObject(part)) return mapFields(part, inner)
    if (isMap(part)) return new Map(inner([...part]) as [unknown, unknown][])
    if (isSet(part)) return new Set(inner([...part]) as unknown[])
    if ('toJSON' in part && typeof part.toJSON === 'function') {
      const json: unknown = part.toJSON()
      if (typeof json === 'object') onInstance?.()
      return inner(json)
    }
    isOpaque = true
    return part
  }
  const data = visit(result, 0)
  return isOpaque ? undefined : data
}

/** Leaves out the fields for which `map` returns `undefined`. */
function mapFields(
  fields: Record<string, unknown>,
  map: (field: unknown, name: string) => unknown,
): Record<string, unknown> {
  const entries = Object.entries(fields).map(([name, field]) => [name, map(field, name)] as const)
  return Object.fromEntries(entries.filter(([, field]) => field !== undefined))
}
