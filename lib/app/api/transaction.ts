/** Builds a multi step by step. The methods only collect operations; `commit` checks, copies and sends them. */
import type { OperationResult } from '../../core/protocol/request.js'
import type { AnySessionId } from '../../core/protocol/stat.js'
import { badArguments } from './arguments.js'
import { op } from './op.js'
import type { CreateOpOptions, Op } from './op.js'

interface CommitOptions {
  readonly signal?: AbortSignal | undefined
}

type Commit<Id extends AnySessionId> = (
  ops: readonly Op[],
  options?: CommitOptions,
) => Promise<OperationResult<Id>[]>

/** The result of `Session.transaction`. */
export class Transaction<Id extends AnySessionId = number> {
  readonly #commit: Commit<Id>
  readonly #ops: Op[] = []
  #committed = false

  constructor(commit: Commit<Id>) {
    this.#commit = commit
  }

  create(path: string, data?: string | Uint8Array, options?: CreateOpOptions): this {
    return this.#add(op.create(path, data, options))
  }

  /** Version −1 matches any version. */
  delete(path: string, version = -1): this {
    return this.#add(op.delete(path, version))
  }

  /** Version −1 matches any version. */
  setData(path: string, data: string | Uint8Array, version = -1): this {
    return this.#add(op.setData(path, data, version))
  }

  /** Succeeds if the znode exists and has that version; −1 matches any version. */
  check(path: string, version = -1): this {
    return this.#add(op.check(path, version))
  }

  /**
   * Like `Session.multi`: applies all operations or none, and gives one result per operation. Can be called once.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) the second time.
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
