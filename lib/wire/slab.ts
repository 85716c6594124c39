/**
 * Copies byte strings so that they cause little garbage collection.
 *
 * Small ones share a buffer, their slab: a separate buffer for each takes three times as long. But as long as one string is
 * in use, its whole slab stays in memory. So a tree moves its data out of slabs that it hardly uses (tree/data-buffers.ts).
 *
 * V8 starts a full collection each time that its `ArrayBuffer`s have grown by about 8 MB, and a library cannot raise that
 * limit. It does not count a `SharedArrayBuffer`. So most buffers here are of that class, although only one thread uses
 * them. The others remain visible to V8, so that garbage still starts a collection.
 *
 * A copy must not be passed to another thread or to the application.
 */
import { Buffer } from 'node:buffer'

export const SLAB_BYTES = 8192
/** The share of the buffers that V8 counts. So the garbage can grow to four times the amount that V8 would allow. */
export const COUNTED_SHARE = 0.25
/**
 * Steps of the golden ratio have no period. If every fourth buffer were counted, an application with that rhythm could
 * replace just those quickly, and the garbage in the others would never start a collection.
 */
const PHASE_STEP = (Math.sqrt(5) - 1) / 2
/** A byte string longer than this gets its own buffer. */
const SLAB_STRING_BYTES_MAX = SLAB_BYTES / 4
/** Each copy begins at a multiple of this. Then `set` reads a `SharedArrayBuffer` by words, and not byte by byte. */
const WORD_BYTES = 8
/** Up to this length, `set` is faster than `fill` even byte by byte. */
const SET_BYTES_MAX = 160

/** Turns the bytes from `begin` to `end` into a value, such as a view or a copy of them. */
export type Part<T = Uint8Array> = (bytes: Uint8Array, begin: number, end: number) => T

/**
 * Use one instance only for byte strings with similar lifetimes: one long-lived string keeps its whole slab in memory.
 */
export class Slabs {
  readonly #hidesLarge: boolean
  #slab: Uint8Array = new Uint8Array(0)
  #usedBytes = 0
  /** From 0 to 1. Decides whether V8 counts the next buffer. */
  #phase = 0

  /**
   * @param hidesLarge If true, V8 also counts only a share of the long strings. Use that only in the replica's thread: V8
   *   allows much more garbage in a large heap, such as that of an application.
   */
  constructor({ hidesLarge = false }: { readonly hidesLarge?: boolean } = {}) {
    this.#hidesLarge = hidesLarge
  }

  /**
   * Copies the bytes from `begin` to `end`. Calls `make` with the buffer that holds the copy and the copy's offsets.
   */
  copy<T>(bytes: Uint8Array, begin: number, end: number, make: Part<T>): T {
    const length = end - begin
    const source = length === bytes.length ? bytes : viewOf(bytes, begin, end)
    if (length > SLAB_STRING_BYTES_MAX) {
      const own = this.#hidesLarge ? this.#allocate(length) : new Uint8Array(length)
      copyInto(own, 0, source)
      return make(own, 0, length)
    }
    if (this.#usedBytes + length > this.#slab.length) {
      this.#slab = this.#allocate(SLAB_BYTES)
      this.#usedBytes = 0
    }
    const at = this.#usedBytes
    copyInto(this.#slab, at, source)
    this.#usedBytes = (at + length + WORD_BYTES - 1) & -WORD_BYTES
    return make(this.#slab, at, at + length)
  }

  /** Copies all of `bytes`. */
  copyAll(bytes: Uint8Array): Uint8Array {
    return this.copy(bytes, 0, bytes.length, viewOf)
  }

  #allocate(length: number): Uint8Array {
    const isCounted = this.#phase < COUNTED_SHARE
    this.#phase = (this.#phase + PHASE_STEP) % 1
    return new Uint8Array(isCounted ? new ArrayBuffer(length) : new SharedArrayBuffer(length))
  }
}

const treeSlabs = new Slabs()

/** Copies znode data. Small copies share buffers (`treeSlabs`) with the data of other znodes. */
export function copyOf(bytes: Uint8Array, begin = 0, end: number = bytes.length): Uint8Array {
  return treeSlabs.copy(bytes, begin, end, viewOf)
}

/** Like `target.set(source, at)`, but also fast if one of them is in a `SharedArrayBuffer`. They must not overlap. */
export function copyInto(target: Uint8Array, at: number, source: Uint8Array): void {
  if (source.length <= SET_BYTES_MAX) target.set(source, at)
  else Buffer.prototype.fill.call(target, source, at, at + source.length)
}

/**
 * Like `subarray`, but faster, and the result is never a `Buffer`. Pass such views to the decoders: V8 compiles them again,
 * to slower code, for each further class of bytes that they get.
 */
export function viewOf(bytes: Uint8Array, begin: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + begin, end - begin)
}
