/**
 * A value of a store that is kept in chunks (../log/chunks.ts). They hold the UTF-8 of the text
 * that a smaller value has in its command and its row (store-values.ts).
 */
import type { LargeRef } from '../log/chunks.js'

/** Its JSON is the reference. The chunks stay outside the heap, and only a read decodes them. */
export class LargeValue implements LargeRef {
  readonly id: string
  readonly bytes: number
  readonly chunkBytes: number
  readonly #chunks: readonly Buffer[] | undefined

  constructor({ id, bytes, chunkBytes }: LargeRef, chunks: readonly Buffer[] | undefined) {
    this.id = id
    this.bytes = bytes
    this.chunkBytes = chunkBytes
    this.#chunks = chunks
  }

  /** @throws SyntaxError if a chunk was missing. */
  text(): string {
    if (this.#chunks === undefined)
      throw new SyntaxError('one of its znodes was deleted or changed')
    return Buffer.concat(this.#chunks).toString()
  }
}
