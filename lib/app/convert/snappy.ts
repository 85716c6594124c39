/**
 * Unpacks the stream format of the library snappy-java, which ZooKeeper can use for snapshots: a
 * header, then blocks in Snappy's raw format, each after its length.
 *
 * The package snappyjs can hang on a snapshot with one flipped bit: it may then take a byte `fc`
 * for the tag of a literal, and read a negative length. An example is `05 fc fa ff ff ff`.
 */
import { JuteReader } from '../../shell/jute/reader.js'
import { badValue } from './damage.js'

const MAGIC = Buffer.from('\x82SNAPPY\0', 'latin1')
/** The magic bytes and two version numbers. */
const HEADER_BYTES = 16
/** The greatest possible compression ratio: the densest element encodes 64 bytes in 3. */
const RATIO_MAX = 22

export function isSnappy(bytes: Buffer): boolean {
  return bytes.subarray(0, MAGIC.length).equals(MAGIC)
}

/**
 * @throws JuteError if the stream is invalid, or has more than `bytesMax` bytes when it is
 *   unpacked.
 */
export function unpackSnappy(bytes: Buffer, bytesMax: number): Buffer {
  const blocks: Block[] = []
  let size = 0
  for (const reader = new JuteReader(bytes.subarray(HEADER_BYTES)); reader.rest > 0;) {
    const block = new Block(reader.buffer() ?? new Uint8Array(0))
    blocks.push(block)
    size += block.size
  }
  if (size > bytesMax) throw badValue(`it unpacks to more than ${bytesMax} bytes`)
  const whole = Buffer.alloc(size)
  let at = 0
  for (const block of blocks) {
    block.unpack(whole.subarray(at, at + block.size))
    at += block.size
  }
  return whole
}

/**
 * A block has its unpacked size, then elements. An element is literal bytes, or a copy of earlier
 * bytes.
 */
class Block {
  readonly size: number = 0
  readonly #bytes: Uint8Array
  #at: number = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    for (let weight = 1, isLast = false; !isLast; weight *= 0x80) {
      const byte = this.#number(1)
      this.size += (byte & 0x7f) * weight
      isLast = byte < 0x80
      if (this.size > bytes.length * RATIO_MAX || this.#at > 5) throw invalid()
    }
  }

  unpack(to: Uint8Array): void {
    let filled = 0
    while (this.#at < this.#bytes.length) {
      const tag = this.#number(1)
      const [kind, high] = [tag & 3, tag >>> 2]
      if (kind === 0) filled = this.#literal(to, filled, high < 60 ? high : this.#number(high - 59))
      else if (kind === 1)
        filled = copy(to, filled, (high >>> 3) * 256 + this.#number(1), (high & 7) + 4)
      else filled = copy(to, filled, this.#number(kind === 2 ? 2 : 4), high + 1)
    }
    if (filled !== to.length) throw invalid()
  }

  /** @param last The index of the literal's last byte. */
  #literal(to: Uint8Array, filled: number, last: number): number {
    const end = this.#at + last + 1
    if (end > this.#bytes.length || filled + last >= to.length) throw invalid()
    to.set(this.#bytes.subarray(this.#at, end), filled)
    this.#at = end
    return filled + last + 1
  }

  /** Reads an unsigned little-endian number. */
  #number(bytes: number): number {
    if (this.#at + bytes > this.#bytes.length) throw invalid()
    let value = 0
    for (let index = bytes - 1; index >= 0; index--)
      value = value * 256 + this.#bytes[this.#at + index]!
    this.#at += bytes
    return value
  }
}

/** Copies byte by byte, because source and target may overlap. */
function copy(to: Uint8Array, filled: number, distance: number, length: number): number {
  if (distance === 0 || distance > filled || filled + length > to.length) throw invalid()
  for (let at = filled; at < filled + length; at++) to[at] = to[at - distance]!
  return filled + length
}

function invalid(): Error {
  return badValue('a block of its Snappy compression is invalid')
}
