/**
 * Computes the *assured size* of a key set (the keys of one store or rate limiter): the capacity
 * that the set has even if the application or an earlier set uses much memory.
 *
 * The sets divide a fixed *pool* of the heap, and another of the replicated state. A set is assured
 * of two thirds of what the others have left of the pool. The bytes that a set has beyond its
 * assured size are not charged to the pool. A key is charged with a margin in addition to its size.
 * Without the margin, the heap would overflow beside a large application.
 */

const OWN_SHARE = 2 / 3
/**
 * A set that evicts leaves enough free space for the sets without `evict` to grow by this fraction
 * of their size.
 */
const YIELDED_SHARE = 3 / 4
/**
 * A set that evicts gets at least this fraction of the pool, until the pool is overdrawn by two
 * such shares.
 */
const EVICTING_SHARE_MIN = 1 / 16
const OVERDRAWN_SHARES = 2

/** The bytes that all sets take from one pool, and the bytes that the sets without `evict` take. */
export class Pool {
  takenBytes = 0
  nonEvictingBytes = 0
}

/** One set's share of one pool. */
export class KeyShare {
  readonly #pool: Pool
  #takenBytes = 0
  #nonEvictingBytes = 0
  /** The bytes of the pool that one byte of this set takes. */
  #weight = 1

  constructor(pool: Pool) {
    this.#pool = pool
  }

  /**
   * Returns this set's assured size.
   *
   * @param freeBytes The space that the other sets really leave free. They can exceed all limits,
   *   if a process with more memory has written them.
   */
  assuredBytes(poolBytes: number, evicts: boolean, freeBytes: number): number {
    return this.#shareOf(poolBytes, evicts, this.#weight * freeBytes) / this.#weight
  }

  /** Returns the bytes that the other sets can still claim when this set has its assured size. */
  owedBytes(poolBytes: number, evicts: boolean): number {
    const allBytes = (1 + OVERDRAWN_SHARES * EVICTING_SHARE_MIN) * poolBytes
    const untakenBytes = Math.max(this.#shareOf(poolBytes, evicts) - this.#takenBytes, 0)
    return Math.max(allBytes - this.#pool.takenBytes - untakenBytes, 0)
  }

  #shareOf(poolBytes: number, evicts: boolean, freeBytes: number = Infinity): number {
    if (poolBytes === Infinity) return Infinity
    const leftBytes = Math.min(poolBytes - this.#pool.takenBytes + this.#takenBytes, freeBytes)
    if (!evicts) return OWN_SHARE * leftBytes
    const yieldedBytes = YIELDED_SHARE * (this.#pool.nonEvictingBytes - this.#nonEvictingBytes)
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
   * Updates the pool. Call this whenever the set's size has changed.
   *
   * @param marginBytes The sum of the margins of the set's keys.
   */
  count(bytes: number, poolBytes: number, evicts: boolean, marginBytes: number = 0): void {
    this.#weight = bytes === 0 ? 1 : 1 + marginBytes / bytes
    const assuredBytes = Math.max(this.#shareOf(poolBytes, evicts), this.#takenBytes)
    const takenBytes = Math.floor(Math.min(this.#weight * bytes, assuredBytes))
    const nonEvictingBytes = evicts ? 0 : takenBytes
    this.#pool.takenBytes += takenBytes - this.#takenBytes
    this.#pool.nonEvictingBytes += nonEvictingBytes - this.#nonEvictingBytes
    this.#takenBytes = takenBytes
    this.#nonEvictingBytes = nonEvictingBytes
  }
}
