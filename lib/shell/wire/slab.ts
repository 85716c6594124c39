/**
 * Copies byte strings so that they cause little garbage collection.
 *
 * Small ones share a buffer, their slab: a separate buffer for each takes three times as long. But
 * as long as one string is in use, its whole slab stays in memory. So a tree moves its data out of
 * slabs that it hardly uses (core/tree/data-buffers.ts).
 *
 * A copy must not be passed to another thread or to the application.
 */
import { Buffer } from 'node:buffer'

export const SLAB_BYTES = 8192
/** A byte string longer than this gets its own buffer. */
const SLAB_STRING_BYTES_MAX = SLAB_BYTES / 4

/** Turns the bytes from `begin` to `end` into a value, such as a view or a copy of them. */
export type Part<T = Uint8Array> = (bytes: Uint8Array, begin: number, end: number) => T

/**
 * Use one instance only for byte strings with similar lifetimes: one long-lived string keeps its
 * whole slab in memory.
 */
export class Slabs {
  #slab: Uint8Array = new Uint8Array(0)
  #usedBytes = 0

  /**
   * Copies the bytes from `begin` to `end`. Calls `make` with the buffer that holds the copy and
   * the copy's offsets.
   */
  copy<T>(bytes: Uint8Array, begin: number, end: number, make: Part<T>): T {
    const length = end - begin
    const source = length === bytes.length ? bytes : viewOf(bytes, begin, end)
    if (length > SLAB_STRING_BYTES_MAX) return make(new Uint8Array(source), 0, length)
    if (this.#usedBytes + length > this.#slab.length) {
      this.#slab = new Uint8Array(SLAB_BYTES)
      this.#usedBytes = 0
    }
    const at = this.#usedBytes
    this.#slab.set(source, at)
    this.#usedBytes = at + length
    return make(this.#slab, at, at + length)
  }

  /** Copies all of `bytes`. */
  copyAll(bytes: Uint8Array): Uint8Array {
    return this.copy(bytes, 0, bytes.length, viewOf)
  }
}

const treeSlabs = new Slabs()

/** Copies znode data. Small copies share buffers (`treeSlabs`) with the data of other znodes. */
export function copyOf(bytes: Uint8Array, begin = 0, end: number = bytes.length): Uint8Array {
  return treeSlabs.copy(bytes, begin, end, viewOf)
}

/**
 * Up to this length, `set` is faster than a call of native code. Deno's `fill` is a loop in
 * JavaScript, and never faster.
 */
const SET_BYTES_MAX = process.versions['deno'] === undefined ? 256 : Infinity

/**
 * Like `target.set(source, at)`, for bytes that do not overlap. If either is in a
 * `SharedArrayBuffer` (log-slabs.ts), `set` copies byte by byte, and so does `Buffer.copy` in
 * Node.js 20.
 */
export function copyInto(target: Uint8Array, at: number, source: Uint8Array): void {
  if (source.length <= SET_BYTES_MAX) target.set(source, at)
  else Buffer.prototype.fill.call(target, source, at, at + source.length)
}

/**
 * Like `subarray`, but faster, and the result is never a `Buffer`. Pass such views to the decoders:
 * V8 compiles them again, to slower code, for each further class of bytes that they get.
 */
export function viewOf(bytes: Uint8Array, begin: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + begin, end - begin)
}
