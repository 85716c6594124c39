/**
 * Reads the fields of one frame in ZooKeeper's encoding (jute). It is big-endian and has no tags. A
 * field of variable length begins with its length.
 *
 * The input is untrusted. Every read returns a value or throws a JuteError. Memory use is at most a
 * small multiple of the frame's size.
 */
import { JuteError } from './jute-error.js'
import type { Long } from './long.js'

const LOW_RANGE = 0x1_0000_0000

export class JuteReader {
  readonly #bytes: Buffer
  #at: number = 0

  /**
   * @param bytes One frame without its length. The returned buffers are parts of it, not copies.
   */
  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  /** The number of bytes that were not read yet. */
  get rest(): number {
    return this.#bytes.length - this.#at
  }

  int(): number {
    return this.#bytes.readInt32BE(this.#advance(4))
  }

  long(): Long {
    const at = this.#advance(8)
    const value = this.#bytes.readInt32BE(at) * LOW_RANGE + this.#bytes.readUInt32BE(at + 4)
    return Number.isSafeInteger(value) ? value : this.#bytes.readBigInt64BE(at)
  }

  bool(): boolean {
    const byte = this.#bytes[this.#advance(1)]
    if (byte === 0) return false
    if (byte === 1) return true
    throw new JuteError('BAD_VALUE', `a boolean must be 0 or 1, not ${byte}`)
  }

  /**
   * Returns a part of the frame without a copy. A caller that keeps the bytes should copy them.
   *
   * @returns `undefined` for null.
   */
  buffer(): Uint8Array | undefined {
    const length = this.#length()
    if (length === undefined) return undefined
    const at = this.#advance(length)
    return this.#bytes.subarray(at, at + length)
  }

  /**
   * Returns a string. As in Java, invalid UTF-8 becomes U+FFFD. A path cannot contain that
   * character, so such a path is refused later.
   *
   * @returns `undefined` for null.
   */
  ustring(): string | undefined {
    const length = this.#length()
    if (length === undefined) return undefined
    const at = this.#advance(length)
    return this.#bytes.toString('utf8', at, at + length)
  }

  /**
   * Reads a string, and returns null as ''. The difference does not matter: neither is a valid
   * path, scheme or name.
   */
  text(): string {
    return this.ustring() ?? ''
  }

  /**
   * @param itemBytesMin The smallest size of an item in bytes. It is used to reject an item count
   *   that cannot fit in the frame.
   * @returns The items. The list is empty for null.
   */
  vector<T>(itemBytesMin: number, readItem: (reader: JuteReader) => T): T[] {
    const count = this.int()
    if (count === -1) return []
    if (count < 0 || count * itemBytesMin > this.rest) {
      throw new JuteError(
        'BAD_LENGTH',
        `a list cannot have ${count} items: the frame has ${this.rest} bytes left`,
      )
    }
    const items: T[] = []
    for (let index = 0; index < count; index++) items.push(readItem(this))
    return items
  }

  /** Returns all remaining bytes. */
  remainder(): Uint8Array {
    const at = this.#advance(this.rest)
    return this.#bytes.subarray(at)
  }

  /** Call it after the last field. @throws JuteError if more bytes follow. */
  end(): void {
    if (this.rest !== 0)
      throw new JuteError('TRAILING_BYTES', `the frame has ${this.rest} bytes after its last field`)
  }

  #length(): number | undefined {
    const length = this.int()
    if (length === -1) return undefined
    if (length < 0) throw new JuteError('BAD_LENGTH', `a field has the negative length ${length}`)
    return length
  }

  /**
   * Advances past the next field.
   *
   * @returns The offset at which the field begins.
   */
  #advance(length: number): number {
    const at = this.#at
    if (length > this.rest) {
      throw new JuteError(
        'TRUNCATED',
        `a field needs ${length} bytes, but the frame has only ${this.rest} left`,
      )
    }
    this.#at = at + length
    return at
  }
}
