/**
 * Memory that is returned to the operating system after use, for bytes that pile up during a burst
 * of writes.
 *
 * Ordinary buffers come from `malloc`, which keeps freed memory for the rest of the process's life.
 * V8 maps a resizable buffer itself, and unmaps it when it is garbage. But code that reads views of
 * such a buffer becomes slower. So these views are only for copying and for sockets.
 */

/** Copies share buffers of this size, because the system limits the number of mappings. */
export const MAPPED_BYTES: number = 512 * 1024

/**
 * Use one instance only for bytes with similar lifetimes: one copy keeps its whole buffer in
 * memory.
 */
export class MappedCopies {
  #buffer: ArrayBuffer = new ArrayBuffer(0)
  #usedBytes = 0

  copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes
    if (this.#usedBytes + length > this.#buffer.byteLength) {
      const sizeBytes = Math.max(MAPPED_BYTES, length)
      this.#buffer = new ArrayBuffer(sizeBytes, { maxByteLength: sizeBytes })
      this.#usedBytes = 0
    }
    const copy = new Uint8Array(this.#buffer, this.#usedBytes, length)
    copy.set(bytes)
    this.#usedBytes += length
    return copy
  }
}
