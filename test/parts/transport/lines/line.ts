/**
 * Both ends of a link over a line of any speed and length, under virtual time. Frames, lanes and
 * receipts are real, but there are no sockets.
 */
import type { Scheduler } from '../../../../lib/testing/scheduler.js'
import { SendQueue, type Sink } from '../../../../lib/shell/transport/send-queue.js'
import { PartReader } from '../../../../lib/shell/transport/parts.js'

export interface LineOptions {
  readonly bytesPerSecond: number
  readonly roundTripMs: number
  /** Returns the time until which the receiver's thread is busy. */
  readonly busyUntil?: (now: number) => number
}

/** The size of a kernel's buffer, independent of the line's speed. */
const KERNEL_BYTES = 1 << 20
const PACKET_BYTES = 4096

/**
 * One direction of the line, as its sender sees it: a socket whose bytes are sent when the line is
 * free.
 */
class Way implements Sink {
  readonly destroyed = false
  onBytes: (bytes: Uint8Array) => void = () => undefined
  readonly #scheduler: Scheduler
  readonly #options: LineOptions
  #bytes = 0
  #freeAt = 0
  #isFull = false
  #onDrain: () => void = () => undefined

  constructor(scheduler: Scheduler, options: LineOptions) {
    this.#scheduler = scheduler
    this.#options = options
  }

  /** The bytes that were written and are not on the line yet. */
  get bytes(): number {
    return this.#bytes
  }

  get writableLength(): number {
    return Math.max(0, this.#bytes - KERNEL_BYTES)
  }

  get writableNeedDrain(): boolean {
    return this.#isFull
  }

  on(_event: 'drain', listener: () => void): void {
    this.#onDrain = listener
  }

  cork(): void {
    // Nothing to do: every write is sent by itself.
  }

  uncork(): void {
    // Nothing to do: every write is sent by itself.
  }

  write(bytes: Uint8Array): void {
    const { bytesPerSecond, roundTripMs } = this.#options
    this.#bytes += bytes.length
    this.#isFull = this.writableLength > 0
    for (let at = 0; at < bytes.length; at += PACKET_BYTES) {
      const packet = new Uint8Array(bytes.subarray(at, at + PACKET_BYTES))
      const beginsAt = Math.max(this.#freeAt, this.#scheduler.now)
      this.#freeAt = beginsAt + (packet.length * 1000) / bytesPerSecond
      this.#scheduler.at(this.#freeAt, () => this.#left(packet.length))
      this.#scheduler.at(this.#freeAt + roundTripMs / 2, () => this.#arrived(packet))
    }
  }

  #left(bytes: number): void {
    this.#bytes -= bytes
    if (!this.#isFull || this.writableLength > 0) return
    this.#isFull = false
    this.#onDrain()
  }

  #arrived(packet: Uint8Array): void {
    const readAt = this.#options.busyUntil?.(this.#scheduler.now) ?? 0
    if (readAt <= this.#scheduler.now) this.onBytes(packet)
    else this.#scheduler.at(readAt, () => this.onBytes(packet))
  }
}

export interface End {
  readonly queue: SendQueue
  /** Returns the number of bytes of this end in the kernel's buffer. */
  readonly kernelBytes: () => number
}

export interface Receiver {
  frame(frame: Uint8Array): void
  heard?(): void
}

/** @param receivers Called with the data that the other end sends. */
export function connect(
  scheduler: Scheduler,
  options: LineOptions,
  receivers: readonly [Receiver, Receiver],
): readonly [End, End] {
  const ways = [new Way(scheduler, options), new Way(scheduler, options)] as const
  const queues = ways.map((way) => {
    const queue = new SendQueue(way, 1 << 29, () => scheduler.now)
    queue.enableParts()
    return queue
  })
  const endOf = (own: 0 | 1): End => {
    const queue = queues[own]!
    const reader = new PartReader(1 << 24, {
      frame: (frame) => receivers[own].frame(frame),
      received: (bytes) => queue.report(bytes),
      receipt: (bytes) => queue.received(bytes),
      asked: () => queue.keepAlive('answer'),
    })
    ways[own === 0 ? 1 : 0].onBytes = (bytes) => {
      reader.feed(bytes)
      receivers[own].heard?.()
    }
    return { queue, kernelBytes: () => ways[own].bytes }
  }
  return [endOf(0), endOf(1)]
}
