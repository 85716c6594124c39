/**
 * A map and a set for long-lived collections whose entries come and go quickly, such as the running
 * jobs. They behave like `Map` and `Set`, but let their entries die in the young generation.
 *
 * V8 replaces the table of a `Map` after a few deletions. Once a table is in the old generation, so
 * are all its successors. A replaced table keeps its entries until the next full collection, so
 * nearly every entry is promoted, with all that it refers to. A new `Map` starts in the young
 * generation again. So these classes copy their entries into a new one from time to time.
 */

/** The entries are copied after this many deletions, and this many more for each entry. */
const DELETIONS_MIN = 256
const DELETIONS_PER_ENTRY = 4
/** The entries of a larger collection live long anyway, and a copy would block the thread. */
const COPIED_MAX = 4096

export class TransientMap<K, V> {
  #entries = new Map<K, V>()
  #deletions = 0
  /** An iterator would not see the changes of a copy, so none is made while one is open. */
  #iterators = 0

  get size(): number {
    return this.#entries.size
  }

  has(key: K): boolean {
    return this.#entries.has(key)
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)
  }

  set(key: K, value: V): void {
    this.#entries.set(key, value)
  }

  delete(key: K): boolean {
    if (!this.#entries.delete(key)) return false
    const { size } = this.#entries
    if (++this.#deletions < DELETIONS_MIN + DELETIONS_PER_ENTRY * size) return true
    this.#deletions = 0
    if (this.#iterators === 0 && size <= COPIED_MAX) this.#entries = new Map(this.#entries)
    return true
  }

  clear(): void {
    if (this.#iterators > 0) this.#entries.clear()
    else if (this.size > 0) this.#entries = new Map()
  }

  entries(): Generator<[K, V]> {
    return this.#iterate((entries) => entries)
  }

  keys(): Generator<K> {
    return this.#iterate((entries) => entries.keys())
  }

  values(): Generator<V> {
    return this.#iterate((entries) => entries.values())
  }

  /** Like `[...map.keys()]`, but faster. */
  copyKeys(): K[] {
    return [...this.#entries.keys()]
  }

  *#iterate<T>(open: (entries: Map<K, V>) => Iterable<T>): Generator<T> {
    this.#iterators += 1
    try {
      yield* open(this.#entries)
    } finally {
      this.#iterators -= 1
    }
  }
}

export class TransientSet<T> extends TransientMap<T, true> {
  add(value: T): void {
    this.set(value, true)
  }

  [Symbol.iterator](): Generator<T> {
    return this.keys()
  }
}
