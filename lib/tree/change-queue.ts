/**
 * A queue of changed items, each with the zxid of the txn that changed it. The overlay uses it to find and drop its
 * changes once the tree has applied them.
 */
import type { Zxid } from '../protocol/zxid.js'

/** The arrays are compacted once all entries are consumed, or at least this many and at least half of them. */
const CONSUMED_MIN = 1024

/** Items must be pushed in the order of their zxids. Each operation takes amortized O(1). */
export class ChangeQueue<T> {
  #zxids: Zxid[] = []
  #things: T[] = []
  #consumed: number = 0

  push(zxid: Zxid, thing: T): void {
    this.#zxids.push(zxid)
    this.#things.push(thing)
  }

  /** Removes and returns the oldest item if it was changed at or before `zxid`; otherwise returns `undefined`. */
  take(zxid: Zxid): T | undefined {
    const oldest = this.#zxids[this.#consumed]
    if (oldest === undefined || oldest > zxid) {
      this.#compact()
      return undefined
    }
    return this.#things[this.#consumed++]
  }

  #compact(): void {
    if (this.#consumed === 0) return
    const length = this.#zxids.length
    if (this.#consumed < CONSUMED_MIN && this.#consumed < length) return
    if (this.#consumed * 2 < length) return
    this.#zxids = this.#zxids.slice(this.#consumed)
    this.#things = this.#things.slice(this.#consumed)
    this.#consumed = 0
  }
}
