/**
 * A binary heap: the smallest value comes first, and of equal values the one pushed first.
 * Simulations need that stable order to replay exactly. The same value may be pushed several times.
 *
 * Unlike `SlotHeap`, it can remove only its first value. It is not built on that class, because
 * tracking each value's position would make it much slower, and every event of a simulation passes
 * through it.
 */

interface HeapItem<T> {
  readonly value: T
  readonly sequence: number
}

/** A priority queue; `push` and `pop` take O(log size), `peek` O(1). */
export class Heap<T> {
  readonly #compare: (left: T, right: T) => number
  readonly #entries: HeapItem<T>[] = []
  #pushed: number = 0

  /**
   * @param compare Negative if `left` comes first, as for `Array.sort`; must not change over time.
   */
  constructor(compare: (left: T, right: T) => number) {
    this.#compare = compare
  }

  get size(): number {
    return this.#entries.length
  }

  /** The next result of `pop`; `undefined` if the heap is empty. */
  peek(): T | undefined {
    return this.#entries[0]?.value
  }

  push(value: T): void {
    const entry = { value, sequence: this.#pushed++ }
    this.#entries.push(entry)
    this.#rise(this.#entries.length - 1, entry)
  }

  /** Removes and returns the first value; `undefined` if the heap is empty. */
  pop(): T | undefined {
    const first = this.#entries[0]
    const last = this.#entries.pop()
    if (first === undefined || last === undefined) return undefined
    if (this.#entries.length > 0) this.#sink(last)
    return first.value
  }

  /** Sifts up: stores `entry` at `index`, or nearer to the root if the heap order requires it. */
  #rise(index: number, entry: HeapItem<T>): void {
    let hole = index
    while (hole > 0) {
      const parentIndex = (hole - 1) >> 1
      const parent = this.#entries[parentIndex]
      if (parent === undefined || this.#isBefore(parent, entry)) break
      this.#entries[hole] = parent
      hole = parentIndex
    }
    this.#entries[hole] = entry
  }

  /** Sifts down: stores `entry` at the root, or further down if the heap order requires it. */
  #sink(entry: HeapItem<T>): void {
    let hole = 0
    for (;;) {
      const childIndex = this.#smallerChildOf(hole)
      const child = this.#entries[childIndex]
      if (child === undefined || this.#isBefore(entry, child)) break
      this.#entries[hole] = child
      hole = childIndex
    }
    this.#entries[hole] = entry
  }

  /** Index of the child that comes first; past the end if there is none. */
  #smallerChildOf(index: number): number {
    const left = this.#entries[2 * index + 1]
    const right = this.#entries[2 * index + 2]
    if (left === undefined || right === undefined) return 2 * index + 1
    return this.#isBefore(left, right) ? 2 * index + 1 : 2 * index + 2
  }

  #isBefore(left: HeapItem<T>, right: HeapItem<T>): boolean {
    const order = this.#compare(left.value, right.value)
    return order !== 0 ? order < 0 : left.sequence < right.sequence
  }
}
