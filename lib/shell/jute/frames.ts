/**
 * Splits a stream of bytes into frames. A frame is a four-byte length, followed by that many bytes.
 *
 * A client may begin with a four-letter word such as `ruok` instead of a frame. The two cannot be
 * confused: read as a length, four letters exceed every frame limit.
 */
import { JuteError } from './jute-error.js'

/** ZooKeeper's jute.maxbuffer. */
export const FRAME_BYTES_MAX_DEFAULT = 0xf_ffff

const HEADER_BYTES = 4
/**
 * The initial size of the buffer for a frame that arrives in several chunks. It grows only when
 * more of the frame has arrived.
 */
const PART_BYTES_AT_FIRST = 16 * 1024
const LOWER_A = 0x61
const LOWER_Z = 0x7a

/**
 * Splits the bytes received on one connection into frames. The caller takes them one by one and may
 * pause in between.
 *
 * A frame that arrived in one chunk is returned without a copy. One that arrived in several chunks
 * is copied into a buffer that grows as needed. The memory depends on the number of received bytes,
 * not on the length in the header.
 */
export class FrameSplitter {
  /** The size limit for a frame. The caller may change it between two frames. */
  frameBytesMax: number
  /** The chunks that are not processed yet. The first one begins at `#offset`. */
  readonly #chunks: Uint8Array[] = []
  #offset: number = 0
  readonly #header: Buffer = Buffer.alloc(HEADER_BYTES)
  #headerLength: number = 0
  /** The length of the present frame; `undefined` until its header is complete. */
  #frameLength: number | undefined
  /** The received bytes of the present frame, if it arrives in several chunks. */
  #part: Buffer | undefined
  #partLength: number = 0
  #mayBeWord: boolean = true

  constructor(frameBytesMax: number = FRAME_BYTES_MAX_DEFAULT) {
    this.frameBytesMax = frameBytesMax
  }

  /**
   * True if a part of a frame has arrived. Valid only after {@link next} has returned `undefined`.
   */
  get isInsideFrame(): boolean {
    return this.#headerLength > 0 || this.#chunks.length > 0
  }

  /** The four bytes that were last read as a length, as Latin-1 text. */
  get headerText(): string {
    return this.#header.toString('latin1')
  }

  /** Adds received bytes. The caller must not change or use the chunk afterwards. */
  push(chunk: Uint8Array): void {
    if (chunk.length > 0) this.#chunks.push(chunk)
  }

  /**
   * Returns the first four bytes of the stream as text if all are lower-case letters, even if they
   * are no known command. Later bytes have no meaning. A server must call this method before the
   * first {@link next}.
   *
   * @returns `undefined` if the stream begins with a frame, or too few bytes have arrived.
   */
  word(): string | undefined {
    if (!this.#mayBeWord || !this.#fillHeader()) return undefined
    this.#mayBeWord = false
    const isWord = this.#header.every((byte) => byte >= LOWER_A && byte <= LOWER_Z)
    return isWord ? this.#header.toString('latin1') : undefined
  }

  /**
   * @returns The next frame without its length; `undefined` until all of it has arrived.
   * @throws JuteError if the length is negative or over the limit. The stream cannot be used after
   *   that.
   */
  next(): Uint8Array | undefined {
    if (!this.#fillHeader()) return undefined
    this.#mayBeWord = false
    this.#frameLength ??= this.#checkedLength()
    const frame = this.#whole(this.#frameLength) ?? this.#assembled(this.#frameLength)
    if (frame === undefined) return undefined
    this.#headerLength = 0
    this.#frameLength = undefined
    return frame
  }

  #checkedLength(): number {
    const length = this.#header.readInt32BE(0)
    if (length < 0) throw new JuteError('BAD_LENGTH', `a frame has the negative length ${length}`)
    if (length <= this.frameBytesMax) return length
    throw new JuteError(
      'FRAME_TOO_LARGE',
      `a frame of ${length} bytes exceeds the limit of ${this.frameBytesMax} bytes`,
    )
  }

  #fillHeader(): boolean {
    while (this.#headerLength < HEADER_BYTES) {
      const piece = this.#take(HEADER_BYTES - this.#headerLength)
      if (piece === undefined) return false
      this.#header.set(piece, this.#headerLength)
      this.#headerLength += piece.length
    }
    return true
  }

  /** Returns the frame without a copy if the present chunk contains all of it. */
  #whole(length: number): Uint8Array | undefined {
    if (this.#part !== undefined) return undefined
    if (length === 0) return Buffer.alloc(0)
    const chunk = this.#chunks[0]
    return chunk !== undefined && chunk.length - this.#offset >= length
      ? this.#take(length)
      : undefined
  }

  #assembled(length: number): Uint8Array | undefined {
    for (;;) {
      const piece = this.#take(length - this.#partLength)
      if (piece === undefined) return undefined
      const part = this.#partWithCapacity(this.#partLength + piece.length, length)
      part.set(piece, this.#partLength)
      this.#partLength += piece.length
      if (this.#partLength < length) continue
      this.#part = undefined
      this.#partLength = 0
      return part.subarray(0, length)
    }
  }

  #partWithCapacity(needed: number, length: number): Buffer {
    const part = this.#part
    if (part !== undefined && part.length >= needed) return part
    const capacity = Math.max(needed, part === undefined ? PART_BYTES_AT_FIRST : part.length * 2)
    const larger = Buffer.allocUnsafeSlow(Math.min(capacity, length))
    if (part !== undefined) larger.set(part.subarray(0, this.#partLength))
    this.#part = larger
    return larger
  }

  /** Takes up to `length` bytes from the first chunk. */
  #take(length: number): Uint8Array | undefined {
    const chunk = this.#chunks[0]
    if (chunk === undefined) return undefined
    const end = Math.min(this.#offset + length, chunk.length)
    const piece = chunk.subarray(this.#offset, end)
    this.#offset = end
    if (end === chunk.length) {
      this.#chunks.shift()
      this.#offset = 0
    }
    return piece
  }
}
