/** The error class of the public API. */
import { brief } from '../base/brief.js'
import { isMarked } from '../base/kind.js'
import { ERRNO } from './error-code.js'
import type { ErrorCode } from './error-code.js'
import type { OperationResult } from './request.js'

/** The optional properties of a new {@link ZooKeeperError}. */
export interface ErrorDetails {
  /** The path of the znode that the error concerns. */
  readonly path?: string | undefined
  /** For a failed multi: one result per operation. */
  readonly results?: readonly OperationResult[] | undefined
  /** For a failed multi: 0-based index of the operation that failed. */
  readonly index?: number | undefined
  /** The underlying error, which becomes the standard `cause` property. */
  readonly cause?: unknown
}

/**
 * All copies of the package share this symbol, so `instanceof` also holds for an error that another
 * copy has made.
 */
const MARK = Symbol.for('vivarium.ZooKeeperError')

/**
 * An error of this library. Compare its `code`, because messages may change. `instanceof` also
 * recognizes an error from another copy of the package.
 *
 * A malformed argument causes a `TypeError` instead, with the `code` `BAD_ARGUMENTS` or
 * `DATA_TOO_LARGE`.
 */
export class ZooKeeperError extends Error {
  /** Always `'ZooKeeperError'`. */
  override readonly name = 'ZooKeeperError'
  /** What went wrong, such as `'NO_NODE'` or `'SESSION_EXPIRED'`. */
  readonly code: ErrorCode
  /**
   * ZooKeeper's number for `code`, or a number below −900 for a code that only this library has.
   */
  readonly errno: number
  /** The path of the znode that the error concerns, if there is one. */
  readonly path?: string
  /**
   * Only for a failed multi: one result per operation. The code is `OK` before the failed
   * operation, and `RUNTIME_INCONSISTENCY` after it. None of the operations was applied.
   */
  readonly results?: readonly OperationResult[]
  /** Only for a failed multi: the 0-based index of the operation that failed. */
  readonly index?: number

  /**
   * Creates an error with the given code, from which `errno` follows. Lines of `message` with more
   * than 9,000 characters are shortened.
   */
  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(brief(message), details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.errno = ERRNO[code]
    if (details.path !== undefined) this.path = details.path
    if (details.results !== undefined) this.results = details.results
    if (details.index !== undefined) this.index = details.index
  }

  /** Makes `instanceof ZooKeeperError` true for errors from any copy of the package. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // Subclasses inherit this method. For them `instanceof` works as usual.
    return this === ZooKeeperError ? isMarked(value, MARK) : super[Symbol.hasInstance](value)
  }
}

Object.defineProperty(ZooKeeperError.prototype, MARK, { value: true })
// Node prints an error with the name of its class, and bundlers rename classes.
Object.defineProperty(ZooKeeperError, 'name', { value: 'ZooKeeperError' })
