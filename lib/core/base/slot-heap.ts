/**
 * A binary heap whose values store their own position. So it deletes any value in O(log size), and
 * takes one pointer for each. A value can be in one such heap at a time. Equal values come in no
 * particular order.
 *
 * `KeyedHeap` adds a lookup by key to this class. Use `Heap` if equal values must keep their order.
 */
export interface Slotted {
  /** The position in the heap. Begin with −1. */
  slot: number
}

export class SlotHeap<T extends Slotted> {
  readonly #compare: (left: T, right: T) => number
  readonly #values: T[] = []

  /** @param compare Negative if `left` comes first. It must not change for values in the heap. */
  constructor(compare: (left: T, right: T) => number) {
    this.#compare = compare
  }

  get size(): number {
    return this.#values.length
  }

  get first(): T | undefined {
    return this.#values[0]
  }

  get second(): T | undefined {
    return this.#values[this.#smallerChildOf(0)]
  }

  add(value: T): void {
    if (value.slot < 0) this.#settle(value, this.#values.push(value) - 1)
  }

  delete(value: T): void {
    const { slot } = value
    if (slot < 0) return
    const last = this.#values.at(-1)!
    // Unlike an optimized `pop`, this gives memory back.
    this.#values.length -= 1
    if (last !== value) this.#settle(last, slot)
    value.slot = -1
  }

  shift(): T | undefined {
    const { first } = this
    if (first !== undefined) this.delete(first)
    return first
  }

  /** Stores the value in the hole, or as far above or below it as the order requires. */
  #settle(value: T, start: number): void {
    const values = this.#values
    let hole = start
    while (hole > 0 && this.#compare(value, values[(hole - 1) >> 1]!) < 0)
      hole = this.#move((hole - 1) >> 1, hole)
    for (;;) {
      const child = this.#smallerChildOf(hole)
      if (child >= values.length || this.#compare(values[child]!, value) >= 0) break
      hole = this.#move(child, hole)
    }
    values[hole] = value
    value.slot = hole
  }

  #move(from: number, to: number): number {
    const value = this.#values[from]!
    this.#values[to] = value
    value.slot = to
    return from
  }

  #smallerChildOf(slot: number): number {
    const values = this.#values
    const left = 2 * slot + 1
    const isRight = left + 1 < values.length && this.#compare(values[left + 1]!, values[left]!) < 0
    return isRight ? left + 1 : left
  }
}
