/**
 * Makes the full garbage collections of the replica's thread rarer while its log grows quickly.
 *
 * The log's bytes are in buffers outside V8's heap. V8 starts a full collection each time that such buffers have grown by about
 * 8 MB, and a thread cannot set that limit for itself. So this class allocates buffers that it never touches, and frees
 * one for each piece by which the log grows. V8 then sees no growth until the ballast is used up. Allocating the next
 * ballast starts the one collection that frees the trimmed log.
 */
import { free } from '../transport/free.js'

export const PIECE_BYTES: number = 1024 * 1024
/** A full collection follows after this many pieces. So this much more garbage can be in memory. */
export const PIECES = 48
/** A log grows quickly if it grows by this many pieces in a row, each within `PIECE_MS_MAX`. */
export const QUICK_PIECES = 4
export const PIECE_MS_MAX = 250

export class Ballast {
  #pieces: ArrayBuffer[] = []
  #bytes = 0
  #quickPieces = 0
  /** When the log last completed a piece. */
  #pieceAt = -Infinity

  get pieces(): number {
    return this.#pieces.length
  }

  /** Must be called in each turn, also if the log has not grown: that frees the ballast after a burst. */
  grew(now: number, bytes: number): void {
    if (now - this.#pieceAt > PIECE_MS_MAX) this.#quickPieces = 0
    if (now - this.#pieceAt > PIECES * PIECE_MS_MAX) this.#drop(this.#pieces.length)
    for (this.#bytes += bytes; this.#bytes >= PIECE_BYTES; this.#bytes -= PIECE_BYTES) {
      this.#pieceAt = now
      this.#quickPieces += 1
      if (this.#pieces.length > 0) this.#drop(1)
      else if (this.#quickPieces > QUICK_PIECES) this.#allocate()
    }
  }

  #allocate(): void {
    while (this.#pieces.length < PIECES)
      this.#pieces.push(Buffer.allocUnsafeSlow(PIECE_BYTES).buffer)
  }

  #drop(count: number): void {
    for (let left = count; left > 0; left--) free(this.#pieces.pop()!)
  }
}
