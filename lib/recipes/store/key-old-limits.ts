/**
 * The size limits that release 0.3.0 sets for a key set, that is, for the keys of one store or rate
 * limiter. They apply in addition to those of key-capacity.ts while a member of that release is
 * running. Such a process counts each key with about twice the heap, and has a smaller budget. If a
 * newer writer filled one set beyond that budget, the old process would refuse new keys in all its
 * other sets.
 *
 * In 0.3.0, all sets share a *pool* of bytes in each of two memories: the heap and the replicated
 * state. One set may take two thirds of what the other sets have left of the pool.
 */
import { RELEASE_030_PROTOCOL } from '../../core/protocol/member.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { KeyTable, Size } from './key-table.js'

const OWN_SHARE = 2 / 3
/**
 * A set that evicts leaves enough free space for the sets without `evict` to grow by this fraction
 * of their size.
 */
const YIELDED_SHARE = 3 / 4
/** The minimum limit of a set: in bytes, or as a fraction of the pool if the set evicts. */
const BYTES_MIN = 64 * 1024
const EVICTING_SHARE_MIN = 1 / 16
/**
 * The minimum limits apply, and existing keys may grow, until the pool is exceeded by this factor.
 */
const WITH_RESERVE = 9 / 8

/** The bytes that all sets take in one memory, and the bytes of the sets without `evict`. */
class Usage {
  allBytes = 0
  nonEvictingBytes = 0
}

/** This belongs to the thread, because all its sessions share one heap. */
const heapUsage = new Usage()

export class OldLimits {
  readonly #session: Coordinator
  readonly #usages: Record<keyof Size, Usage>
  /** The size of this set as 0.3.0 counts it. */
  #size: Size = { bytes: 0, heapBytes: 0 }
  #evicts = false
  /** The bytes of heap that this release counts for one byte of 0.3.0. */
  #heapRatio = 1

  constructor(session: Coordinator) {
    this.#session = session
    this.#usages = { bytes: session.context.of(Usage), heapBytes: heapUsage }
  }

  /** Releases before 0.3.0 have no limits on keys. */
  get areInForce(): boolean {
    return this.#session.origin.oldestProtocol() === RELEASE_030_PROTOCOL
  }

  /** Updates the usage. Call this whenever the set's size has changed. */
  count(table: KeyTable | undefined, evicts: boolean): void {
    const hasHeapLimit = this.#session.scope.state.heapBytes !== Infinity
    const heapBytes = hasHeapLimit ? (table?.oldHeapBytes ?? 0) : 0
    this.#addToUsages(-1)
    this.#size = { bytes: table?.bytes ?? 0, heapBytes }
    this.#evicts = evicts
    this.#addToUsages(1)
    this.#heapRatio = table === undefined || heapBytes === 0 ? 1 : table.heapBytes / heapBytes
  }

  /** Returns the size at which this set is full in that memory, as this release counts it. */
  limitIn(memory: keyof Size, poolBytes: number, evicts: boolean): number {
    const { allBytes, nonEvictingBytes } = this.#usages[memory]
    const ownBytes = this.#size[memory]
    const yieldedBytes = evicts
      ? YIELDED_SHARE * (nonEvictingBytes - (this.#evicts ? 0 : ownBytes))
      : 0
    const leastBytes = evicts ? EVICTING_SHARE_MIN * poolBytes : BYTES_MIN
    const limit = Math.max(
      OWN_SHARE * (poolBytes - (allBytes - ownBytes) - yieldedBytes),
      this.hasReserveIn(memory, poolBytes) ? leastBytes : 1,
    )
    return memory === 'heapBytes' ? Math.max(this.#heapRatio * limit, 1) : limit
  }

  hasReserveIn(memory: keyof Size, poolBytes: number): boolean {
    return this.#usages[memory].allBytes < WITH_RESERVE * poolBytes
  }

  #addToUsages(sign: 1 | -1): void {
    for (const memory of ['bytes', 'heapBytes'] as const) {
      this.#usages[memory].allBytes += sign * this.#size[memory]
      if (!this.#evicts) this.#usages[memory].nonEvictingBytes += sign * this.#size[memory]
    }
  }
}
