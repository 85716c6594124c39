/**
 * Limits the bytes that are in transit on one connection, from `send` until the other side has
 * acknowledged them.
 *
 * Urgent frames cannot overtake data that is in the kernel's buffer already. That buffer holds
 * about a megabyte, which takes eight seconds to send at 1 Mbit/s. So the sender keeps only as many
 * bytes in transit as the network carries in a short time.
 *
 * The size of this window follows from measurements. Each one times how long the data that is in
 * transit at one moment takes to be acknowledged. If that took hardly longer than the quickest
 * measurement, the window grows to at most twice that data. If it took longer, the bytes were
 * queued on the way, and the window shrinks. Only the extra time counts, so connections with high
 * latency are fully used too.
 */

/**
 * The window size before the first measurement. Most ticks of the event loop send less. Sending
 * this much takes half a second at 1 Mbit/s.
 */
const FIRST_BYTES: number = 64 * 1024
/** The smallest window. No measurement starts while fewer bytes than this are in transit. */
const LEAST_BYTES: number = 16 * 1024
/**
 * A receipt acknowledges at least this many bytes. The number must be less than the smallest
 * window. Otherwise the window could stay closed forever.
 */
export const RECEIPT_BYTES_MIN: number = 8 * 1024
/**
 * The tolerated queueing delay. The window shrinks if a transfer takes this much longer than the
 * quickest one.
 */
const QUEUE_MS = 150
/** After this time without a completed measurement, the window returns to `FIRST_BYTES`. */
const KNOWN_MS = 10_000

interface Measurement {
  readonly bytes: number
  readonly since: number
  /** The bytes that were not acknowledged yet. */
  left: number
}

export class SendWindow {
  #size = FIRST_BYTES
  #inTransitBytes = 0
  #measurement: Measurement | undefined
  #quickestMs = Infinity
  #measuredAt = -Infinity

  /** True if more data may be sent. */
  isOpen(now: number): boolean {
    if (now - this.#measuredAt > KNOWN_MS) this.#forget()
    return this.#inTransitBytes < this.#size
  }

  sent(now: number, bytes: number): void {
    this.#inTransitBytes += bytes
    // The first measurement starts as early as possible. It covers few bytes, and so shows the
    // network's latency.
    if (this.#quickestMs === Infinity) this.measure(now)
  }

  /**
   * Starts to time the bytes now in transit, unless a measurement is running. Call it after sending
   * all that the window allows.
   */
  measure(now: number): void {
    const bytes = this.#inTransitBytes
    if (this.#measurement !== undefined || bytes < LEAST_BYTES) return
    // The peer may not acknowledge the last `RECEIPT_BYTES_MIN` bytes until more data follows. So
    // the measurement does not wait for them.
    this.#measurement = { bytes, since: now, left: bytes - RECEIPT_BYTES_MIN }
  }

  /**
   * The other side has received this many more bytes.
   *
   * @returns false if they were never sent.
   */
  received(now: number, bytes: number): boolean {
    if (bytes > this.#inTransitBytes) return false
    this.#inTransitBytes -= bytes
    const measurement = this.#measurement
    if (measurement === undefined) return true
    measurement.left -= bytes
    if (measurement.left > 0) return true
    this.#finishMeasurement(now, measurement.bytes, now - measurement.since)
    return true
  }

  #forget(): void {
    this.#size = FIRST_BYTES
    this.#quickestMs = Infinity
  }

  #finishMeasurement(now: number, bytes: number, tookMs: number): void {
    this.#measurement = undefined
    this.#measuredAt = now
    // The smallest window causes hardly any queueing. If a transfer is still slow, the latency has
    // grown or the receiver is busy. So its duration becomes the new baseline.
    const isLeast = this.#size === LEAST_BYTES
    this.#quickestMs = isLeast ? tookMs : Math.min(this.#quickestMs, tookMs)
    const waitedMs = tookMs - this.#quickestMs
    if (waitedMs <= QUEUE_MS) {
      this.#size = Math.max(this.#size, bytes * Math.min(2, QUEUE_MS / waitedMs))
    } else {
      const carried = (this.#quickestMs + QUEUE_MS) / tookMs
      this.#size = Math.max(LEAST_BYTES, Math.min(this.#size, bytes) * carried)
    }
  }
}
