/**
 * Checks the kind of values from outside without `instanceof`. Jest and jsdom give tests their own
 * globals, and a program may contain two copies of this package.
 */
import { explain } from './explanation.js'

export function isBytes(value: unknown): value is Uint8Array {
  if (!ArrayBuffer.isView(value) || !(Symbol.toStringTag in value)) return false
  return value[Symbol.toStringTag] === 'Uint8Array'
}

export function isError(value: unknown): value is Error {
  const isObject = typeof value === 'object' && value !== null
  return isObject && 'message' in value && typeof value.message === 'string'
}

/** Describes any thrown value. */
export function reasonOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : explain(thrown)
}

/** The `code` property by which Node and this library distinguish errors. */
export function codeOf(thrown: unknown): string | undefined {
  if (typeof thrown !== 'object' || thrown === null || !('code' in thrown)) return undefined
  return typeof thrown.code === 'string' ? thrown.code : undefined
}

/**
 * True if `value` has the property `mark`. Classes that applications check with `instanceof` use
 * it. Every copy of the package gives their instances the same mark, so an instance made by another
 * copy is recognized.
 */
export function isMarked(value: unknown, mark: symbol): boolean {
  return typeof value === 'object' && value !== null && mark in value
}

/** True for anything that `await` waits for, such as a promise of another realm or library. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}
