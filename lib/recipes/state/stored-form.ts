/**
 * Decides what a write stores if there is a schema. Each reader runs the schema on the stored
 * value, so its result cannot simply be stored: a conversion would happen twice. Nor can its input:
 * that has the fields that the schema strips, which may be secrets, and lacks the defaults, which
 * may be random. So this file looks for a form between the two that gives readers the same result.
 */
import { isBytes } from '../../core/base/kind.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import { isDate, isDeepStrictEqual, isMap, isSet } from '../../app/api/value-kinds.js'
import { copyValue } from '../../app/api/value-text.js'
import { isPlainObject, ownCopy } from './own-copies.js'
import type { Parse } from './validation.js'

/** A result of a schema that is nested more deeply may be circular. */
const DEPTH_MAX = 500
/** How often `isRandom` tries to run a schema twice within one millisecond. */
const COMPARISONS_MAX = 8

/**
 * Validates a value, and returns what to store.
 *
 * @param input The value as a reader would get it. It is not modified.
 * @throws The error of `validate`.
 * @throws TypeError (`BAD_ARGUMENTS`) if the result has a random part that cannot be stored, or if
 *   it is unknown whether the schema strips a field.
 */
export function storedForm(validate: Parse, input: unknown): unknown {
  const output = validate(ownCopy(input))
  if (isDeepStrictEqual(output, input)) return input
  let hasInstance = false
  const wanted = dataOf(output, () => (hasInstance = true))
  if (wanted === undefined) return checkedAsRead(validate, input)
  // An instance may have fields that its `toJSON` omits, so each field that was read must stay.
  const preferred = hasInstance
    ? [() => withAddedFields(partsRead(validate, input), wanted, wanted)]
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
  const form = withKeptDefaults(validate, input, wanted)
  if (!isRandom(() => dataOf(validate(ownCopy(form))))) return form
  throw badArguments(
    "'validate' gives another result each time, and does not accept that result unchanged, so readers would get different values. Pass a value for each field with a random default",
  )
}

/**
 * Checks that `validate` is idempotent for this value. `update` stores a value that is derived from
 * a result of `validate`, and the next read validates that value again. A conversion such as
 * "multiply by 100" would then be applied twice.
 *
 * @throws The error of `validate` in the first pass.
 * @throws TypeError (`BAD_ARGUMENTS`) if the second pass changes or refuses the result.
 */
export function checkSecondPass(validate: Parse, stored: unknown): void {
  const read = (value: unknown): unknown => dataOf(validate(ownCopy(value)))
  const first = read(stored)
  try {
    const second = read(isBytes(first) ? first : copyValue(first, Infinity))
    if (first !== undefined && isSameResult(first, second, () => read(stored))) return
    // oxlint-disable-next-line errors/named-catch -- a program's `validate` can throw anything
  } catch {
    // The error below has the advice.
  }
  throw badArguments(
    "update needs a 'validate' that leaves its own result unchanged, but this one converts it again or refuses it. Use set",
  )
}

/**
 * Compares two results of a schema, except for the parts that it takes from the clock.
 *
 * @param repeat Repeats the run that gave `earlier`. If the time has changed a part of `later`, it
 *   has changed that part of this result too, in the same direction.
 */
export function isSameResult(earlier: unknown, later: unknown, repeat: () => unknown): boolean {
  const agree = (first: unknown, second: unknown, third: unknown): boolean => {
    if (isDeepStrictEqual(first, second)) return true
    if (!hasParts(first) || !hasParts(second) || !hasParts(third))
      return !isDeepStrictEqual(first, third) && isMonotonic([first, second, third])
    return Object.keys({ ...first, ...second }).every((name) =>
      agree(first[name], second[name], third[name]),
    )
  }
  return isDeepStrictEqual(earlier, later) || agree(earlier, later, repeat())
}

function hasParts(value: unknown): value is Record<string, unknown> {
  return isPlainObject(value) || Array.isArray(value)
}

/** False if a number, text or date goes both up and down in these results, as no time does. */
function isMonotonic(results: readonly unknown[]): boolean {
  if (results.every(hasParts))
    return Object.keys(results[0]!).every((name) => isMonotonic(results.map((one) => one[name])))
  const hasOrder = (part: unknown): part is number | string | Date =>
    typeof part === 'number' || typeof part === 'string' || isDate(part)
  if (!results.every(hasOrder)) return true
  const rises = results.slice(1).some((part, at) => part > results[at]!)
  const falls = results.slice(1).some((part, at) => part < results[at]!)
  return !rises || !falls
}

/** True if results differ although the clock has not moved, or in a way that no clock explains. */
function isRandom(run: () => unknown): boolean {
  // oxlint-disable-next-line no-restricted-globals -- a schema reads this clock, not the session's
  const now = (): number => Date.now()
  const results: unknown[] = []
  for (let count = 0; count < COMPARISONS_MAX; count++) {
    const [startMs, first, second, endMs] = [now(), run(), run(), now()]
    if (isDeepStrictEqual(first, second)) return false
    if (startMs === endMs) return true
    results.push(first, second)
  }
  return !isMonotonic(results)
}

/**
 * For a result that no form reproduces: returns the fields of `input` that the schema reads, with
 * each default that comes back unchanged.
 */
function withKeptDefaults(validate: Parse, input: unknown, output: unknown): unknown {
  const read = partsRead(validate, input)
  const resultOf = (form: unknown): unknown => dataOf(validate(copyValue(form, Infinity)))
  const withKept = (): unknown => {
    const form = withAddedFields(read, output, resultOf(withAddedFields(read, output, output)))
    return copyValue(form, Infinity)
  }
  for (const candidate of [withKept, () => read]) {
    try {
      const form = candidate()
      if (isSameResult(output, resultOf(form), () => resultOf(input))) return form
      // oxlint-disable-next-line errors/named-catch -- a program's `validate` can throw anything
    } catch {
      // The schema refuses this form, so the next one is tried.
    }
  }
  return input
}

/**
 * For a result whose content cannot be seen. A field that the schema has not read may be a secret
 * that it strips, or data that an instance reads later. So it can be neither stored nor left out.
 * An object of which nothing was read has been passed on whole.
 */
function checkedAsRead(validate: Parse, input: unknown): unknown {
  const read = namesRead(validate, input)
  const check = (part: unknown, path: string): void => {
    if (!hasParts(part) || read.get(part)?.size === 0) return
    for (const [name, field] of Object.entries(part)) {
      if (read.get(part)?.has(name) === false)
        throw badArguments(
          `'validate' does not read the field ${describe(path + name)}, but its result has a function or an instance of a class, which may still need it. Leave the field out, or name it in the schema`,
        )
      check(field, `${path}${name}.`)
    }
  }
  check(input, '')
  return input
}

/**
 * Returns `input` without the fields that `output` lacks, and with those that it adds.
 *
 * @param normalizes True to take the strings, numbers and booleans of `output`, such as a trimmed
 *   text. `update` takes a stored one that differs for data of a newer schema, and may reject.
 */
function inShapeOf(output: unknown, input: unknown, normalizes: boolean): unknown {
  if (input === undefined || (input === null && normalizes)) return output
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

/** Returns `input` with the fields that `output` adds, and that are the same in `confirmed`. */
function withAddedFields(input: unknown, output: unknown, confirmed: unknown): unknown {
  const partOf = (name: string | number): unknown =>
    hasParts(confirmed) ? confirmed[name] : undefined
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length)
    return input.map((item, at) => withAddedFields(item, output[at], partOf(at)))
  if (!isPlainObject(input) || !isPlainObject(output)) return input
  return mapFields({ ...input, ...output }, (part, name) => {
    if (Object.hasOwn(input, name)) return withAddedFields(input[name], part, partOf(name))
    return isDeepStrictEqual(part, partOf(name)) ? part : undefined
  })
}

function hasFields(value: unknown): boolean {
  return isPlainObject(value) || (Array.isArray(value) && value.some(hasFields))
}

/** Returns `input` without the fields that `validate` does not read. It may rename the others. */
function partsRead(validate: Parse, input: unknown): unknown {
  const read = namesRead(validate, input)
  const pruned = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(pruned)
    if (!isPlainObject(part)) return part
    return mapFields(part, (field, name) => (read.get(part)!.has(name) ? pruned(field) : undefined))
  }
  return pruned(input)
}

/** Returns the names of the fields that `validate` reads, for each plain object in `input`. */
function namesRead(validate: Parse, input: unknown): Map<object, Set<string>> {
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
  const result = validate(observed(input))
  // This reads the parts that the schema passes on unread. The loop also visits what it adds.
  dataOf(result)
  const parts = new Set([result])
  for (const part of parts) {
    if (typeof part !== 'object' || part === null || isBytes(part)) continue
    for (const inner of isMap(part) || isSet(part) ? part : Object.values(part)) parts.add(inner)
  }
  return read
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
