/**
 * Memory for bytes that are needed only for a moment. V8 starts a full garbage collection after 64 MiB of new buffers, so
 * a buffer for each message would cause several full collections per second.
 */
import { Buffer } from 'node:buffer'

const SCRATCH_BYTES = 2 * 1024 * 1024

export class Scratch {
  #memory: Buffer | undefined
  #usedBytes = 0

  /** Returns `length` uninitialized bytes. They are valid until `reset`. */
  take(length: number): Buffer {
    const begin = this.#usedBytes
    if (begin + length > SCRATCH_BYTES) return Buffer.allocUnsafe(length)
    this.#memory ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES)
    this.#usedBytes += length
    return this.#memory.subarray(begin, begin + length)
  }

  reset(): void {
    this.#usedBytes = 0
  }
}
