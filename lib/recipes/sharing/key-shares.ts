/**
 * The room that a set of keys keeps although its application or an earlier set is large. Programs of 0.3.0 rely on it.
 *
 * The sets divide a fixed *pool* of each memory. A set is assured of two thirds of what the others have left of that pool. The bytes
 * that a set has beyond its assured size take nothing from the pool. A key counts with its size in 0.3.0, so a set is assured of as many
 * keys as then. With more, the heap beside a large application would overflow.
 */

const OWN_SHARE = 2 / 3
/** A set that evicts leaves the sets without `evict` room to grow by this share of their size. */
const YIELDED_SHARE = 3 / 4
/** A set that evicts gets this share of the pool, until the pool is overdrawn by two such shares. */
const EVICTING_SHARE_MIN = 1 / 16
const OVERDRAWN_SHARES = 2

/** The bytes that all sets take from one pool, and those that the sets without `evict` take. */
export interface Pool {
  takenBytes: number
  keptBytes: number
}

export class KeyShare {
  readonly #pool: Pool
  #takenBytes = 0
  #keptBytes = 0
  /** The bytes of the pool that one byte of this set takes. */
  #weight = 1

  constructor(pool: Pool) {
    this.#pool = pool
  }

  /** @param freeBytes The room that the other sets really leave. They can be above all limits, if a larger process has written them. */
  assuredBytes(poolBytes: number, evicts: boolean, freeBytes: number): number {
    return this.#shareOf(poolBytes, evicts, this.#weight * freeBytes) / this.#weight
  }

  /** The bytes that the other sets can still claim when this one has its assured size. */
  owedBytes(poolBytes: number, evicts: boolean): number {
    const allBytes = (1 + OVERDRAWN_SHARES * EVICTING_SHARE_MIN) * poolBytes
    const untakenBytes = Math.max(this.#shareOf(poolBytes, evicts) - this.#takenBytes, 0)
    return Math.max(allBytes - this.#pool.takenBytes - untakenBytes, 0)
  }

  #shareOf(poolBytes: number, evicts: boolean, freeBytes: number = Infinity): number {
    if (poolBytes === Infinity) return Infinity
    const leftBytes = Math.min(poolBytes - this.#pool.takenBytes + this.#takenBytes, freeBytes)
    if (!evicts) return OWN_SHARE * leftBytes
    const yieldedBytes = YIELDED_SHARE * (this.#pool.keptBytes - this.#keptBytes)
    const shareBytes = EVICTING_SHARE_MIN * poolBytes
    // One share stays free for rate limits and tiny stores.
    const leastBytes = Math.min(
      shareBytes,
      leftBytes + OVERDRAWN_SHARES * shareBytes,
      freeBytes - shareBytes,
    )
    return Math.max(OWN_SHARE * (leftBytes - yieldedBytes), leastBytes)
  }

  /**
   * Call it with each new size of the set.
   *
   * @param savedBytes The set took so many bytes more in 0.3.0.
   */
  count(bytes: number, poolBytes: number, evicts: boolean, savedBytes: number = 0): void {
    this.#weight = bytes === 0 ? 1 : 1 + savedBytes / bytes
    const assuredBytes = Math.max(this.#shareOf(poolBytes, evicts), this.#takenBytes)
    const takenBytes = Math.floor(Math.min(this.#weight * bytes, assuredBytes))
    const keptBytes = evicts ? 0 : takenBytes
    this.#pool.takenBytes += takenBytes - this.#takenBytes
    this.#pool.keptBytes += keptBytes - this.#keptBytes
    this.#takenBytes = takenBytes
    this.#keptBytes = keptBytes
  }
}
