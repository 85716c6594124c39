/**
 * Checks the application's arguments. A wrong argument throws a `TypeError` with a code, and
 * nothing is sent.
 *
 * Only the form is checked here. The leader checks whether a znode exists and a version matches.
 */
import { brief, escaped } from '../../core/base/brief.js'
import type { Only, OptionSet } from '../../core/base/option-set.js'
import { types } from 'node:util'
import { DATA_BYTES_MAX, PATH_BYTES_MAX, UNCHECKED_BYTES_MAX } from '../../core/base/limits.js'
import { validatePath, validateSequentialPath } from '../../core/protocol/path.js'
import type { WatchEvent } from '../../core/protocol/watch-event.js'
import type { Slabs } from '../../shell/wire/slab.js'
import { ignore } from './ignored-errors.js'

const SHOWN_PATH_UNITS_MAX = 200
/** Enough for an id that consists of a prefix and a UUID or a SHA-256 in hexadecimal. */
const SHOWN_UNITS_MAX = 100
const NAME_ADVICE = 'encodeName(key) makes a valid name from any string'

/** The codes that a `TypeError` of this library can have. */
export type ArgumentCode = 'BAD_ARGUMENTS' | 'DATA_TOO_LARGE'

/** The options that most calls of a session accept. */
export interface RequestOptions {
  /**
   * Cancels the call, which then rejects with `signal.reason`. A write that was not sent yet is
   * never applied. But a write that was already sent rejects with `OUTCOME_UNKNOWN`, and may still
   * take effect. Pass `AbortSignal.timeout(ms)` for a timeout.
   */
  readonly signal?: AbortSignal | undefined
}

export interface ArgumentError extends TypeError {
  readonly code: ArgumentCode
}

export function argumentError(code: ArgumentCode, message: string): ArgumentError {
  return Object.assign(new TypeError(brief(message)), { code })
}

export function badArguments(message: string): ArgumentError {
  const error = argumentError('BAD_ARGUMENTS', message)
  // A stack has ten frames, which must reach the program's call.
  Error.captureStackTrace(error, badArguments)
  return error
}

/**
 * Checks a path against ZooKeeper's grammar. If `sequential` is set, a trailing slash is valid,
 * because the leader appends a number.
 */
export function checkPath(path: unknown, sequential = false): asserts path is string {
  if (typeof path !== 'string') throw badArguments(`a path must be a string, not ${describe(path)}`)
  const problem = sequential ? validateSequentialPath(path) : validatePath(path)
  if (problem === undefined) return
  const shown = escaped(JSON.stringify(path.slice(0, SHOWN_PATH_UNITS_MAX)))
  const rest = path.length > SHOWN_PATH_UNITS_MAX ? '…' : ''
  throw badArguments(`path ${shown}${rest}: ${problem}${adviceFor(path)}`)
}

function adviceFor(path: string): string {
  if (!path.startsWith('/')) return ''
  const isLong = path.length > PATH_BYTES_MAX || Buffer.byteLength(path) > PATH_BYTES_MAX
  return isLong ? '; use a hash of a long key as its name' : `; ${NAME_ADVICE}`
}

/**
 * Checks one component of a path. `what` is the subject of the error message, such as "a schedule's
 * name".
 */
export function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && name !== '' && !name.includes('/')) return
  const advice = typeof name === 'string' ? `; ${NAME_ADVICE}` : ''
  throw badArguments(
    `${what} must be a non-empty string without slashes, not ${describe(name)}${advice}`,
  )
}

/** −1 matches any version. A version is an int32 and can overflow to negative numbers. */
export function checkVersion(version: unknown): asserts version is number {
  if (typeof version !== 'number' || (version | 0) !== version) {
    throw badArguments(`a version must be a 32-bit integer, not ${describe(version)}`)
  }
}

/**
 * Returns a private copy of the bytes, or the string as UTF-8.
 *
 * @param slabs Where to put a copy that the application never sees.
 */
export function copyData(
  data: unknown,
  slabs?: Slabs,
  bytesMax: number = DATA_BYTES_MAX,
): Uint8Array {
  if (typeof data === 'string') {
    // `byteLength` reads the whole string, and first copies one that was concatenated.
    if (data.length > UNCHECKED_BYTES_MAX) throw farTooLarge('data', data.length, bytesMax)
    checkSize(Buffer.byteLength(data), bytesMax)
    return Buffer.from(data)
  }
  if (!types.isUint8Array(data)) {
    throw badArguments(`data must be a string or a Uint8Array, not ${describe(data)}`)
  }
  checkSize(data.byteLength, bytesMax)
  if (data.byteLength === 0) checkAttached(data)
  return slabs === undefined ? Buffer.from(data) : slabs.copyAll(data)
}

/**
 * An array whose buffer was transferred or has shrunk looks empty. Writing it would delete the data
 * of a znode.
 */
function checkAttached(data: Uint8Array): void {
  try {
    data.at(0)
  } catch (error) {
    ignore(error, 'read an empty array', 'TypeError')
    throw badArguments(
      'data must be a readable Uint8Array, but its buffer was detached or has shrunk',
    )
  }
}

export function farTooLarge(what: string, leastBytes: number, bytesMax: number): Error {
  const message = `${what} has at least ${leastBytes} bytes; the limit is ${bytesMax}`
  return argumentError('DATA_TOO_LARGE', message)
}

function checkSize(bytes: number, bytesMax: number): void {
  if (bytes <= bytesMax) return
  throw argumentError('DATA_TOO_LARGE', `data has ${bytes} bytes; the limit is ${bytesMax}`)
}

/**
 * Rejects unknown options. An option with the value `undefined` counts as absent.
 *
 * @param allowed The compiler requires exactly the names that the type of `options` has.
 */
export function checkOptions<Options>(
  options: Options | undefined,
  allowed: NoInfer<OptionSet<Options>>,
): void {
  if (options === undefined) return
  if (typeof options !== 'object' || options === null) {
    throw badArguments(`options must be an object, not ${describe(options)}`)
  }
  // This loop runs for each read. `for … in` is faster than `Object.keys`, because it builds no
  // array of the names.
  for (const name in options) {
    if (Object.hasOwn(allowed, name) || !Object.hasOwn(options, name)) continue
    if ((options as Record<string, unknown>)[name] !== undefined)
      throw badArguments(`unknown option '${escaped(name)}'`)
  }
}

/**
 * Rejects a guard or a time that is present but `undefined`, as in `{ ifVersion: entry?.version }`.
 * If it counted as absent, the call would lose its condition, its expiry or its delay.
 */
export function checkDefined<Options extends object>(
  options: Options | undefined,
  name: keyof Options & string,
  expected: string = 'a number of ms',
): void {
  if (options === undefined || options[name] !== undefined || !(name in options)) return
  throw badArguments(`option '${name}' must be ${expected} or be left out, not undefined`)
}

export function checkBoolean(name: string, value: unknown): asserts value is boolean | undefined {
  if (value === undefined || typeof value === 'boolean') return
  throw badArguments(`option '${name}' must be a boolean, not ${describe(value)}`)
}

/** @param what The subject of the error message, such as "option 'validate'". */
export function checkFunction(what: string, value: unknown): void {
  if (typeof value === 'function') return
  throw badArguments(`${what} must be a function, not ${describe(value)}`)
}

export function checkSignal(signal: unknown): asserts signal is AbortSignal | undefined {
  if (signal === undefined || isSignal(signal)) return
  throw badArguments(`option 'signal' must be an AbortSignal, not ${describe(signal)}`)
}

/** Checks the methods, not the class, because jsdom has its own `AbortSignal`. */
function isSignal(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('aborted' in value)) return false
  return 'addEventListener' in value && typeof value.addEventListener === 'function'
}

export function checkInteger(name: string, value: unknown, max: number, min: number = 1): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value
  throw badArguments(
    `option '${name}' must be an integer from ${min} to ${max}, not ${describe(value)}`,
  )
}

export function checkDuration(name: string, value: unknown, min: number, max: number): void {
  if (typeof value === 'number' && value >= min && value <= max) return
  throw badArguments(
    `option '${name}' must be a number of ms from ${min} to ${max}, not ${describe(value)}`,
  )
}

/**
 * The callback of a watch, like ZooKeeper's `Watcher`. It gets each change of a path once, even if
 * it is registered in several ways, and runs in the `AsyncLocalStorage` context of the call that
 * set the watch. If it throws, other listeners are not affected, and the error is rethrown as an
 * uncaught exception.
 */
export type WatchListener = (event: WatchEvent) => void

export function checkListener(listener: unknown): asserts listener is WatchListener {
  if (typeof listener === 'function') return
  throw badArguments(`a listener must be a function, not ${describe(listener)}`)
}

/**
 * Describes a value for an error message. Shows no bytes, and only the start of a long string,
 * with a mark after the quotes.
 */
export function describe(value: unknown): string {
  if (value === null) return 'null'
  if (typeof value === 'string') {
    const mark = value.length > SHOWN_UNITS_MAX ? '…' : ''
    return escaped(JSON.stringify(value.slice(0, SHOWN_UNITS_MAX))) + mark
  }
  if (typeof value === 'object') return Array.isArray(value) ? 'an array' : 'an object'
  if (typeof value === 'function') return 'a function'
  return String(value as number)
}

export function checkRequestOptions<Options extends RequestOptions>(
  options: Only<Options, RequestOptions> | undefined,
): void {
  checkOptions<RequestOptions>(options, { signal: true })
  checkSignal(options?.signal)
}
