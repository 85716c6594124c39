/**
 * The unsettled calls of a log.
 *
 * They must be classes. After one burst of calls, V8 would allocate all objects of a literal in the
 * old generation (pretenuring), where each keeps its promises alive until a full collection.
 */
import type { Op } from '../../app/api/op.js'
import type { BatchedCall } from '../common/timeouts.js'
import type { Upload } from './uploads.js'

/** A call that waits for the result of its command. */
export interface LogWrite {
  readonly answer: BatchedCall<unknown>
  /** Further operations of its multi. They can fail, so such a call gets a batch of its own. */
  readonly ops?: readonly Op[] | undefined
  /** Its large data. Such a call gets a batch of its own too. */
  readonly upload?: Upload | undefined
}

/** A call that waits until the local copy is up to date. */
export class Read {
  readonly answer: BatchedCall<unknown>
  /** True if a later write must not share its batch, unless an earlier one does. */
  goesFirst = false
  readonly #result: () => unknown

  constructor(result: () => unknown, answer: BatchedCall<unknown>) {
    this.answer = answer
    this.#result = result
  }

  settle(): void {
    try {
      this.answer.resolve(this.#result())
    } catch (error) {
      this.answer.reject(error)
    }
  }
}
