/**
 * Code that continues after an error names the errors that it expects. Any other error is logged to
 * `vivarium:unexpected`. Nothing here throws.
 */
import type { ErrorCode } from '../../core/protocol/error-code.js'
import { Log, errorName, placeOf } from './log.js'

const log = new Log('unexpected')

/** A code of this library, Node or SQLite, or the name of an error without a code. */
export type ErrorName =
  | ErrorCode
  | 'ABORT_ERR'
  | 'LISTEN_FAILED'
  | 'MODULE_NOT_FOUND'
  | `SQLITE_${string}`
  | `E${Uppercase<string>}`
  | `${string}Error`

/** A signal stands for its reason, once it is aborted. */
export type Expected = ErrorName | readonly ErrorName[] | AbortSignal | undefined

/** The errors that prove that a file does not exist. */
export const ABSENT: readonly ErrorName[] = ['ENOENT', 'ENOTDIR']

/** The errors for a file that is gone, also from /proc, or that this process may not read. */
export const UNREADABLE: readonly ErrorName[] = [
  ...ABSENT,
  'ESRCH',
  'EACCES',
  'EPERM',
  'ERR_ACCESS_DENIED',
]

/** Also the errors of a file system that is full, is read-only, or lacks the call. */
export const UNWRITABLE: readonly ErrorName[] = [
  ...UNREADABLE,
  'ENOSPC',
  'EDQUOT',
  'EROFS',
  'ENOTSUP',
  'ENOSYS',
]

/** The errors of a host that lacks a resource or cannot read its disk. They answer no question. */
export const HOST_FAULTS: readonly ErrorName[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'EIO']

/** For code that takes some errors for an answer, and must throw the others. */
export function isOneOf(error: unknown, ...expected: Expected[]): boolean {
  return expected.some((one) => matches(error, one))
}

/** @param action What was tried, as in "could not *delete a lock*". */
export function ignore(error: unknown, action: string, ...expected: Expected[]): undefined {
  if (!log.isEnabled || isOneOf(error, ...expected)) return
  log.debug('could not %s: %s%s', action, errorName(error), placeOf(error))
}

/** Returns a function for `catch` that calls `ignore`. */
export function ignoring(action: string, ...expected: Expected[]): (error: unknown) => undefined {
  return (error) => ignore(error, action, ...expected)
}

/** For `catch` on a promise whose rejection another handler or the program gets. */
export function handledElsewhere(): undefined {}

function matches(error: unknown, expected: Expected): boolean {
  if (expected === undefined) return false
  if (typeof expected === 'string') return errorName(error) === expected
  if ('aborted' in expected) return expected.aborted && error === expected.reason
  return expected.some((name) => matches(error, name))
}
