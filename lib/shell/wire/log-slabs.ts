/**
 * Allocates the memory for the log's txns in slabs: buffers that many txns share. With the whole
 * log in ordinary slabs (slab.ts), one burst of writes would cost a process 30 to 40 MiB for the
 * rest of its life, because `malloc` keeps freed memory.
 *
 * V8 maps a growable `SharedArrayBuffer` itself, and unmaps it when it is garbage. Its views are as
 * quick to decode as ordinary ones, unlike those of a resizable buffer (memory/mapped.ts). No other
 * thread gets these buffers.
 */
import { Slabs, copyInto, viewOf } from './slab.js'
import type { Part } from './slab.js'

export const MAPPED_SLAB_BYTES: number = 256 * 1024
/** A larger txn gets an ordinary buffer of its own, which the tree can keep without a copy. */
export const MAPPED_TXN_BYTES_MAX: number = MAPPED_SLAB_BYTES / 8
/**
 * V8 does not count mapped slabs, however many are garbage. So it is asked for a full collection
 * when the log is trimmed, if this many bytes were mapped since the last such request.
 */
export const UNCOUNTED_BYTES: number = 4 * 1024 * 1024
/**
 * If no full collection has finished after this many bytes, ordinary slabs are used instead. V8
 * counts those.
 */
export const UNCOUNTED_BYTES_MAX: number = 64 * 1024 * 1024
/**
 * If the tree has more data than this, all slabs are ordinary: the limit on the state leaves no
 * memory for uncounted garbage.
 */
export const TREE_DATA_BYTES_MAX: number = 16 * 1024 * 1024

let mappedBytes = 0

/**
 * The size of all slabs that this thread has ever mapped. It includes those that were collected
 * since.
 */
export function everMappedBytes(): number {
  return mappedBytes
}

export class LogSlabs {
  /**
   * The bytes of data in the tree of this thread's replica. In a thread without a replica, all
   * slabs are ordinary.
   */
  treeDataBytes: number = Infinity
  /** Asks V8 for a full collection. Only a replica's thread has it. */
  askForCollection: (() => void) | undefined
  readonly #ordinary = new Slabs()
  #mapped: Uint8Array = new Uint8Array(0)
  #usedBytes = 0
  /** The bytes that were mapped since the last full collection. */
  #uncountedBytes = 0
  /** The value of `everMappedBytes` at the last request for a collection. */
  #askedAtBytes = mappedBytes
  /** Detects full collections: only they finalize an object of this registry. */
  readonly #collections = new FinalizationRegistry<undefined>(() => (this.#uncountedBytes = 0))

  /** Like `Slabs.copy`. */
  copy<T>(bytes: Uint8Array, begin: number, end: number, make: Part<T>): T {
    const length = end - begin
    if (!this.#reserve(length)) return this.#ordinary.copy(bytes, begin, end, make)
    const at = this.#usedBytes
    copyInto(this.#mapped, at, length === bytes.length ? bytes : viewOf(bytes, begin, end))
    this.#usedBytes = at + length
    return make(this.#mapped, at, at + length)
  }

  /** Call it when the log has dropped its oldest txns. */
  onTrim(): void {
    if (mappedBytes - this.#askedAtBytes < UNCOUNTED_BYTES) return
    this.#askedAtBytes = mappedBytes
    this.askForCollection?.()
  }

  /** @returns false if a txn of this length must not be in a mapped slab. */
  #reserve(length: number): boolean {
    if (length > MAPPED_TXN_BYTES_MAX || this.treeDataBytes > TREE_DATA_BYTES_MAX) return false
    if (this.#usedBytes + length <= this.#mapped.length) return true
    if (this.#uncountedBytes >= UNCOUNTED_BYTES_MAX) return false
    if (this.#uncountedBytes === 0) this.#collections.register({}, undefined)
    this.#uncountedBytes += MAPPED_SLAB_BYTES
    mappedBytes += MAPPED_SLAB_BYTES
    const buffer = new SharedArrayBuffer(MAPPED_SLAB_BYTES, { maxByteLength: MAPPED_SLAB_BYTES })
    // A view without a length would follow the buffer's growth, and be slow.
    this.#mapped = new Uint8Array(buffer, 0, MAPPED_SLAB_BYTES)
    this.#usedBytes = 0
    return true
  }
}
