/**
 * Batches the operations of concurrent calls into one multi, because a txn costs every replica more
 * than an operation does.
 *
 * The multi is sent in a microtask, so other requests of the session can overtake it. If one
 * operation fails, the whole multi fails. Each call then sends its own request, and gets its own
 * error.
 */
import type { OperationResult } from '../../core/protocol/request.js'
import { microtask } from '../../app/api/microtask.js'
import type { Op } from '../../app/api/op.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** With the longest paths, this many operations still fit in a request to Apache ZooKeeper. */
const OPERATIONS_MAX = 128

type Result = OperationResult<Coordinator['id']>

/**
 * Gets the result of the call's last operation, or `undefined` if the call must send its own
 * request. Must not throw.
 */
type Receiver = (result: Result | undefined) => void

interface Batch {
  readonly ops: Op[]
  readonly calls: { readonly last: number; readonly receive: Receiver }[]
}

export class SharedWrites {
  /** By session object, because the paths of a multi belong to one namespace. */
  readonly #open = new WeakMap<Coordinator, Batch>()

  /** @param session A session that does not resume. */
  add(session: Coordinator, ops: readonly Op[], receive: Receiver): void {
    const open = this.#open.get(session)
    const fits = open !== undefined && open.ops.length + ops.length <= OPERATIONS_MAX
    const batch = fits ? open : this.#begin(session)
    batch.calls.push({ last: batch.ops.push(...ops) - 1, receive })
  }

  #begin(session: Coordinator): Batch {
    const batch: Batch = { ops: [], calls: [] }
    const answer = (results: readonly Result[]): void => {
      for (const { last, receive } of batch.calls) receive(results[last])
    }
    const onError = (error: unknown): void => {
      ignore(error, 'share a write', 'NODE_EXISTS', 'NO_NODE', 'NO_AUTH', INTERRUPTED)
      answer([])
    }
    this.#open.set(session, batch)
    microtask(() => {
      if (this.#open.get(session) === batch) this.#open.delete(session)
      if (batch.calls.length === 1) answer([])
      else session.patient.multi(batch.ops).then(answer, onError)
    })
    return batch
  }
}
