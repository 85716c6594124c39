/**
 * The faults of the network, for each direction between two members: it can be blocked or slow.
 * Faults may overlap. A direction works normally again when its last fault has ended.
 */

export class NetworkFaults {
  /** The number of blocks on each direction, by `from>to`. */
  readonly #blocks = new Map<string, number>()
  /** The factors that slow down each direction now. */
  readonly #factors = new Map<string, readonly number[]>()

  isBlocked(from: number, to: number): boolean {
    return this.#blocks.has(keyOf(from, to))
  }

  block(from: number, to: number): void {
    const key = keyOf(from, to)
    this.#blocks.set(key, (this.#blocks.get(key) ?? 0) + 1)
  }

  /** Undoes one call of `block`. Returns true if that was the last block on this direction. */
  unblock(from: number, to: number): boolean {
    const key = keyOf(from, to)
    const blocks = this.#blocks.get(key) ?? 0
    if (blocks > 1) this.#blocks.set(key, blocks - 1)
    else return this.#blocks.delete(key)
    return false
  }

  /** All blocked directions. */
  blocked(): (readonly [from: number, to: number])[] {
    return [...this.#blocks.keys()].map((key) => {
      const [from = '', to = ''] = key.split('>')
      return [Number(from), Number(to)] as const
    })
  }

  /**
   * How many times longer than usual messages take. If there are several factors, the greatest
   * counts.
   */
  factor(from: number, to: number): number {
    return Math.max(1, ...(this.#factors.get(keyOf(from, to)) ?? []))
  }

  slow(from: number, to: number, factor: number): void {
    const key = keyOf(from, to)
    this.#factors.set(key, [...(this.#factors.get(key) ?? []), factor])
  }

  /** Undoes one call of `slow` with this factor. Other slowdowns of the direction remain. */
  unslow(from: number, to: number, factor: number): void {
    const key = keyOf(from, to)
    const factors = this.#factors.get(key) ?? []
    const index = factors.indexOf(factor)
    if (index >= 0) this.#factors.set(key, factors.toSpliced(index, 1))
  }

  clear(): void {
    this.#blocks.clear()
    this.#factors.clear()
  }
}

function keyOf(from: number, to: number): string {
  return `${from}>${to}`
}
