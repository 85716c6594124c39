/** The option `validate`, in the forms that libraries for schemas offer. */
import { escaped } from '../core/base/brief.js'
import { badArguments, describe } from '../app/api/arguments.js'
import { handled } from '../app/api/deferred.js'
import { refusalError } from '../app/api/refusal.js'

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
export interface StandardSchema<T> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Outcome<T> | Promise<Outcome<T>>
    readonly types?: { readonly output: T } | undefined
  }
}

/** A schema, or a function that throws or returns `false` for an invalid value. It may return the value to use. */
export type Validator<T> =
  | StandardSchema<T>
  | ((value: unknown) => value is T)
  | ((value: unknown) => T | boolean | void)

export interface ValidateOptions<T> {
  /** Checks each value that is written or read. It must be synchronous. */
  readonly validate?: Validator<T> | undefined
}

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
    const outcome = synchronous(validator['~standard'].validate(value))
    if (outcome.issues === undefined) return outcome.value as T
    throw invalid(outcome.issues.slice(0, ISSUES_MAX).map(textOf).join('; '), outcome.issues)
  }
  const result = synchronous(validator(value))
  // For a value that is itself a boolean, the result is the value to use.
  if (typeof value === 'boolean') return (result ?? value) as T
  if (result === false) throw invalid("'validate' has returned false")
  return (result === true || result === undefined ? value : result) as T
}

/** A schema may be a function too. */
function isSchema(value: unknown): value is StandardSchema<unknown> {
  const standard = (value as Partial<StandardSchema<unknown>> | null)?.['~standard']
  return typeof standard?.validate === 'function'
}

function synchronous<T>(result: T | Promise<T>): T {
  if (typeof (result as Partial<Promise<T>> | undefined)?.then !== 'function') return result as T
  void handled(Promise.resolve(result))
  throw badArguments("option 'validate' must be synchronous, but it has returned a promise")
}

function textOf({ message, path = [] }: Issue): string {
  const keys = path.map((part) => String(typeof part === 'object' ? part.key : part))
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
}

function invalid(reason: string, cause?: unknown): Error {
  return refusalError({
    code: 'BAD_DATA',
    message: `the value is invalid: ${escaped(reason)}`,
    cause,
  })
}
