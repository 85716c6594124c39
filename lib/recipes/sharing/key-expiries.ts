/**
 * The rows of a table in the order of their expiries, as a binary heap. Each row holds its own index, so it costs a
 * quarter of the memory that it would in a `KeyedHeap`.
 */

export interface Expiring {
  readonly expiresAt: number
  /** The row's index among the expiries; −1 if it has none. */
  slot: number
}

export class KeyExpiries<Row extends Expiring> {
  readonly #rows: Row[] = []
  /** A row's rank is not after its expiry. Most writes make an expiry later, and need not move the row. */
  readonly #ranks: number[] = []

  /** Call it for a new or changed row. A row that replaces another has the `slot` of that one. */
  update(row: Row): void {
    const { slot, expiresAt } = row
    if (expiresAt === Infinity) this.delete(row)
    else if (slot < 0) this.#settle(row, expiresAt, this.#rows.length)
    else if (expiresAt < this.#ranks[slot]!) this.#settle(row, expiresAt, slot)
    else this.#rows[slot] = row
  }

  delete(row: Row): void {
    const { slot } = row
    if (slot < 0) return
    row.slot = -1
    const last = this.#rows.pop()!
    const rank = this.#ranks.pop()!
    if (slot < this.#rows.length) this.#settle(last, rank, slot)
  }

  expiredAt(now: number): Row[] {
    const due: Row[] = []
    const open = [0]
    for (let at = open.pop(); at !== undefined; at = open.pop()) {
      if (at >= this.#ranks.length || this.#ranks[at]! > now) continue
      due.push(this.#rows[at]!)
      open.push(2 * at + 1, 2 * at + 2)
    }
    for (const row of due) if (row.expiresAt > now) this.#settle(row, row.expiresAt, row.slot)
    return due.filter(({ expiresAt }) => expiresAt <= now)
  }

  /** Puts the row at the index `from`, or as far above or below it as its rank demands. */
  #settle(row: Row, rank: number, from: number): void {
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
  }

  #put(row: Row, rank: number, slot: number): void {
    this.#rows[slot] = row
    this.#ranks[slot] = rank
    row.slot = slot
  }
}
