/**
 * Appends one session's batches to a log. It creates the log's path, follows the end of the
 * sequence numbers, and keeps the batches in their order through retries.
 */
import { codeOf } from '../../core/base/kind.js'
import { nameOf } from '../../core/protocol/path.js'
import type { Op } from '../../app/api/op.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { failedOp } from '../common/multis.js'
import { createParent } from '../common/parents.js'
import type { SharedRequest } from '../common/timeouts.js'
import { debugLogOf } from './debug-log.js'
import type { LogCopy } from './log-copy.js'
import { ROWS, numberOf, syncAhead } from './log-znodes.js'
import type { ReadableLog } from './log-znodes.js'

export class BatchWriter {
  /**
   * The number of batches that wait for a retry, or for preparations such as a client's first read.
   * No later batch may be sent meanwhile.
   */
  retrying = 0
  readonly #log: ReadableLog
  readonly #copy: LogCopy
  /**
   * Local serial numbers: of the last batch that was sent, and of the last batch that was written.
   */
  #sent = 0
  #written = 0

  constructor(log: ReadableLog, copy: LogCopy) {
    this.#log = log
    this.#copy = copy
  }

  /** False while a client must first read the table or the path's ACL. */
  get isPrepared(): boolean {
    const { source } = this.#log
    return (!source.isRemote || this.#copy.tryRead() !== undefined) && source.isPrepared
  }

  /**
   * Prepares a client for writing: reads the znodes, creates the path if it is missing, and fetches
   * its ACL.
   */
  async prepareClient(beforeWrite: () => Promise<void> | undefined): Promise<void> {
    const { source, path } = this.#log
    debugLogOf(this.#log).debug(
      '%s: writes wait until this client has read the %s and the ACL',
      path,
      ROWS[this.#log.kind],
    )
    this.retrying += 1
    try {
      while (!this.isPrepared) {
        await this.#copy.catchUp()
        this.#copy.read()
        await source.create()
        await source.prepare()
        // Only now can the client see whether the znodes need a compaction.
        await beforeWrite()
      }
    } finally {
      this.retrying -= 1
    }
  }

  /**
   * Sends a batch's multi. Retries if the path was missing, after creating it, or if the batch got
   * no usable sequence number. Rejects if a retry would be applied after a later batch.
   *
   * @param opsOf Builds the operations again, with a numbered or unnumbered name as is now needed
   *   (log-znodes.ts).
   */
  async commit(
    first: readonly Op[],
    opsOf: () => readonly Op[],
    request: SharedRequest,
  ): ReturnType<Coordinator['multi']> {
    const { session, path, source } = this.#log
    let ops = first
    const number = ++this.#sent
    let isRetrying = false
    let mayRename = true
    try {
      for (;;) {
        const [parents, writing] = session.scope.held.overtake(
          () =>
            [
              createParent(session, path),
              request.send((signal) => session.patient.multi(ops, { signal })),
            ] as const,
        )
        try {
          const results = await writing
          const [made] = results
          if (made?.kind === 'create' && numberOf(nameOf(made.path)) < 0)
            throw refusalError({
              code: 'NODE_EXISTS',
              message: `the server has no more sequence numbers for ${path}`,
            })
          this.#written = number
          return results
        } catch (error) {
          if ((failedOp(ops, error) ?? ops[0]) !== ops[0]) throw error
          if (codeOf(error) === 'NODE_EXISTS' && mayRename && source.markExhausted()) {
            ops = opsOf()
            mayRename = false
          } else if (codeOf(error) !== 'NO_NODE') throw error
          if (!isRetrying) this.retrying += 1
          isRetrying = true
          await Promise.all([...parents, syncAhead(this.#log)])
          if (this.#written > number) throw error
          debugLogOf(this.#log).debug('%s: retries a batch after %s', path, codeOf(error))
        }
      }
    } finally {
      if (isRetrying) this.retrying -= 1
    }
  }
}
