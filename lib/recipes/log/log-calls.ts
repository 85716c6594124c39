/**
 * The unsettled calls of a log.
 *
 * They must be classes. After one burst of calls, V8 would allocate all objects of a literal in the
 * old generation (pretenuring), where each keeps its promises alive until a full collection.
 */
import type { Op } from '../../app/api/op.js'
import type { BatchedCall } from '../common/timeouts.js'
import type { Upload } from './uploads.js'

/**
 * The *lanes* of a call are a set of bits. While a large value is uploaded, a call waits only for
 * the earlier calls with which it shares a lane. This is the lane of the program's calls.
 */
export const CALL_LANE = 1
export const NO_LANE = 0

/** A call that waits for the result of its command. */
export interface LogWrite {
  readonly answer: BatchedCall<unknown>
  /** Further operations of its multi. They can fail, so such a call gets a batch of its own. */
  readonly ops?: readonly Op[] | undefined
  /** Its large data. Such a call gets a batch of its own too. */
  readonly upload?: Upload | undefined
  readonly lanes: number
  /** True if it must share the batch of the write before it, as long as one request has room. */
  readonly isAttached?: boolean | undefined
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

  get lanes(): number {
    return CALL_LANE
  }

  settle(): void {
    try {
      this.answer.resolve(this.#result())
    } catch (error) {
      this.answer.reject(error)
    }
  }
}
