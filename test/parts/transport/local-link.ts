/**
 * One side of a link inside the process. Frames reach the other side in a later tick of the event
 * loop.
 */
import { assert } from '../../../lib/core/base/assert.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import type { Link, TransportEvents } from '../../../lib/shell/transport/transport.js'

export interface LocalLinkOptions {
  readonly number: number
  readonly peer: Member
  readonly events: TransportEvents
  readonly frameBytesMax: number
  readonly queueBytesMax: number
}

export class LocalLink implements Link {
  readonly number: number
  readonly peer: Member
  readonly #options: LocalLinkOptions
  #other: LocalLink | undefined
  #onEnd: (() => void) | undefined
  /** `new` until the host gets `up`; `closing` from the host's `close` until it gets `down`. */
  #state: 'new' | 'up' | 'closing' | 'down' = 'new'
  /** Frames that were sent but not delivered, oldest first. */
  #queue: Uint8Array[] = []
  #queuedBytes = 0
  #isDeliveryDue = false
  /** True if this side has closed the link. The other side learns of that after the last frame. */
  #isHungUp = false

  constructor(options: LocalLinkOptions) {
    this.number = options.number
    this.peer = options.peer
    this.#options = options
  }

  /** Connects two sides and reports `up` to both. `onEnd` is called once both are down. */
  static join(one: LocalLink, other: LocalLink, onEnd: () => void): void {
    one.#other = other
    other.#other = one
    one.#onEnd = onEnd
    other.#onEnd = onEnd
    one.#up()
    other.#up()
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  send(frame: Uint8Array): void {
    if (this.#state !== 'up') return
    assert(frame.length > 0, 'a frame has one byte at least')
    assert(frame.length <= this.#options.frameBytesMax, 'a frame is within its bound')
    if (this.#queuedBytes + frame.length > this.#options.queueBytesMax) {
      this.close('the peer does not read, and its queue is full')
      return
    }
    // `slice` of a Buffer would share its memory.
    this.#queue.push(Uint8Array.from(frame))
    this.#queuedBytes += frame.length
    this.#deliverLater()
  }

  close(reason: string): void {
    if (this.#state !== 'up') return
    this.#state = 'closing'
    this.#isHungUp = true
    process.nextTick(() => this.#end(reason))
    this.#deliverLater()
  }

  /**
   * Ends both sides during this call. Delivers the first `kept` waiting frames of each direction.
   */
  cut(kept: number, reason: string): void {
    const sides = [this, this.#otherSide]
    for (const side of sides) {
      side.#queue = side.#queue.slice(0, kept)
      side.#deliver()
    }
    for (const side of sides) side.#end(reason)
  }

  get #otherSide(): LocalLink {
    assert(this.#other !== undefined, 'a link has two sides')
    return this.#other
  }

  #up(): void {
    if (this.#state !== 'new') return
    this.#state = 'up'
    this.#options.events.up(this)
  }

  #end(reason: string): void {
    if (this.#state === 'down') return
    const wasUp = this.#state !== 'new'
    this.#state = 'down'
    if (this.#otherSide.#state === 'down') this.#onEnd?.()
    if (wasUp) this.#options.events.down(this, reason)
  }

  #deliverLater(): void {
    if (this.#isDeliveryDue) return
    this.#isDeliveryDue = true
    setImmediate(() => {
      this.#isDeliveryDue = false
      this.#deliver()
    })
  }

  #deliver(): void {
    const frames = this.#queue
    this.#queue = []
    this.#queuedBytes = 0
    for (const frame of frames) this.#otherSide.#receive(frame)
    if (this.#isHungUp) this.#otherSide.#end('the peer closed its link')
  }

  #receive(frame: Uint8Array): void {
    if (this.#state === 'up') this.#options.events.frame(this, frame)
  }
}
