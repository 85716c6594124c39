/**
 * Queues frames for one socket and writes them as soon as possible. The queue has a limit.
 *
 * Until `enableParts` is called, frames are sent whole and in order. Afterwards they are sent in
 * parts, and only as fast as the network carries them. The lanes (priority classes) are interleaved
 * part by part, so that short frames do not wait for long ones. But a frame waits for every older
 * one of an earlier lane, as `Lane` (transport.ts) requires.
 */
import { assert } from '../../core/base/assert.js'
import { Fifo } from '../../core/base/fifo.js'
import { FRAME_HEADER_BYTES, writeFrameHeader } from '../wire/frame.js'
import { LANES, splitIntoParts, receiptOf, sealPart, type Part } from './parts.js'
import { RECEIPT_BYTES_MIN, SendWindow } from './send-window.js'
import type { Lane } from './transport.js'

/** The subset of `net.Socket` that `SendQueue` uses. */
export interface Sink {
  readonly destroyed: boolean
  readonly writableLength: number
  readonly writableNeedDrain: boolean
  on(event: 'drain', listener: () => void): unknown
  cork(): void
  uncork(): void
  write(bytes: Uint8Array): unknown
}

/**
 * A keep-alive message, which is sent as a receipt (parts.ts). The other side replies to a
 * `question` with an `answer`.
 */
export type KeepAlive = 'question' | 'answer'

interface Held {
  /** The number of the frame. A newer frame has a greater one. */
  readonly number: number
  /** True if the frame is sent in parts. */
  readonly isSplit: boolean
  readonly parts: readonly Part[]
  /** The number of parts that were written. */
  written: number
}

/** The waiting frames of one lane, oldest first. */
interface Queue {
  readonly lane: number
  readonly held: Fifo<Held>
  /**
   * The bytes that this lane has sent, for fair queueing. The lane with the fewest is next. When an
   * empty lane gets a frame, its count is raised to that of the lane that sent last, so that idle
   * time earns no extra share.
   */
  servedBytes: number
}

export class SendQueue {
  readonly #socket: Sink
  readonly #queueBytesMax: number
  readonly #clock: () => number
  readonly #queues: readonly Queue[] = Array.from({ length: LANES }, (_, lane) => {
    return { lane, held: new Fifo<Held>(), servedBytes: 0 }
  })
  /** `undefined` while frames are sent whole. */
  #window: SendWindow | undefined
  #heldBytes = 0
  #frames = 0
  /** The number of the next part; `undefined` over TLS. */
  #parts: number | undefined
  /** The value of `servedBytes` of the lane that was the last to send. */
  #servedBytes = 0
  /** The received bytes that were not acknowledged to the other side yet. */
  #unreportedBytes = 0
  /** The keep-alive message that waits to be written. */
  #keepAlive: KeepAlive | undefined
  #isStopped = false

  constructor(socket: Sink, queueBytesMax: number, clock = (): number => performance.now()) {
    this.#socket = socket
    this.#queueBytesMax = queueBytesMax
    this.#clock = clock
    socket.on('drain', () => this.#flush())
  }

  /** The number of bytes that the kernel has not taken yet. */
  get queuedBytes(): number {
    return this.#heldBytes + this.#socket.writableLength
  }

  /**
   * From now on, splits frames into checksummed parts (parts.ts) and limits the bytes in transit.
   */
  enableParts(isEncrypted: boolean = false): void {
    this.#parts = isEncrypted ? undefined : 0
    this.#window = new SendWindow()
  }

  /**
   * Queues a frame. Its bytes must not change any more.
   *
   * @returns false if the frame would take the queue over `queueBytesMax`. Then it is not queued.
   */
  push(frame: Uint8Array, lane: Lane): boolean {
    assert(!this.#isStopped, 'a frame must not be queued after stop()')
    const isSplit = this.#window !== undefined
    const parts = isSplit ? splitIntoParts(frame) : [framed(frame)]
    let bytes = 0
    for (const part of parts) bytes += lengthOf(part)
    if (this.queuedBytes + bytes > this.#queueBytesMax) return false
    this.#heldBytes += bytes
    this.#frames += 1
    const held = { number: this.#frames, isSplit, parts, written: 0 }
    this.#hold(isSplit ? lane : 0, held)
    // Write now, not at the end of the event loop's tick. This replica blocks on its own disk next,
    // and the peer can write to its disk meanwhile.
    this.#flush()
    return true
  }

  /** Counts received bytes, and acknowledges them once they add up to `RECEIPT_BYTES_MIN`. */
  report(bytes: number): void {
    this.#unreportedBytes += bytes
    if (this.#unreportedBytes >= RECEIPT_BYTES_MIN) this.#flush()
  }

  /** Sends a keep-alive message before all queued frames. */
  keepAlive(keepAlive: KeepAlive): void {
    if (this.#keepAlive !== 'question') this.#keepAlive = keepAlive
    this.#flush()
  }

  /**
   * The other side has received this many more bytes.
   *
   * @returns false if they were never sent.
   */
  received(bytes: number): boolean {
    assert(this.#window !== undefined, 'a link must have a send window to get acknowledgements')
    const isRight = this.#window.received(this.#clock(), bytes)
    this.#flush()
    this.#window.measure(this.#clock())
    return isRight
  }

  /**
   * Writes the queued data as far as possible, because the last messages often contain the reason
   * why the link closes. Drops the rest and writes nothing more.
   */
  stop(): void {
    if (!this.#socket.destroyed) this.#flush()
    this.#isStopped = true
    this.#heldBytes = 0
    for (const queue of this.#queues) queue.held.clear()
  }

  #hold(lane: Lane, held: Held): void {
    const queue = this.#queues[lane]
    assert(queue !== undefined, 'the lane of a frame must have a send queue')
    if (queue.held.length === 0) queue.servedBytes = Math.max(queue.servedBytes, this.#servedBytes)
    queue.held.push(held)
  }

  #flush(): void {
    if (this.#isStopped) return
    const isDue = this.#unreportedBytes >= RECEIPT_BYTES_MIN || this.#keepAlive !== undefined
    if (this.#heldBytes === 0 && !isDue) return
    // While the kernel takes no more data, frames wait here until `drain` calls this method again.
    // `writableNeedDrain` alone is not enough: it stays true until the next tick even if the kernel
    // has taken everything.
    if (this.#socket.writableNeedDrain && this.#socket.writableLength > 0) return
    // While the socket is corked, it collects all writes for one system call.
    this.#socket.cork()
    if (isDue) this.#writeReceipt()
    const now = this.#clock()
    for (let queue = this.#next(now); queue !== undefined; queue = this.#next(now)) {
      this.#writePart(queue, now)
    }
    this.#socket.uncork()
  }

  /** Returns the lane whose frame is written next. */
  #next(now: number): Queue | undefined {
    if (this.#heldBytes === 0) return undefined
    const urgent = this.#queues[0]
    if (urgent?.held.first !== undefined) return urgent
    if (this.#window?.isOpen(now) === false) return undefined
    let chosen: Queue | undefined
    let oldest = Infinity
    for (const queue of this.#queues) {
      const { first } = queue.held
      // Skip this lane if a lower-numbered lane holds an older frame, which must be sent first.
      if (first === undefined || first.number > oldest) continue
      oldest = first.number
      if (chosen === undefined || queue.servedBytes < chosen.servedBytes) chosen = queue
    }
    return chosen
  }

  #writePart(queue: Queue, now: number): void {
    const { first } = queue.held
    const part = first?.parts[first.written]
    assert(
      first !== undefined && part !== undefined,
      'the queue chosen for sending must have unsent data',
    )
    first.written += 1
    const isWhole = first.written === first.parts.length
    if (isWhole) queue.held.shift()
    const bytes = lengthOf(part)
    queue.servedBytes += bytes
    if (queue.lane > 0) this.#servedBytes = queue.servedBytes
    this.#heldBytes -= bytes
    if (first.isSplit) {
      sealPart(part, queue.lane, !isWhole, this.#nextPart())
      this.#window?.sent(now, bytes)
    }
    this.#write(part)
  }

  #nextPart(): number | undefined {
    return this.#parts === undefined ? undefined : this.#parts++
  }

  #writeReceipt(): void {
    this.#write(receiptOf(this.#unreportedBytes, this.#nextPart(), this.#keepAlive === 'question'))
    this.#unreportedBytes = 0
    this.#keepAlive = undefined
  }

  #write({ header, content, joined }: Part): void {
    if (joined !== undefined) return void this.#socket.write(joined)
    this.#socket.write(header)
    this.#socket.write(content)
  }
}

/** Returns a whole frame as one part, for links that do not use parts. */
function framed(content: Uint8Array): Part {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
  writeFrameHeader(header, 0, content.length)
  return { header, content, joined: undefined }
}

function lengthOf({ header, content }: Part): number {
  return header.length + content.length
}
