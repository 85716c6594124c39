/**
 * `shift` leaves empty cells in the array. They are removed when there are this many and they make
 * up half of it.
 */
const TAKEN_MIN = 64

/**
 * A first-in, first-out queue. `shift` takes amortized constant time, unlike `Array.shift` on a
 * long array.
 */
export class Fifo<T> {
  #items: (T | undefined)[] = []
  #taken = 0

  get length(): number {
    return this.#items.length - this.#taken
  }

  get first(): T | undefined {
    return this.at(0)
  }

  get last(): T | undefined {
    return this.at(this.length - 1)
  }

  /** @param index 0 is the oldest item. */
  at(index: number): T | undefined {
    return index >= 0 && index < this.length ? this.#items[this.#taken + index] : undefined
  }

  push(item: T): void {
    this.#items.push(item)
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    if (this.length === 0) return undefined
    const item = this.#items[this.#taken]
    this.#items[this.#taken++] = undefined
    if (this.#taken >= TAKEN_MIN && this.#taken >= this.length) {
      this.#items = this.toArray()
      this.#taken = 0
    }
    return item
  }

  clear(): void {
    this.#items = []
    this.#taken = 0
  }

  toArray(): T[] {
    return this.#items.slice(this.#taken) as T[]
  }
}
