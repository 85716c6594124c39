/**
 * Copies small byte strings into shared buffers, the slabs. A separate buffer for each takes three times as long and
 * causes much more garbage collection. But as long as one string is in use, its whole slab stays in memory. A copy must
 * not be transferred to another thread.
 */
export const SLAB_BYTES = 8192
/** A byte string longer than this gets its own buffer. */
const SHARED_BYTES_MAX = SLAB_BYTES / 4

/** Turns the bytes from `begin` to `end` into a value, such as a view or a copy of them. */
export type Part<T = Uint8Array> = (bytes: Uint8Array, begin: number, end: number) => T

/**
 * Use one instance only for byte strings with similar lifetimes: one long-lived string keeps its whole slab in memory.
 */
export class Slabs {
  #slab = new Uint8Array(SLAB_BYTES)
  #usedBytes = 0

  /**
   * Copies the bytes from `begin` to `end`. Calls `make` with the buffer that holds the copy and the copy's offsets.
   */
  copy<T>(bytes: Uint8Array, begin: number, end: number, make: Part<T>): T {
    const length = end - begin
    const source = length === bytes.length ? bytes : viewOf(bytes, begin, end)
    if (length > SHARED_BYTES_MAX) return make(new Uint8Array(source), 0, length)
    if (this.#usedBytes + length > SLAB_BYTES) {
      this.#slab = new Uint8Array(SLAB_BYTES)
      this.#usedBytes = 0
    }
    this.#slab.set(source, this.#usedBytes)
    this.#usedBytes += length
    return make(this.#slab, this.#usedBytes - length, this.#usedBytes)
  }
}

const treeSlabs = new Slabs()

/** Copies znode data. Small copies share buffers (`treeSlabs`) with the data of other znodes. */
export function copyOf(bytes: Uint8Array, begin = 0, end: number = bytes.length): Uint8Array {
  return treeSlabs.copy(bytes, begin, end, viewOf)
}

/**
 * Like `subarray`, but faster, and the result is never a `Buffer`. Pass such views to the decoders: V8 compiles them again,
 * to slower code, for each further class of bytes that they get.
 */
export function viewOf(bytes: Uint8Array, begin: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + begin, end - begin)
}
