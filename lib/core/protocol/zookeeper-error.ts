/**
 * The class of the public API's errors, except the `TypeError` for a malformed argument. Callers should compare `code`,
 * because texts may change.
 */
import { brief } from '../base/brief.js'
import { isMarked } from '../base/kind.js'
import { ERRNO } from './error-code.js'
import type { ErrorCode } from './error-code.js'
import type { OperationResult } from './request.js'

export interface ErrorDetails {
  readonly path?: string | undefined
  /** For a failed multi: one result per operation. */
  readonly results?: readonly OperationResult[] | undefined
  /** For a failed multi: 0-based index of the operation that failed. */
  readonly index?: number | undefined
  readonly cause?: unknown
}

/** All copies of the package share this symbol, so `instanceof` also holds for an error that another copy has made. */
const MARK = Symbol.for('vivarium.ZooKeeperError')

export class ZooKeeperError extends Error {
  override readonly name = 'ZooKeeperError'
  readonly code: ErrorCode
  /** ZooKeeper's number for `code`, or a number below −900 for a code that only this library has. */
  readonly errno: number
  readonly path?: string
  readonly results?: readonly OperationResult[]
  readonly index?: number

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(brief(message), details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.errno = ERRNO[code]
    if (details.path !== undefined) this.path = details.path
    if (details.results !== undefined) this.results = details.results
    if (details.index !== undefined) this.index = details.index
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    // Subclasses inherit this method. For them `instanceof` works as usual.
    return this === ZooKeeperError ? isMarked(value, MARK) : super[Symbol.hasInstance](value)
  }
}

Object.defineProperty(ZooKeeperError.prototype, MARK, { value: true })
// Node prints an error with the name of its class, and bundlers rename classes.
Object.defineProperty(ZooKeeperError, 'name', { value: 'ZooKeeperError' })
