/**
 * The TTL index of a store or rate limiter: a binary min-heap of the rows (keys) that expire. Each
 * row holds its own index, so it costs a quarter of the memory that it would in a `KeyedHeap`.
 *
 * The heap is ordered by *rank*, a lower bound of a row's expiry. `SlotHeap` cannot be used,
 * because it orders values by their own fields. Here the ranks are in a separate array, so that a
 * write can extend an expiry without moving the row, and `expiredAt` lists the expired rows without
 * removing them.
 */
import { assert } from '../../core/base/assert.js'

export interface Expiring {
  readonly key: string
  readonly expiresAt: number
  /** The row's index in the heap; −1 if the row is not in the heap. */
  slot: number
}

export class KeyExpiries<Row extends Expiring> {
  readonly #rows: Row[] = []
  /**
   * A row's rank is at most its expiry. Most writes extend an expiry, and so need not move the row.
   */
  readonly #ranks: number[] = []
  /**
   * False once stored data had an expiry that is not a number. Such ranks have no order that could
   * be asserted.
   */
  #hasOrder = true

  get size(): number {
    return this.#rows.length
  }

  /**
   * Call this for a new or changed row. A row that replaces another must have the old row's `slot`.
   */
  update(row: Row): void {
    const { slot, expiresAt } = row
    if (typeof expiresAt !== 'number' || Number.isNaN(expiresAt)) this.#hasOrder = false
    this.#checkSlot(row)
    if (expiresAt === Infinity) this.delete(row)
    else if (slot < 0) this.#sift(row, expiresAt, this.#rows.length)
    else if (expiresAt < this.#ranks[slot]!) this.#sift(row, expiresAt, slot)
    else this.#rows[slot] = row
  }

  delete(row: Row): void {
    const { slot } = row
    if (slot < 0) return
    this.#checkSlot(row)
    row.slot = -1
    const last = this.#rows.pop()!
    const rank = this.#ranks.pop()!
    if (slot < this.#rows.length) this.#sift(last, rank, slot)
  }

  expiredAt(now: number): Row[] {
    const due: Row[] = []
    const open = [0]
    for (let at = open.pop(); at !== undefined; at = open.pop()) {
      if (at >= this.#ranks.length || this.#ranks[at]! > now) continue
      const row = this.#rows[at]!
      assert(row.slot === at, 'a row among the expiries must know its index')
      assert(
        this.#ranks[at]! <= row.expiresAt || !this.#hasOrder,
        'the rank of a row must not be after its expiry',
      )
      due.push(row)
      open.push(2 * at + 1, 2 * at + 2)
    }
    for (const row of due) if (row.expiresAt > now) this.#sift(row, row.expiresAt, row.slot)
    return due.filter(({ expiresAt }) => expiresAt <= now)
  }

  /**
   * Asserts that no expired row is left. Call this after the rows that have expired by `now` were
   * deleted.
   */
  checkNoneExpired(now: number): void {
    assert(
      this.size === 0 || this.#ranks[0]! > now || !this.#hasOrder,
      'no expired key may remain when a batch begins',
    )
  }

  #checkSlot({ key, slot }: Row): void {
    assert(slot < 0 || this.#rows[slot]?.key === key, 'the index of a row must lead to its expiry')
  }

  /** Puts the row at the index `from`, and sifts it up or down to where its rank belongs. */
  #sift(row: Row, rank: number, from: number): void {
    const ranks = this.#ranks
    let at = from
    for (let parent = (at - 1) >> 1; at > 0 && ranks[parent]! > rank; parent = (at - 1) >> 1) {
      this.#put(this.#rows[parent]!, ranks[parent]!, at)
      at = parent
    }
    for (let child = 2 * at + 1; child < ranks.length; child = 2 * at + 1) {
      if (child + 1 < ranks.length && ranks[child + 1]! < ranks[child]!) child += 1
      if (rank <= ranks[child]!) break
      this.#put(this.#rows[child]!, ranks[child]!, at)
      at = child
    }
    this.#put(row, rank, at)
    assert(
      at === 0 || ranks[(at - 1) >> 1]! <= rank || !this.#hasOrder,
      'an expiry must not be before that of its parent in the heap',
    )
  }

  #put(row: Row, rank: number, slot: number): void {
    this.#rows[slot] = row
    this.#ranks[slot] = rank
    row.slot = slot
  }
}
