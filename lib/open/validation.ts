/** The option `validate`, in the forms that libraries for schemas offer. */
import { isDeepStrictEqual } from 'node:util'
import { escaped } from '../core/base/brief.js'
import { isBytes, reasonOf } from '../core/base/kind.js'
import { badArguments, describe } from '../app/api/arguments.js'
import { handled } from '../app/api/deferred.js'
import { refusalError } from '../app/api/refusal.js'
import { toJson } from '../recipes/common/requests.js'

/** The number of a schema's issues that an error names. */
const ISSUES_MAX = 5

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

type Outcome<T> =
  | { readonly value: T; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] }

/** @see https://standardschema.dev */
export interface StandardSchema<T, Input = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Outcome<T> | Promise<Outcome<T>>
    readonly types?: { readonly input: Input; readonly output: T } | undefined
  }
}

interface ZodSchema<T> {
  readonly safeParse?: (value: unknown) => {
    readonly data: T
    readonly error?: { readonly issues: readonly Issue[] }
  }
}

/** A schema, or a function that throws or returns `false` for an invalid value. A result other than a boolean or `undefined` is the value to use. */
export type Validator<T> =
  | StandardSchema<T>
  | ((value: unknown) => value is T)
  | ((value: unknown) => T | boolean | void)

export interface ValidateOptions<T, V = Validator<T>> {
  /** Checks each value that is written or read. It must be synchronous. Its input is stored, and readers get its result. */
  readonly validate?: V | undefined
}

type Or<Known, Fallback> = unknown extends Known
  ? Fallback
  : [Known] extends [never]
    ? Fallback
    : Known

type ResultOf<V> =
  V extends StandardSchema<infer T>
    ? T
    : V extends ((value: unknown) => value is infer T)
      ? T
      : V extends (value: unknown) => infer Result
        ? Exclude<Result, boolean | void>
        : unknown

/** The type that readers get. It is `T` if the validator does not tell it. */
export type OutputOf<V, T> = Or<ResultOf<V>, T>

/** The type that writers pass. */
export type InputOf<V, T> = Or<
  V extends StandardSchema<unknown, infer Input> ? Input : unknown,
  OutputOf<V, T>
>

export function checkValidator(validator: unknown): void {
  if (validator === undefined || typeof validator === 'function' || isSchema(validator)) return
  throw badArguments(
    `option 'validate' must be a function or a Standard Schema, not ${describe(validator)}`,
  )
}

/**
 * Returns the value to use.
 *
 * @throws ZooKeeperError `BAD_DATA`, or the error of a function, if the value is invalid.
 */
export function validated<T>(validator: Validator<T> | undefined, value: unknown): T {
  if (validator === undefined) return value as T
  if (isSchema(validator)) {
    const outcome = synchronous(outcomeOf(validator, value))
    if (outcome.issues === undefined) return outcome.value as T
    throw refusedBySchema(outcome.issues)
  }
  const result = synchronous(validator(value))
  if (result === false)
    throw refusalError({ code: 'BAD_DATA', message: "'validate' has returned false" })
  return (result === true || result === undefined ? value : result) as T
}

/** Freezes the plain objects and arrays in a result of `validate`, because all readers of a process share it. */
export function frozen<T>(result: T): T {
  const parts = new Set<unknown>([result])
  for (const part of parts) {
    if (typeof part !== 'object' || part === null) continue
    const isPlain = Array.isArray(part) || Object.getPrototypeOf(part) === Object.prototype
    if (isPlain) for (const inner of Object.values(Object.freeze(part))) parts.add(inner)
  }
  return result
}

/**
 * `update` stores what a function has made of a result of `validate`. So a second pass must not change that result.
 *
 * @throws TypeError (`BAD_ARGUMENTS`)
 */
export function checkSecondPass<T>(check: (value: unknown) => T, result: T): void {
  try {
    if (isDeepStrictEqual(check(asStored(result)), result)) return
  } catch {
    // The error below has the advice.
  }
  throw badArguments(
    "update needs a 'validate' that leaves its own result unchanged, but this one converts it again or refuses it. Use set",
  )
}

/** Returns a copy of the value as a reader would get it. */
export function asStored(value: unknown): unknown {
  return isBytes(value) ? value : JSON.parse(toJson(value))
}

/** A schema may be a function too. */
function isSchema(value: unknown): value is StandardSchema<unknown> {
  const standard = (value as Partial<StandardSchema<unknown>> | null)?.['~standard']
  return typeof standard?.validate === 'function'
}

/** @throws ZooKeeperError `BAD_DATA` if a refinement or a conversion of a zod schema throws. */
function outcomeOf<T>(
  schema: StandardSchema<T> & ZodSchema<T>,
  value: unknown,
): Outcome<T> | Promise<Outcome<T>> {
  const outcome = schema['~standard'].validate(value)
  if (!isPromise(outcome) || schema.safeParse === undefined) return outcome
  // After any exception, zod tries again asynchronously. Only its own method shows that exception at once.
  void handled(outcome)
  try {
    const { data, error } = schema.safeParse(value)
    return error === undefined ? { value: data } : { issues: error.issues }
  } catch (cause) {
    const message = reasonOf(cause)
    // These words are in zod's errors for a schema that really is asynchronous.
    if (/synchronous parse/i.test(message)) return outcome
    throw Object.assign(refusedBySchema([{ message }]), { cause })
  }
}

export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function'
}

function synchronous<T>(result: T | Promise<T>): T {
  if (!isPromise(result)) return result
  void handled(Promise.resolve(result))
  throw badArguments("option 'validate' must be synchronous, but it has returned a promise")
}

function textOf({ message, path = [] }: Issue): string {
  const keys = path.map((part) => String(typeof part === 'object' ? part.key : part))
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
}

function refusedBySchema(issues: readonly Issue[]): Error {
  const reason = escaped(issues.slice(0, ISSUES_MAX).map(textOf).join('; '))
  const message = `'validate' refuses the value: ${reason}`
  return Object.assign(refusalError({ code: 'BAD_DATA', message }), { issues })
}
