/** A ring is halved after this many pushes in a row that left three quarters of it empty. */
const SPARSE_PUSHES_MAX = 16_384

/** A first-in, first-out queue of numbers. Unlike a `Fifo`, it allocates only to resize. */
export class NumberRing {
  /** Its length is 0 or a power of two. */
  #numbers: number[] = []
  #first = 0
  #length = 0
  #sparsePushes = 0

  get length(): number {
    return this.#length
  }

  /** @param index 0 is the oldest number. It must be below `length`. */
  at(index: number): number {
    return this.#numbers[this.#slotOf(index)]!
  }

  /** The ring shrinks slowly, because each batch of a busy user fills and empties it. */
  push(number: number): void {
    const capacity = this.#numbers.length
    this.#sparsePushes = 4 * (this.#length + 1) <= capacity ? this.#sparsePushes + 1 : 0
    if (this.#length === capacity) this.#resize(Math.max(4, 2 * capacity))
    else if (this.#sparsePushes > SPARSE_PUSHES_MAX) this.#resize(capacity / 2)
    this.#numbers[this.#slotOf(this.#length++)] = number
  }

  /** Removes the oldest numbers. There must be that many. */
  drop(count: number): void {
    this.#first = this.#slotOf(count)
    this.#length -= count
  }

  #slotOf(index: number): number {
    return (this.#first + index) & (this.#numbers.length - 1)
  }

  #resize(capacity: number): void {
    const numbers: number[] = []
    numbers.length = capacity
    // V8 stores the numbers of this array unboxed, because it starts with one that is no integer.
    numbers.fill(Number.NaN)
    for (let index = 0; index < this.#length; index++) numbers[index] = this.at(index)
    this.#numbers = numbers
    this.#first = 0
    this.#sparsePushes = 0
  }
}
