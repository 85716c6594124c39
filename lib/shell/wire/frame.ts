/**
 * Frames on a byte stream: a length of four bytes, big endian, then that many bytes. Handshakes and
 * probes use them. The reader gets data from untrusted peers: it checks a length before it
 * allocates memory.
 */
import { assert } from '../../core/base/assert.js'

export const FRAME_HEADER_BYTES = 4

export type FrameErrorCode = 'FRAME_DAMAGED' | 'FRAME_EMPTY' | 'FRAME_TOO_LARGE'

/** Thrown at the first invalid frame of a stream. The stream cannot be read any further. */
export class FrameError extends Error {
  override readonly name = 'FrameError'
  readonly code: FrameErrorCode

  constructor(code: FrameErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

/** Writes the header of a frame of `length` bytes at `offset`. */
export function writeFrameHeader(target: Uint8Array, offset: number, length: number): void {
  assert(length > 0 && length <= 0xffff_ffff, 'a frame must have 1 to 2^32 - 1 bytes')
  target[offset] = length >>> 24
  target[offset + 1] = length >>> 16
  target[offset + 2] = length >>> 8
  target[offset + 3] = length
}

/**
 * Finds the frames in the chunks of one stream. A frame inside one chunk is a view of that chunk. A
 * frame that spans several chunks is copied into its own memory.
 */
export class FrameReader {
  /** Largest length accepted, in bytes. */
  readonly #frameBytesMax: number
  readonly #onFrame: (frame: Uint8Array) => void
  /** The received part of an incomplete header. */
  readonly #header = new Uint8Array(FRAME_HEADER_BYTES)
  #headerLength = 0
  /** The incomplete frame; `undefined` between frames. */
  #body: Uint8Array | undefined
  #bodyLength = 0
  #isStopped = false

  constructor(frameBytesMax: number, onFrame: (frame: Uint8Array) => void) {
    this.#frameBytesMax = frameBytesMax
    this.#onFrame = onFrame
  }

  /** True if a frame is incomplete. If the stream ends now, that frame is lost. */
  get isInsideFrame(): boolean {
    return this.#headerLength > 0 || this.#body !== undefined
  }

  /** Delivers no more frames, not even those in the current chunk. */
  stop(): void {
    this.#isStopped = true
    this.#body = undefined
  }

  /**
   * Delivers every frame that `chunk` completes, in order. Returns the number of bytes consumed:
   * the whole chunk, unless the reader was stopped. A frame is valid only during the call.
   *
   * Throws `FrameError` for a length of 0 or above `frameBytesMax`. The reader is stopped then.
   */
  feed(chunk: Uint8Array): number {
    let offset = 0
    while (offset < chunk.length && !this.#isStopped) {
      offset = this.#body === undefined ? this.#begin(chunk, offset) : this.#continue(chunk, offset)
    }
    return offset
  }

  #begin(chunk: Uint8Array, start: number): number {
    let offset = start
    while (this.#headerLength < FRAME_HEADER_BYTES) {
      if (offset === chunk.length) return offset
      this.#header[this.#headerLength++] = chunk[offset++]!
    }
    this.#headerLength = 0
    const length = this.#checkedLength()
    if (chunk.length - offset >= length) {
      this.#onFrame(chunk.subarray(offset, offset + length))
      return offset + length
    }
    this.#body = new Uint8Array(length)
    this.#bodyLength = 0
    return offset
  }

  #continue(chunk: Uint8Array, offset: number): number {
    const body = this.#body
    assert(body !== undefined, 'a frame’s header must be read before its body')
    const part = chunk.subarray(offset, offset + body.length - this.#bodyLength)
    body.set(part, this.#bodyLength)
    this.#bodyLength += part.length
    if (this.#bodyLength === body.length) {
      this.#body = undefined
      this.#onFrame(body)
    }
    return offset + part.length
  }

  #checkedLength(): number {
    const [a, b, c, d] = this.#header as unknown as [number, number, number, number]
    // The top byte is multiplied: with a shift, a length of 2^31 or more would become negative.
    const length = a * 0x100_0000 + (b << 16) + (c << 8) + d
    if (length > 0 && length <= this.#frameBytesMax) return length
    this.stop()
    if (length === 0)
      throw new FrameError('FRAME_EMPTY', 'a frame is empty; it must have at least 1 byte')
    throw new FrameError(
      'FRAME_TOO_LARGE',
      `a frame has ${length} bytes; the limit is ${this.#frameBytesMax}`,
    )
  }
}
