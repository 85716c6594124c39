/**
 * Values of stores and settings are frozen, because all readers of a process share them. Outside
 * strict mode, JavaScript ignores an assignment to a frozen object without an error. So an `update`
 * whose function changes its argument is repeated with a copy, and a write that may have lost such
 * an assignment causes a warning. The option `clone` needs neither.
 */
import { isPromise } from '../../core/base/kind.js'
import { throwIfAborted } from '../../app/api/abort.js'
import { checkValueSize } from '../../app/api/value-size.js'
import { warnOnce } from '../../app/api/warning.js'
import { ignore } from '../../app/api/ignored-errors.js'

type Fields = Record<string, unknown>

/** The option that makes the values of a store or of settings mutable. */
export interface CloneOptions {
  /**
   * If true, each read, each listener and each `update` gets its own mutable copy of the value,
   * instead of the frozen one that all readers share. The function of an `update` then runs exactly
   * once for each attempt. Changing a copy stores nothing until you write it.
   *
   * Use it in CommonJS, where JavaScript silently ignores an assignment to a frozen value unless
   * the file has `'use strict'`. The cost is that each read parses and validates the value again.
   *
   * Without this option, an `update` that is called from non-strict code runs again with a copy if
   * its function returns an equal value or `undefined`. If the function leaves that copy unchanged
   * but has another result, it runs a third time, with the frozen value. The last result is stored,
   * but a deletion stands unless the second run changes its copy.
   *
   * An assignment is then still lost if the function returns a value with other changes, if strict
   * code (such as a method of a class) passes a non-strict function to `update`, or if strict code
   * lets a library such as lodash assign. `set` warns once if non-strict code passes it the very
   * object that was read, but it cannot notice a lost change inside a copy such as `{ ...user }`.
   *
   * @default The option `clone` of `open`, and otherwise false
   */
  readonly clone?: boolean | undefined
}

/** How V8 and JavaScriptCore refuse to change a frozen object. */
const FROZEN_MESSAGE =
  /read.?only property|not extensible|(cannot|unable to) (delete|redefine|remove) prop/i

/**
 * Wraps the function of an `update`, so that it may modify its argument. The function first gets
 * the frozen value, because programs compare its parts by identity with those of earlier reads. If
 * the function may have tried to modify that value, it runs again with a copy: after the error of a
 * frozen object, and for a caller outside strict mode also after a result that equals the value or
 * is `undefined`. What is stored is the last result, but a deletion stands unless the repeat
 * changes its copy.
 *
 * @param method The name of the method of `prototype` that the program has called.
 * @param signal No run starts after its abort.
 */
export function allowingChanges<T, Result, Name extends string>(
  given: (value: T) => Result,
  prototype: Record<Name, (...args: never[]) => unknown>,
  method: Name,
  signal?: AbortSignal,
): (value: T) => Result {
  if (typeof given !== 'function') return given
  const change = (value: T): Result => {
    throwIfAborted(signal)
    return given(value)
  }
  const isSloppy = isCallerSloppy(prototype[method])
  return (value) => {
    if (!isPlain(value)) return change(value)
    // A result of `validate` may be frozen only in parts, so the first run can change the rest.
    const early = Object.isFrozen(value) ? undefined : new Draft(value)
    const afterError = (error: unknown): unknown => {
      if (!isFrozenError(error)) throw error
      return settle(
        () => change((early ?? new Draft(value)).value),
        // A function that has forgotten to return its argument must not delete the key.
        (result) => (result === undefined ? raise(error) : result),
        raise,
      )
    }
    const afterResult = (first: unknown): unknown => {
      if (!isSloppy || !(first === undefined || isSameJson(first, value))) return first
      const draft = early ?? new Draft(value)
      // A function that leaves the copy unchanged, and yet has another result, may compare by
      // identity. Only a run with the original is then right.
      return settle(
        () => change(draft.value),
        (result) => {
          if (draft.isChanged && first === undefined && result === undefined) warnOfMissingResult()
          if (draft.isChanged) return result
          return first === undefined || isSameJson(result, first) ? first : change(value)
        },
        (error) => (draft.isChanged ? raise(error) : first),
      )
    }
    return settle(() => change(value), afterResult, afterError) as Result
  }
}

/**
 * Wraps the function of an `update` that gets a mutable copy. Warns if it changes that copy and
 * returns `undefined`, which deletes the key.
 */
export function checkingResult<T, Result>(change: (value: T) => Result): (value: T) => Result {
  return (value) => {
    // Here the draft stays as it is, and shows whether the original has changed.
    const draft = new Draft(value)
    const check = (result: unknown): unknown => {
      if (result === undefined && draft.isChanged) warnOfMissingResult()
      return result
    }
    return settle(() => change(value), check, raise) as Result
  }
}

/**
 * Copies the arrays and plain objects in a result of `validate`, which may share them with other
 * results, as default values do.
 */
export function mutableCopy<T>(value: T): T {
  return new Draft(value).value
}

/** Like `then`, but synchronous if `run` is. */
function settle(
  run: () => unknown,
  onResult: (result: unknown) => unknown,
  onError: (error: unknown) => unknown,
): unknown {
  let result: unknown
  try {
    result = run()
  } catch (error) {
    return onError(error)
  }
  return isPromise(result) ? Promise.resolve(result).then(onResult, onError) : onResult(result)
}

function isSameJson(left: unknown, right: unknown): boolean {
  try {
    if (left === right) return true
    checkValueSize(left)
    return JSON.stringify(left) === JSON.stringify(right)
  } catch (error) {
    // The write refuses such a result, with a better message.
    ignore(error, 'compare the result of an update', 'TypeError', 'RangeError')
    return false
  }
}

function warnOfMissingResult(): void {
  warnOnce(
    'the function of an update has returned undefined, although it has changed its argument. To store the change, return the argument',
  )
}

function raise(error: unknown): never {
  throw error
}

/** Under Jest, the error belongs to another realm, so `instanceof` fails. */
function isFrozenError(error: unknown): boolean {
  const { name, message } = Object(error) as Partial<Error>
  return name === 'TypeError' && FROZEN_MESSAGE.test(String(message))
}

/** A copy of a value, which the function of an `update` may change. */
class Draft<T> {
  /**
   * Arrays and plain objects are copied. Other objects, which only `validate` can have made, are
   * shared with the original.
   */
  readonly value: T
  /** The copy of each array and plain object. */
  readonly #copies = new Map<unknown, Fields>()

  constructor(original: T) {
    this.value = this.#copyOf(original) as T
    // The loop also visits the copies that it adds. A recursion would fail on deeply nested values.
    for (const copy of this.#copies.values())
      for (const name of Object.keys(copy))
        if (typeof copy[name] === 'object') copy[name] = this.#copyOf(copy[name])
  }

  get isChanged(): boolean {
    for (const [part, copy] of this.#copies) {
      const original = part as Fields
      const [names, now] = [Object.keys(original), Object.keys(copy)]
      const differs = (name: string, at: number): boolean =>
        name !== now[at] ||
        !Object.is(copy[name], this.#copies.get(original[name]) ?? original[name])
      if (names.length !== now.length || names.some(differs)) return true
      if (Array.isArray(copy) && copy.length !== original['length']) return true
    }
    return false
  }

  #copyOf(part: unknown): unknown {
    if (!isPlain(part)) return part
    const copy = this.#copies.get(part) ?? (Array.isArray(part) ? part.slice() : { ...part })
    this.#copies.set(part, copy as Fields)
    return copy
  }
}

/** True for an array or an object that a copy of its enumerable fields can replace. */
function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  const isArray = Array.isArray(value)
  if (Object.getPrototypeOf(value) !== (isArray ? Array.prototype : Object.prototype)) return false
  if (isArray) return true
  const names = Object.keys(value)
  if (Reflect.ownKeys(value).length !== names.length) return false
  // `validate` may have added accessors, which must follow a change of the other fields.
  const isData = (name: string): boolean => 'value' in Object.getOwnPropertyDescriptor(value, name)!
  return Object.isFrozen(value) || names.every(isData)
}

/**
 * Warns that an assignment may have been lost. Call this when a program writes the very object that
 * it has read. In strict mode an assignment to that object would have thrown, so such a caller
 * means to write the same value again, and gets no warning.
 *
 * @param method The name of the method of `prototype` that the program has called.
 */
export function checkWriteBack<Name extends string>(
  path: string,
  value: unknown,
  prototype: Record<Name, (...args: never[]) => unknown>,
  method: Name,
): void {
  if (typeof value !== 'object' || value === null || !Object.isFrozen(value)) return
  if (!isCallerSloppy(prototype[method])) return
  // Paths may come from data, so the warning comes only for the first one.
  warnOnce(
    `a write to ${path} stores the same read-only object that was read from there. Without 'use strict', assignments to it are ignored, so a change may be lost. Change a copy from structuredClone(), or use update(). To renew a time to live, use touch()`,
    'a read-only value is written back',
  )
}

/**
 * True if the caller of `method` is not in strict mode. V8's stack trace API exposes a frame's
 * function only in that case.
 */
function isCallerSloppy(method: (...args: never[]) => unknown): boolean {
  const saved = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace')
  const prepare = (_: Error, frames: NodeJS.CallSite[]): boolean =>
    frames[0]?.getFunction() !== undefined
  // This fails with --frozen-intrinsics.
  if (!Reflect.defineProperty(Error, 'prepareStackTrace', { value: prepare, configurable: true }))
    return false
  // Each further frame would cost several microseconds.
  const { stackTraceLimit } = Error
  Reflect.set(Error, 'stackTraceLimit', 1)
  try {
    const holder: { stack?: unknown } = {}
    Error.captureStackTrace(holder, method)
    return holder.stack === true
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
    if (saved === undefined) Reflect.deleteProperty(Error, 'prepareStackTrace')
    else Reflect.defineProperty(Error, 'prepareStackTrace', saved)
  }
}
