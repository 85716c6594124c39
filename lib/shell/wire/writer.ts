/**
 * Writes MessagePack values one by one into a buffer that it reuses. Txns, requests and znodes are
 * written this way, because msgpackr would need an array of fields for each of them. The bytes
 * equal those of msgpackr, which encodes every value that has no fast path here.
 */
import { packTemporary } from './pack.js'
import type { Packable } from './pack.js'
import { copyInto, viewOf } from './slab.js'
import * as token from './token.js'

const FIRST_BYTES = 8192
/** A buffer that has grown beyond this size is replaced by a small one after its use. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024
/** Size of a float 64. No header of an array, a string or a byte string is longer. */
const NUMBER_BYTES_MAX = 9
/** For a longer text, a call into Node is faster than a loop. */
const LOOPED_UNITS_MAX = 40

export class Writer {
  /** Offset of the next byte to write. */
  at = 0
  #bytes = new Uint8Array(FIRST_BYTES)
  #view = new DataView(this.#bytes.buffer)
  #buffer = Buffer.from(this.#bytes.buffer)

  /**
   * Returns the bytes from `begin` to `at`, and starts again at 0. They are valid until the next
   * write.
   */
  take(begin = 0): Uint8Array {
    const taken = viewOf(this.#bytes, begin, this.at)
    this.at = 0
    if (this.#bytes.length > KEPT_BYTES_MAX) this.#replace(FIRST_BYTES)
    return taken
  }

  /** Begins an array. The caller then writes `count` values. */
  array(count: number): void {
    if (count <= 0xf) this.#header(token.SHORT_ARRAY + count, 0, 0)
    else if (count <= 0xffff) this.#header(token.ARRAY_16, count, 2)
    else this.#header(token.ARRAY_32, count, 4)
  }

  /** Begins an array of `count` items, and writes `code` as the first one. */
  variant(code: number, count: number): void {
    this.array(count)
    this.number(code)
  }

  number(number: number): void {
    if (number >>> 0 === number) {
      if (number < 0x80) this.#header(number, 0, 0)
      else if (number <= 0xff) this.#header(token.UINT_8, number, 1)
      else if (number <= 0xffff) this.#header(token.UINT_16, number, 2)
      else this.#header(token.UINT_32, number, 4)
    } else if ((number | 0) !== number) {
      this.#header(token.DOUBLE, 0, 0)
      this.#view.setFloat64(this.at, number)
      this.at += 8
    } else if (number === -1) this.#header(token.MINUS_ONE, 0, 0)
    else this.value(number)
  }

  boolean(boolean: boolean): void {
    this.#header(boolean ? token.TRUE : token.FALSE, 0, 0)
  }

  text(text: string): void {
    const { length } = text
    const begin = this.at
    if (length > 0xff) return this.value(text)
    this.#reserve(NUMBER_BYTES_MAX + 3 * length)
    if (length <= 0x1f) this.#header(token.SHORT_TEXT + length, 0, 0)
    else this.#header(token.TEXT_8, length, 1)
    const bytes = this.#bytes
    const { at } = this
    const isWritten = length > LOOPED_UNITS_MAX && this.#buffer.write(text, at) === length
    for (let index = 0; index < length && !isWritten; index++) {
      const unit = text.charCodeAt(index)
      if (unit > 0x7f) {
        this.at = begin
        return this.value(text)
      }
      bytes[at + index] = unit
    }
    this.at = at + length
  }

  /** Writes a byte string, or nil. */
  bytes(bytes: Uint8Array | undefined): void {
    if (bytes === undefined) return this.#header(token.NIL, 0, 0)
    const { length } = bytes
    if (length <= 0xff) this.#header(token.BYTES_8, length, 1)
    else if (length <= 0xffff) this.#header(token.BYTES_16, length, 2)
    else this.#header(token.BYTES_32, length, 4)
    this.encoded(bytes)
  }

  value(value: Packable): void {
    if (value === undefined) this.#header(token.NIL, 0, 0)
    else this.encoded(packTemporary(value))
  }

  /** Copies a value that is encoded already. */
  encoded(bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    copyInto(this.#bytes, this.at, bytes)
    this.at += bytes.length
  }

  #header(first: number, number: number, numberBytes: number): void {
    this.#reserve(NUMBER_BYTES_MAX)
    const bytes = this.#bytes
    let { at } = this
    bytes[at++] = first
    for (let byte = numberBytes - 1; byte >= 0; byte--) bytes[at++] = number >>> (8 * byte)
    this.at = at
  }

  #reserve(bytes: number): void {
    if (this.at + bytes <= this.#bytes.length) return
    const written = this.#bytes.subarray(0, this.at)
    this.#replace(Math.max(2 * this.#bytes.length, this.at + bytes))
    this.#bytes.set(written)
  }

  #replace(length: number): void {
    this.#bytes = new Uint8Array(length)
    this.#view = new DataView(this.#bytes.buffer)
    this.#buffer = Buffer.from(this.#bytes.buffer)
  }
}
