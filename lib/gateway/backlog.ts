/**
 * The queued output of a connection, which waits until the socket's buffer has free space: the
 * pages of long listings, and the frames that were written between them.
 */
import { Fifo } from '../core/base/fifo.js'

export class Backlog {
  /** The size with which the entries count against the limits on output. */
  bytes: number = 0
  readonly #entries = new Fifo<{ readonly chunks: Iterator<Uint8Array>; readonly bytes: number }>()

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  push(chunks: Iterator<Uint8Array>, bytes: number): void {
    this.#entries.push({ chunks, bytes })
    this.bytes += bytes
  }

  /** Takes the next chunk. Returns `undefined` if there is none. */
  shift(): Uint8Array | undefined {
    for (let entry; (entry = this.#entries.first) !== undefined; this.#entries.shift()) {
      const next = entry.chunks.next()
      if (next.done !== true) return next.value
      this.bytes -= entry.bytes
    }
    return undefined
  }
}
