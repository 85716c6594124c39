/**
 * Builds a multi step by step. The methods only collect operations; `commit` checks, copies and
 * sends them.
 */
import type { OperationResult } from '../../core/protocol/request.js'
import type { AnySessionId } from '../../core/protocol/stat.js'
import { badArguments } from './arguments.js'
import { op, versionOf } from './op.js'
import type { CreateOpOptions, Op } from './op.js'
import { refuseSurplusArguments } from './surplus-arguments.js'

/** The options of a transaction's `commit`. */
interface CommitOptions {
  /**
   * Cancels the commit. If the transaction was not sent yet, it is never applied, and the call
   * rejects with `signal.reason`. Otherwise the call rejects with `OUTCOME_UNKNOWN`, and the
   * transaction may still take effect.
   */
  readonly signal?: AbortSignal | undefined
}

type Commit<Id extends AnySessionId> = (
  ops: readonly Op[],
  options?: CommitOptions,
) => Promise<OperationResult<Id>[]>

/**
 * A builder for an atomic `multi`, from `zk.transaction()`. Its methods can be chained, and only
 * collect operations; `commit` validates and sends them. After `commit`, adding an operation throws
 * a `TypeError` (`BAD_ARGUMENTS`).
 */
export class Transaction<Id extends AnySessionId = number> {
  readonly #commit: Commit<Id>
  readonly #ops: Op[] = []
  #committed = false

  constructor(commit: Commit<Id>) {
    this.#commit = commit
  }

  /** Adds an operation that creates a znode, like {@link Coordinator.create}. */
  create(path: string, data?: string | Uint8Array, options?: CreateOpOptions): this {
    return this.#add(op.create(path, data, options))
  }

  /**
   * Adds an operation that deletes a znode without children. The default version, −1, matches any
   * version.
   */
  delete(path: string, version?: number): this {
    return this.#add(op.delete(path, versionOf(version, arguments.length > 1)))
  }

  /**
   * Adds an operation that replaces a znode's data. The default version, −1, matches any version.
   */
  setData(path: string, data: string | Uint8Array, version?: number): this {
    return this.#add(op.setData(path, data, versionOf(version, arguments.length > 2)))
  }

  /**
   * Adds a precondition: the transaction fails unless the znode exists, may be read and has that
   * version. The default version, −1, matches any version.
   */
  check(path: string, version?: number): this {
    return this.#add(op.check(path, versionOf(version, arguments.length > 1)))
  }

  /**
   * Applies all operations atomically, or none, and resolves with one result per operation. Can be
   * called only once.
   *
   * @throws The errors of {@link Coordinator.multi}, whose limits apply too: 1,000 operations, and
   *   4 MiB in total.
   * @throws TypeError (`BAD_ARGUMENTS`) on a second call.
   */
  commit(options?: CommitOptions): Promise<OperationResult<Id>[]> {
    if (this.#committed)
      return Promise.reject(badArguments('a transaction can be committed only once'))
    this.#committed = true
    return this.#commit(this.#ops, options)
  }

  #add(operation: Op): this {
    if (this.#committed)
      throw badArguments('the transaction was already committed: start a new one')
    this.#ops.push(operation)
    return this
  }
}

refuseSurplusArguments(Transaction.prototype, {
  rejecting: ['commit(options)'],
  throwing: [
    'create(path, data, options)',
    'delete(path, version)',
    'setData(path, data, version)',
    'check(path, version)',
  ],
})
