/**
 * The journal records which writes were requested from the disk, and which of them are durable.
 *
 * All writes of one step are in one batch, with one ticket and one transaction. Code that must wait
 * for the disk keeps the ticket of its write and asks `isDurable`. A zxid would not do: an entry
 * can be truncated and written again while the older write is still in progress (etcd-io/raft,
 * `newStorageAppendRespMsg`).
 */
import { assert } from '../base/assert.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Entry, Meta } from './entry.js'

/**
 * Writes that the consensus core requests from the disk. The writes of one batch are one atomic
 * transaction, executed in order. A batch may also contain the snapshot writes of
 * core/tree/record.ts.
 */
export type ZabWrite<T> =
  /** Overwrites the one row that holds the member's durable variables. */
  | { readonly kind: 'meta'; readonly meta: Meta }
  /**
   * Appends entries to the log, in the order of their zxids. Everything up to `decided` is known to
   * be decided. The disk stores `decided` for the next start.
   */
  | {
      readonly kind: 'append'
      readonly entries: readonly Entry<T>[]
      readonly decided?: Zxid | undefined
    }
  /** Deletes every entry above `after`. */
  | { readonly kind: 'truncate'; readonly after: Zxid }
  /**
   * Deletes the whole log. The next entry follows `base`, the start of a snapshot received from the
   * leader.
   */
  | { readonly kind: 'resetLog'; readonly base: Zxid }

export type Ticket = number

export interface Batch<W> {
  readonly ticket: Ticket
  readonly writes: readonly W[]
}

/** The part of a journal that the consensus core uses. */
export interface JournalWriter<W> {
  write(write: W): Ticket
  isDurable(ticket: Ticket): boolean
}

export class Journal<W> implements JournalWriter<W> {
  #writes: W[] = []
  #next: Ticket = 1
  #durable: Ticket = 0

  /** Adds to the batch of this step. Returns the ticket of that batch. */
  write(write: W): Ticket {
    this.#writes.push(write)
    return this.#next
  }

  /** The writes of the batch that has not ended yet. */
  get writes(): readonly W[] {
    return this.#writes
  }

  /** Ends the batch of this step; `undefined` if nothing was written. */
  take(): Batch<W> | undefined {
    if (this.#writes.length === 0) return undefined
    const batch = { ticket: this.#next, writes: this.#writes }
    this.#writes = []
    this.#next += 1
    return batch
  }

  persisted(ticket: Ticket): void {
    assert(ticket < this.#next, 'only a requested disk write may be reported durable')
    assert(ticket > this.#durable, 'disk writes must be reported durable in order, each once')
    this.#durable = ticket
  }

  isDurable(ticket: Ticket): boolean {
    return ticket <= this.#durable
  }

  /** True if all requested writes are durable. */
  get isIdle(): boolean {
    return this.#writes.length === 0 && this.isDurable(this.#next - 1)
  }
}
