/**
 * Implements the option `preserve` of `Store` and `Config`. `validate` can hide stored fields from
 * the function of an `update`, as an older schema does after a rollback. Writing that function's
 * result would then lose those fields. With `preserve`, a three-way merge puts them back, and the
 * update rejects if the merge is ambiguous. Without the option, a warning reports the loss.
 *
 * The three inputs are `stored` (the stored JSON), `seen` (what `validate` made of it) and `next`
 * (the function's result).
 */
import { isBytes } from '../../core/base/kind.js'
import { refusalError } from '../../app/api/refusal.js'
import { ignore } from '../../app/api/ignored-errors.js'
import { warn } from '../../app/api/warning.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { bytesOf, warnOfEmptied } from '../../app/api/non-json-values.js'
import { stringify } from '../common/requests.js'

/** Paths may come from data, so a session emits only this many warnings. */
const WARNINGS_MAX = 20

/** The option that protects stored data from a process with an older schema. */
export interface PreserveOptions {
  /**
   * If true, `update` keeps the stored fields that `validate` leaves out, as an older schema does
   * after a rollback. The update rejects with `BAD_DATA` if it cannot tell where those fields
   * belong, or if a store's `validate` refuses the stored value. If false, the fields are dropped,
   * and a warning reports the loss.
   *
   * With this option, an array element keeps its hidden fields when it moves within its array, and
   * an object that you rebuild counts as a change of the original. The update rejects if your
   * function moves an object with hidden data to another field or array. It also rejects if the
   * function changes an array element that has hidden or replaced fields, an array that has hidden
   * elements, or a field that `validate` has renamed.
   *
   * A session warns once for each name and kind of loss, and at most 20 times.
   *
   * @default false
   */
  readonly preserve?: boolean | undefined
}

interface UpdateContext extends PreserveOptions {
  readonly session: Coordinator
  readonly path: string
  readonly validate: (value: unknown) => unknown
}

type Fields = Record<string, unknown>

/** An object or an array within a value. */
interface Part {
  /**
   * The object itself, as the function of the update has received or returned it. `plain` is its
   * JSON copy, and `text` its JSON.
   */
  readonly object: unknown
  readonly plain: object
  readonly text: string
  /**
   * The property names that lead to this part. All items of an array have the character 0 as their
   * name.
   */
  readonly at: string
  readonly hasHidden: boolean
}

/**
 * The warnings of lost data that a session has emitted. Each of its namespaces counts separately.
 */
class LossWarnings {
  readonly #messages = new WeakMap<Coordinator, Set<string>>()

  warnOnce(session: Coordinator, message: string): void {
    const messages = this.#messages.get(session) ?? new Set()
    if (messages.has(message) || messages.size === WARNINGS_MAX) return
    this.#messages.set(session, messages.add(message))
    warn(message)
  }
}

/**
 * Call this before an update overwrites a value that `validate` refuses. Warns, or throws
 * `BAD_DATA` with the option `preserve`.
 */
export function beforeReplacingInvalid(context: UpdateContext): void {
  if (context.preserve === true) throw refusal(context, "'validate' refuses the stored value")
  warnOfLoss(context, "a stored value that 'validate' refuses")
}

/**
 * Call this before the function of the update, because that may modify `shown`.
 *
 * @param stored `undefined` if nothing is stored.
 * @param shown What `validate` has made of `stored`.
 * @returns A function that converts the update's result into the value to store.
 */
export function preserving(
  context: UpdateContext,
  stored: unknown,
  shown: unknown,
): (next: unknown) => unknown {
  const seen = stored === undefined || stored === shown ? undefined : tryCopy(shown)
  const { preserve, validate } = context
  const isHidden = preserve === true ? !isSame(stored, seen) : lacksParts(stored, seen)
  const parts = preserve === true && isHidden ? partsOf(shown, seen, stored) : []
  return (next) => {
    if (preserve === true && seen === undefined && lacksParts(stored, shown))
      throw refusal(context, "'validate' leaves out stored data, and its result is not JSON")
    const plain = seen !== undefined && isHidden ? tryCopy(next) : undefined
    if (plain === undefined) return next
    const whole = merge(stored, seen, plain)
    if (preserve !== true) {
      if (whole === undefined || lacksParts(whole, plain))
        warnOfLoss(context, "stored fields that 'validate' leaves out")
      return next
    }
    warnOfEmptied(next, stringify(plain))
    // A preserved field must not change the value that readers get, which could happen if
    // `validate` renames that field.
    const read = (value: unknown): unknown => tryCopy(validate(tryCopy(value)))
    const wanted = read(plain)
    const isClear = whole !== undefined && !movesHidden(parts, partsOf(next, plain))
    if (isClear && isSame(read(whole), wanted)) return whole
    throw refusal(
      context,
      "its result has no clear place for stored data that 'validate' leaves out",
    )
  }
}

/**
 * Applies the change from `seen` to `next` to `stored`. Returns `undefined` if the result is
 * ambiguous.
 */
function merge(stored: unknown, seen: unknown, next: unknown): unknown {
  if (isFields(stored) && isFields(seen) && isFields(next)) {
    const fields = new Map(Object.entries(next))
    for (const [name, value] of Object.entries(stored)) {
      const isSeen = Object.hasOwn(seen, name)
      if (isSeen && fields.has(name)) fields.set(name, merge(value, seen[name], next[name]))
      else if (!isSeen && !fields.has(name)) fields.set(name, value)
    }
    return [...fields.values()].includes(undefined) ? undefined : Object.fromEntries(fields)
  }
  if (!Array.isArray(stored) || !Array.isArray(seen) || !Array.isArray(next))
    return isSame(seen, next) ? stored : next
  if (stored.length === seen.length) return mergeItems(stored, seen, next)
  if (!hides(stored, seen)) return next
  return isSame(seen, next) ? stored : undefined
}

/**
 * Merges arrays. Items have no names, so only an unchanged item can be matched with its stored
 * form.
 */
function mergeItems(stored: unknown[], seen: unknown[], next: unknown[]): unknown {
  const unused = new Map<string, number[]>(seen.map((item) => [stringify(item), []]))
  for (const [at, item] of seen.entries()) unused.get(stringify(item))!.push(at)
  const texts = next.map(stringify)
  const sources = texts.map((text) => unused.get(text)?.shift())
  const [hasNew, remaining] = [sources.includes(undefined), new Set(texts)]
  for (const [at, item] of seen.entries()) {
    const text = stringify(item)
    // A missing item may have been edited into a new one. Among equal items, it is unknown which
    // one was removed.
    const isInDoubt = unused.get(text)!.length > 0 && (hasNew || remaining.has(text))
    if (isInDoubt && hides(stored[at], item)) return undefined
  }
  return sources.map((from, at) =>
    from === undefined ? next[at] : merge(stored[from], seen[from], next[at]),
  )
}

function partsOf(object: unknown, plain: unknown, stored?: unknown, at = ''): Part[] {
  if (typeof plain !== 'object' || plain === null) return []
  const inner = Object.entries(plain).flatMap(([name, value]) => {
    const step = Array.isArray(plain) ? '\0' : stringify(name)
    return partsOf(
      (object as Fields | null)?.[name],
      value,
      (stored as Fields | null)?.[name],
      at + step,
    )
  })
  const hasHidden = stored !== undefined && hides(stored, plain)
  return [{ object, plain, text: stringify(plain), at, hasHidden }, ...inner]
}

/**
 * True if the update seems to have moved a part with hidden fields. `merge` matches by name, so it
 * cannot follow a part that is renamed or enters another array.
 */
function movesHidden(before: Part[], after: Part[]): boolean {
  const [left, added] = [without(before, after, stateOf), without(after, before, stateOf)]
  const byObject = new Map(before.map((part) => [part.object, part]))
  const byText = new Map(left.map((part) => [part.text, part]))
  const byName = new Map(before.map((part) => [nameOf(part), part]))
  const isMove = (from: Part | undefined, to: Part): boolean => {
    const replaced = byName.get(nameOf(to))
    if (from === undefined || from.at === to.at || replaced?.object === to.object) return false
    return from.hasHidden || (isFields(to.plain) && replaced?.hasHidden === true)
  }
  if (after.some((part) => isMove(byObject.get(part.object), part))) return true
  if (added.some((part) => isMove(byText.get(part.text), part))) return true
  // A new part that shares a field with a removed one may be its changed copy.
  const removed = without(left, after, nameOf).filter(({ hasHidden }) => hasHidden)
  const fields = new Set(removed.flatMap(fieldsOf))
  return without(added, before, nameOf)
    .flatMap(fieldsOf)
    .some((field) => fields.has(field))
}

const stateOf = ({ at, text }: Part): string => at + text
/** Within an array, only its content identifies a part. */
const nameOf = (part: Part): string => (part.at.includes('\0') ? stateOf(part) : part.at)
const fieldsOf = ({ plain }: Part): string[] => Object.entries(plain).map(stringify)

function without(parts: Part[], others: Part[], keyOf: (part: Part) => string): Part[] {
  const keys = new Set(others.map(keyOf))
  return parts.filter((part) => !keys.has(keyOf(part)))
}

/**
 * True if `seen` lacks or replaces anything of `stored`. A default value that `validate` has added
 * does not count.
 */
function hides(stored: unknown, seen: unknown): boolean {
  if (!areAlike(stored, seen)) return stored !== seen
  return Object.entries(stored as Fields).some(([name, value]) =>
    hides(value, (seen as Fields)[name]),
  )
}

/** True if `whole` has a field or an item, at any depth, that `part` lacks. */
function lacksParts(whole: unknown, part: unknown): boolean {
  return (
    areAlike(whole, part) &&
    Object.entries(whole as Fields).some(
      ([name, value]) =>
        !Object.hasOwn(part as Fields, name) || lacksParts(value, (part as Fields)[name]),
    )
  )
}

/** Compares JSON values. The order of fields does not count. */
function isSame(left: unknown, right: unknown): boolean {
  if (!areAlike(left, right)) return left === right
  const [entries, other] = [Object.entries(left as Fields), right as Fields]
  return (
    entries.length === Object.keys(other).length &&
    entries.every(([name, value]) => Object.hasOwn(other, name) && isSame(value, other[name]))
  )
}

/** True for two arrays, and for two objects. */
function areAlike(left: unknown, right: unknown): boolean {
  return Array.isArray(left) ? Array.isArray(right) : isFields(left) && isFields(right)
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isBytes(value)
}

/** Returns `undefined` for bytes, and for a value that JSON cannot express. */
function tryCopy(value: unknown): unknown {
  try {
    return bytesOf(value) === undefined ? JSON.parse(stringify(value)) : undefined
  } catch (error) {
    return ignore(error, 'copy a value as JSON', 'BAD_ARGUMENTS')
  }
}

function refusal({ path }: UpdateContext, reason: string): Error {
  const message = `an update of ${path} has written nothing, because ${reason}`
  return refusalError({ code: 'BAD_DATA', message })
}

/** The warning names no key and no field, because those may be secrets. */
function warnOfLoss({ session, path }: UpdateContext, what: string): void {
  const message = `an update of ${path} drops ${what}. The option 'preserve' keeps such data`
  session.context.of(LossWarnings).warnOnce(session, message)
}
