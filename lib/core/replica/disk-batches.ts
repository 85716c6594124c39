/**
 * Decides when the journal's writes go to the disk. No quorum counts an observer's disk. So an
 * observer under load collects the txns of several steps, and stores them in one transaction.
 *
 * That transaction is as durable as any other, and is acknowledged only when it is. So a crash
 * leaves a shorter log, never a damaged one. Every write other than an append ends the wait. In
 * particular, the write that gives the database a vote is stored together with all txns before it.
 */
import { UNSTORED_BYTES_MAX } from '../base/limits.js'
import { Throttle } from '../base/throttle.js'
import type { Txn } from '../tree/txn.js'
import { Following } from '../zab/following.js'
import type { Journal } from '../zab/journal.js'
import type { ZabMember } from '../zab/member.js'
import type { Effect, Write } from './effect.js'

const NONE: readonly Effect[] = []

export class DiskBatches {
  readonly #zab: ZabMember<Txn>
  readonly #journal: Journal<Write>
  readonly #throttle = new Throttle()
  /** The number of writes in the journal that were found to be appends, and now wait. */
  #waiting = 0

  constructor(zab: ZabMember<Txn>, journal: Journal<Write>) {
    this.#zab = zab
    this.#journal = journal
  }

  /** The time at which the waiting writes are due; `Infinity` if there are none. */
  get deadline(): number {
    return this.#waiting > 0 ? this.#throttle.opensAt : Infinity
  }

  /** The effect that stores the writes, if they are due. */
  takeDue(now: number): readonly Effect[] {
    const { length } = this.#journal.writes
    const { pace } = this.#zab.options.timing
    if (length === 0 || pace === undefined) return this.#take()
    if (!this.#mayWait() || this.#throttle.take(now, pace.diskMs)) return this.#take()
    this.#waiting = length
    return NONE
  }

  /**
   * The effect that stores the waiting writes, if there are any.
   *
   * @param append May append further txns, which are then taken too.
   */
  takeWaiting(append?: () => void): readonly Effect[] {
    if (this.#waiting !== this.#journal.writes.length) return NONE
    append?.()
    return this.#take()
  }

  #take(): readonly Effect[] {
    this.#waiting = 0
    const batch = this.#journal.take()
    return batch === undefined
      ? NONE
      : [{ kind: 'persist', ticket: batch.ticket, writes: batch.writes }]
  }

  #mayWait(): boolean {
    const { history, isBound, options, role } = this.#zab
    if (isBound || !(role instanceof Following) || !role.isServing) return false
    const { writes } = this.#journal
    for (let at = this.#waiting; at < writes.length; at++)
      if (writes[at]?.kind !== 'append') return false
    // The leader stops sending when a window of txns is not acknowledged.
    const bytesMax = Math.min(UNSTORED_BYTES_MAX, options.windowBytes / 2)
    return history.bytesBetween(history.durableZxid, history.lastZxid) < bytesMax
  }
}
