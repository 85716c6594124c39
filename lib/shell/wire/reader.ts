/**
 * Reads MessagePack values one by one from untrusted bytes. Txns, requests and znodes are read this
 * way, because it makes no arrays of fields and passes over the bytes only once. A value that has
 * no fast path here is checked (shape.ts) and decoded by msgpackr. So both ways accept the same
 * values.
 *
 * Each method throws `WireError` if the value is incomplete, has a forbidden shape, or has another
 * type than asked for.
 */
import { REQUEST_BYTES_MAX } from '../../core/base/limits.js'
import { booleanOf, finiteOf, pathOf, unexpected } from './field.js'
import { unpackPart } from './pack.js'
import { arrayAt, checkEnd, endOfValue, readDouble, readLength } from './shape.js'
import type { Part } from './slab.js'
import * as token from './token.js'
import { WireError } from './wire-error.js'

/**
 * For a longer path, a call into Node is faster than a loop. Paths with non-ASCII characters are
 * left to msgpackr.
 */
const LOOPED_BYTES_MAX = 40
/**
 * Reused arrays for the character codes of a path: one for each length, because resizing an array
 * is slow.
 */
const unitsByLength: number[][] = []

export class Reader {
  readonly bytes: Uint8Array
  /** Offset of the next byte to read. */
  at: number
  readonly #end: number
  #buffer: Buffer | undefined

  constructor(bytes: Uint8Array, begin: number, end: number) {
    this.bytes = bytes
    this.at = begin
    this.#end = end
  }

  /** Throws unless everything was read. */
  finish(): void {
    checkEnd(this.#end, this.at)
  }

  /** Reads the header of an array, and returns the number of its items. */
  array(): number {
    const { count, first } = arrayAt(this.bytes, this.at)
    this.#moveTo(first)
    return count
  }

  /**
   * If the next value is an array of `count` items, at most 15, reads its header and returns true.
   */
  takesArray(count: number): boolean {
    return this.#takes(token.SHORT_ARRAY + count)
  }

  /**
   * If the next value is an array of `count` items that begins with `code`, reads up to its second
   * item.
   */
  takesVariant(code: number, count: number): boolean {
    const { bytes, at } = this
    if (bytes[at] !== token.SHORT_ARRAY + count || bytes[at + 1] !== code) return false
    this.#moveTo(at + 2)
    return true
  }

  takesNil(): boolean {
    return this.#takes(token.NIL)
  }

  /** Reads a finite number. */
  number(): number {
    const { bytes, at } = this
    const first = bytes[at] ?? token.NIL
    if (first < 0x80) {
      this.#moveTo(at + 1)
      return first
    }
    if (first === token.DOUBLE) {
      this.#moveTo(at + 9)
      return finiteOf(readDouble(bytes, at + 1))
    }
    if (first >= token.UINT_8 && first <= token.UINT_32) {
      const length = 1 << (first - token.UINT_8)
      this.#moveTo(at + 1 + length)
      return readLength(bytes, at + 1, length)
    }
    return this.#takes(token.MINUS_ONE) ? -1 : finiteOf(this.value())
  }

  boolean(): boolean {
    return this.#takes(token.TRUE) || (!this.#takes(token.FALSE) && booleanOf(this.value()))
  }

  path(): string {
    const { bytes } = this
    const first = bytes[this.at] ?? token.NIL
    const isShort = first >= token.SHORT_TEXT && first < token.NIL
    const begin = this.at + (isShort ? 1 : 2)
    const length = isShort ? first - token.SHORT_TEXT : (bytes[begin - 1] ?? 0)
    if (!isShort && first !== token.TEXT_8) return pathOf(this.value())
    if (length > LOOPED_BYTES_MAX) {
      this.#buffer ??= Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      const text = this.#buffer.toString(undefined, begin, begin + length)
      if (text.length !== length || text.includes('\ufffd')) return pathOf(this.value())
      this.#moveTo(begin + length)
      return text
    }
    const units = (unitsByLength[length] ??= [])
    for (let index = 0; index < length; index++) {
      const unit = bytes[begin + index] ?? 0
      if (unit > 0x7f) return pathOf(this.value())
      units[index] = unit
    }
    this.#moveTo(begin + length)
    return String.fromCharCode.apply(undefined, units)
  }

  /**
   * Reads the data of a znode; `undefined` if it has none. `part` takes the data out of the bytes.
   */
  data(part: Part): Uint8Array | undefined {
    if (this.takesNil()) return undefined
    const begin = this.#skipBytes()
    const length = this.at - begin
    if (length > REQUEST_BYTES_MAX) throw unexpected(`at most ${REQUEST_BYTES_MAX} bytes`, length)
    return part(this.bytes, begin, this.at)
  }

  /** Reads a byte string, and returns what `part` makes of it. */
  part<T>(part: Part<T>): T {
    const begin = this.#skipBytes()
    return part(this.bytes, begin, this.at)
  }

  /** Reads any value. Byte strings in it are views of `bytes`. */
  value(): unknown {
    const begin = this.at
    this.#moveTo(endOfValue(this.bytes, begin))
    return unpackPart(this.bytes, begin, this.at)
  }

  /** Moves past a byte string, and returns the offset of its content. */
  #skipBytes(): number {
    const first = this.bytes[this.at] ?? token.NIL
    if (first < token.BYTES_8 || first > token.BYTES_32) throw unexpected('bytes', this.value())
    const lengthBytes = 1 << (first - token.BYTES_8)
    const begin = this.at + 1 + lengthBytes
    this.#moveTo(begin + readLength(this.bytes, this.at + 1, lengthBytes))
    return begin
  }

  #takes(first: number): boolean {
    if (this.bytes[this.at] !== first) return false
    this.#moveTo(this.at + 1)
    return true
  }

  #moveTo(at: number): void {
    if (at > this.#end) throw new WireError('a MessagePack value is incomplete')
    this.at = at
  }
}
