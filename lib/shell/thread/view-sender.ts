/**
 * Sends batches from a replica to a View in another thread of its process. That thread can be
 * blocked for days, or fall behind the writes of other clients.
 *
 * The replica sends txns and snapshots only while the View has flow-control credit
 * (core/replica/view-feed.ts). While too many batches are unread, this class drops all traces. It
 * also drops a status if an earlier status with the same leader is still unread.
 */
import { PRELOADED_BATCHES_MAX, VIEW_BATCHES_MAX } from '../../core/base/limits.js'
import type { ViewInput } from '../../core/replica/view-message.js'
import { encodeViewInputs } from '../wire/port.js'

/**
 * An input with more items than this is sent at once. So the View processes it while the next one
 * is encoded.
 */
const ITEMS_MAX = 500
/** A thread that has taken no batch for this long counts as blocked. */
const BLOCKED_MS = 500

export class ViewSender {
  readonly #taken: Int32Array
  readonly #post: (batch: ArrayBuffer) => void
  #sent = 0
  /** The number of the last batch that contained a status. */
  #statusSent = 0
  /** The leader in the last status that was sent. */
  #leader: number | undefined
  /** The number of batches that the View's thread had taken when it was last found blocked. */
  #blockedAt: number | undefined

  /**
   * @param taken The memory from `makeBatchCounter`. The other thread increases it with
   *   `countBatch`.
   */
  constructor(taken: Int32Array, post: (batch: ArrayBuffer) => void) {
    this.#taken = taken
    this.#post = post
  }

  /**
   * Blocks this thread while the View is far behind in loading the state. Otherwise much of the
   * state would wait in batches, and a start would need more memory than the running process. A
   * blocked View is not waited for.
   */
  awaitCapacity(): void {
    let waitedMs = 0
    while (this.#isAhead(this.#sent, PRELOADED_BATCHES_MAX)) {
      const taken = Atomics.load(this.#taken, 0)
      if (taken === this.#blockedAt) return
      // The other thread does not call `notify`, which would cost it time for every batch.
      Atomics.wait(this.#taken, 0, taken, 1)
      if (++waitedMs >= BLOCKED_MS) this.#blockedAt = taken
    }
  }

  send(inputs: readonly ViewInput[]): void {
    const wanted = this.#isAhead(this.#sent, VIEW_BATCHES_MAX) ? this.#needed(inputs) : inputs
    let first = 0
    for (let end = 1; end <= wanted.length; end++) {
      if (end < wanted.length && !isLong(wanted[end - 1]!)) continue
      this.#send(wanted.slice(first, end))
      first = end
    }
  }

  #send(inputs: readonly ViewInput[]): void {
    this.#sent += 1
    for (const input of inputs) {
      if (input.kind !== 'status') continue
      this.#statusSent = this.#sent
      this.#leader = input.status.leader
    }
    this.#post(encodeViewInputs(inputs))
  }

  #needed(inputs: readonly ViewInput[]): readonly ViewInput[] {
    const hasNewLeader = inputs.some(
      (input) => input.kind === 'status' && input.status.leader !== this.#leader,
    )
    const dropsStatus = !hasNewLeader && this.#isAhead(this.#statusSent, 1)
    return inputs.filter(({ kind }) => kind !== 'trace' && !(kind === 'status' && dropsStatus))
  }

  /**
   * True if batch number `batch` is at least `by` ahead of the last batch that the View's thread
   * has received.
   */
  #isAhead(batch: number, by: number): boolean {
    // Both counters overflow in the same way, so their difference stays correct.
    return ((batch - Atomics.load(this.#taken, 0)) | 0) >= by
  }
}

function isLong(input: ViewInput): boolean {
  if (input.kind === 'txns') return input.entries.length > ITEMS_MAX
  return input.kind === 'snapshotNodes' && input.nodes.length > ITEMS_MAX
}
