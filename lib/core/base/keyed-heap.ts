/** A binary heap of distinct keys, each with a number. Unlike in `Heap`, a key can be moved or removed at any time. */

interface RankedKey<K> {
  readonly key: K
  rank: number
  index: number
}

/** `set`, `delete` and `popBelow` take O(log size). */
export class KeyedHeap<K> {
  readonly #entries: RankedKey<K>[] = []
  readonly #byKey = new Map<K, RankedKey<K>>()

  get size(): number {
    return this.#entries.length
  }

  /** Adds the key, or gives it another rank. */
  set(key: K, rank: number): void {
    let entry = this.#byKey.get(key)
    if (entry === undefined) {
      entry = { key, rank, index: this.#entries.length }
      this.#byKey.set(key, entry)
      this.#entries.push(entry)
    }
    entry.rank = rank
    this.#settle(entry)
  }

  delete(key: K): void {
    const entry = this.#byKey.get(key)
    if (entry === undefined) return
    this.#byKey.delete(key)
    const last = this.#entries.pop()!
    if (last === entry) return
    this.#put(last, entry.index)
    this.#settle(last)
  }

  /** Removes and returns the key with the lowest rank, if that rank is below `rank`. */
  popBelow(rank: number): K | undefined {
    const first = this.#entries[0]
    if (first === undefined || first.rank >= rank) return undefined
    this.delete(first.key)
    return first.key
  }

  /** Moves the entry up or down until the heap is in order. */
  #settle(entry: RankedKey<K>): void {
    const entries = this.#entries
    while (entry.index > 0) {
      const parent = entries[(entry.index - 1) >> 1]!
      if (parent.rank <= entry.rank) break
      this.#swap(entry, parent)
    }
    for (let at = 2 * entry.index + 1; at < entries.length; at = 2 * entry.index + 1) {
      if (at + 1 < entries.length && entries[at + 1]!.rank < entries[at]!.rank) at += 1
      if (entry.rank <= entries[at]!.rank) break
      this.#swap(entry, entries[at]!)
    }
  }

  #swap(one: RankedKey<K>, other: RankedKey<K>): void {
    const { index } = one
    this.#put(one, other.index)
    this.#put(other, index)
  }

  #put(entry: RankedKey<K>, index: number): void {
    this.#entries[index] = entry
    entry.index = index
  }
}
