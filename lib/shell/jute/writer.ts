/**
 * Writes frames in ZooKeeper's encoding (jute). Several frames are collected in one buffer, for one
 * write to a socket.
 */
import type { Long } from './long.js'

const LOW_RANGE = 0x1_0000_0000
const BYTES_AT_FIRST = 256
const NULL = -1

export class JuteWriter {
  #bytes: Buffer = Buffer.allocUnsafe(BYTES_AT_FIRST)
  #length: number = 0

  /** The number of bytes since the last `take`. */
  get length(): number {
    return this.#length
  }

  /** Writes one frame with its length. If `write` throws, the frame is dropped. */
  frame(write: (writer: JuteWriter) => void): void {
    const at = this.#grow(4)
    try {
      write(this)
    } catch (error) {
      this.#length = at
      throw error
    }
    this.#bytes.writeInt32BE(this.#length - at - 4, at)
  }

  /** Drops what was written since `length` had this value. */
  truncate(length: number): void {
    this.#length = length
  }

  /**
   * Returns everything that was written since the last call. The writer does not use these bytes
   * any more.
   */
  take(): Uint8Array {
    const taken = this.#bytes.subarray(0, this.#length)
    this.#bytes = Buffer.allocUnsafe(BYTES_AT_FIRST)
    this.#length = 0
    return taken
  }

  /** @throws RangeError if the value is outside the range of a signed 32-bit integer. */
  int(value: number): void {
    const at = this.#grow(4)
    this.#bytes.writeInt32BE(value, at)
  }

  long(value: Long): void {
    const at = this.#grow(8)
    if (typeof value === 'bigint') {
      this.#bytes.writeBigInt64BE(BigInt.asIntN(64, value), at)
      return
    }
    const high = Math.floor(value / LOW_RANGE)
    this.#bytes.writeInt32BE(high, at)
    this.#bytes.writeUInt32BE(value - high * LOW_RANGE, at + 4)
  }

  bool(value: boolean): void {
    const at = this.#grow(1)
    this.#bytes[at] = value ? 1 : 0
  }

  /** Writes a copy of the bytes; `undefined` becomes null. */
  buffer(value: Uint8Array | undefined): void {
    if (value === undefined) {
      this.int(NULL)
      return
    }
    this.int(value.length)
    this.bytes(value)
  }

  /** Writes a string as UTF-8; `undefined` becomes null. */
  ustring(value: string | undefined): void {
    if (value === undefined) {
      this.int(NULL)
      return
    }
    const length = Buffer.byteLength(value)
    this.int(length)
    const at = this.#grow(length)
    this.#bytes.write(value, at, length, 'utf8')
  }

  vector<T>(items: readonly T[], writeItem: (writer: JuteWriter, item: T) => void): void {
    this.int(items.length)
    for (const item of items) writeItem(this, item)
  }

  /** Copies the bytes without a length. */
  bytes(value: Uint8Array): void {
    const at = this.#grow(value.length)
    this.#bytes.set(value, at)
  }

  /**
   * Reserves space for more bytes. This may replace `#bytes`.
   *
   * @returns The offset at which the new bytes begin.
   */
  #grow(count: number): number {
    const at = this.#length
    const needed = at + count
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(needed, this.#bytes.length * 2))
      larger.set(this.#bytes.subarray(0, at))
      this.#bytes = larger
    }
    this.#length = needed
    return at
  }
}
