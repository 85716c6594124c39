/**
 * One direction of a simulated connection. Bytes arrive in order, after a delay, and in chunks of
 * any size.
 */
import type { Random } from '../../../lib/core/base/random.js'
import type { Scheduler } from '../../../lib/testing/scheduler.js'

export interface PipeOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  /** The time that a chunk needs if it is sent now. */
  readonly delayMs: () => number
  /** Gets each chunk, and then `undefined` for the end. */
  readonly receive: (chunk: Uint8Array | undefined) => void
}

export class Pipe {
  readonly #options: PipeOptions
  #onTheWay: (Uint8Array | undefined)[] = []
  #lastAt = 0
  #isEnded = false
  #isDeaf = false

  constructor(options: PipeOptions) {
    this.#options = options
  }

  write(bytes: Uint8Array): void {
    if (this.#isEnded || this.#isDeaf) return
    const { random } = this.#options
    const split = random.chance(0.1) ? random.integer(bytes.length) : 0
    if (split > 0) this.#send(Buffer.from(bytes.subarray(0, split)))
    this.#send(Buffer.from(bytes.subarray(split)))
  }

  end(): void {
    if (!this.#isEnded && !this.#isDeaf) this.#send(undefined)
    this.#isEnded = true
  }

  /**
   * Loses a random suffix of the bytes that are in flight, and all later ones. The receiver is not
   * told.
   */
  lose(): void {
    if (this.#isDeaf) return
    const total = this.#onTheWay.reduce((sum, chunk) => sum + (chunk?.length ?? 0), 0)
    const { random } = this.#options
    let kept = random.pick([0, total, random.integer(total + 1)])
    this.#onTheWay = this.#onTheWay.map((chunk) => {
      const part = chunk?.subarray(0, kept) ?? new Uint8Array(0)
      kept -= part.length
      return part
    })
    this.#isDeaf = true
  }

  /** Like `lose`, but the receiver then gets the end. */
  cut(): void {
    this.lose()
    this.#send(undefined)
  }

  #send(chunk: Uint8Array | undefined): void {
    const { scheduler, delayMs, receive } = this.#options
    this.#onTheWay.push(chunk)
    this.#lastAt = Math.max(this.#lastAt, scheduler.now + delayMs())
    scheduler.at(this.#lastAt, () => {
      const next = this.#onTheWay.shift()
      if (next?.length !== 0) receive(next)
    })
  }
}
