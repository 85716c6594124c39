/**
 * A `SlotHeap` of distinct keys, each with a number. A map finds a key's entry, so the caller need
 * not store its position.
 */
import { SlotHeap } from './slot-heap.js'
import type { Slotted } from './slot-heap.js'

interface RankedKey<K> extends Slotted {
  readonly key: K
  rank: number
}

/** `set`, `delete` and `popBelow` take O(log size). */
export class KeyedHeap<K> {
  readonly #entries = new SlotHeap<RankedKey<K>>((left, right) => left.rank - right.rank)
  readonly #byKey = new Map<K, RankedKey<K>>()

  get size(): number {
    return this.#entries.size
  }

  /** Adds the key, or gives it another rank. */
  set(key: K, rank: number): void {
    const entry = this.#byKey.get(key) ?? { key, rank, slot: -1 }
    this.#byKey.set(key, entry)
    this.#entries.delete(entry)
    entry.rank = rank
    this.#entries.add(entry)
  }

  delete(key: K): void {
    const entry = this.#byKey.get(key)
    if (entry === undefined) return
    this.#byKey.delete(key)
    this.#entries.delete(entry)
  }

  /** Removes and returns the key with the lowest rank, if that rank is below `rank`. */
  popBelow(rank: number): K | undefined {
    const { first } = this.#entries
    if (first === undefined || first.rank >= rank) return undefined
    this.delete(first.key)
    return first.key
  }
}
