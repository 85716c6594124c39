/**
 * A set that gives its smallest value first, and of equal values the one added first. Every
 * operation takes amortized O(log size). Memory follows the size.
 */
import { Heap } from './heap.js'

/** The heap is rebuilt when it has this many deleted values and they make up half of it. */
const DELETED_MIN = 64

export class SortedSet<T> {
  readonly #compare: (left: T, right: T) => number
  readonly #values = new Set<T>()
  /** Also has values that were deleted since. */
  #heap: Heap<T>

  /**
   * @param compare Negative if `left` comes first, as for `Array.sort`; must not change over time.
   */
  constructor(compare: (left: T, right: T) => number) {
    this.#compare = compare
    this.#heap = new Heap(compare)
  }

  get size(): number {
    return this.#values.size
  }

  add(value: T): void {
    if (this.#values.has(value)) return
    this.#values.add(value)
    this.#heap.push(value)
  }

  delete(value: T): void {
    this.#values.delete(value)
    if (this.#heap.size < 2 * this.#values.size + DELETED_MIN) return
    this.#heap = new Heap(this.#compare)
    for (const kept of this.#values) this.#heap.push(kept)
  }

  /** The smallest value; `undefined` if the set is empty. */
  first(): T | undefined {
    for (;;) {
      const value = this.#heap.peek()
      if (value === undefined || this.#values.has(value)) return value
      this.#heap.pop()
    }
  }

  /** Removes and returns the smallest value; `undefined` if the set is empty. */
  shift(): T | undefined {
    const value = this.first()
    if (value === undefined) return undefined
    this.#heap.pop()
    this.#values.delete(value)
    return value
  }
}
