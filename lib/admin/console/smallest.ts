/** Keeps the `max` smallest of the added items, without sorting all items. */
export class Smallest<T> {
  readonly #max: number
  readonly #compare: (left: T, right: T) => number
  #items: T[] = []
  /**
   * The largest item left after the list was last truncated to `max` items. `add` skips larger
   * items.
   */
  #last: T | undefined

  constructor(max: number, compare: (left: T, right: T) => number) {
    this.#max = max
    this.#compare = compare
  }

  add(item: T): void {
    if (this.#last !== undefined && this.#compare(item, this.#last) > 0) return
    this.#items.push(item)
    if (this.#items.length >= 2 * this.#max) this.#truncate()
  }

  /** Returns the kept items, smallest first. */
  all(): readonly T[] {
    this.#truncate()
    return this.#items
  }

  #truncate(): void {
    this.#items.sort(this.#compare)
    if (this.#items.length < this.#max) return
    this.#items.length = this.#max
    this.#last = this.#items.at(-1)
  }
}
