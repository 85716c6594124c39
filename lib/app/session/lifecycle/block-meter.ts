/**
 * Detects that the event loop was blocked or the process was paused, so that a warning can name the
 * cause of a session's expiry. It wraps a clock and measures how late that clock's timers fire, so
 * it needs no timer of its own. A *block* is such a period.
 *
 * Leases are measured by this clock, so its wall clock never goes back.
 */
import { warn } from '../../api/warning.js'
import { Log } from '../../api/log.js'
import type { Clock, TimerHandle } from './port.js'
import { SteadyWall } from './steady-wall.js'

const log = new Log('session')

/** No session expires because of a shorter block. */
const BLOCK_MS_MIN = 50

interface Timer {
  readonly dueMono: number
  handle?: TimerHandle
}

interface Block {
  /** The block was at least `lateMs` long, and at most `longestMs`. */
  readonly lateMs: number
  readonly longestMs: number
  readonly endMono: number
}

export class BlockMeter implements Clock {
  readonly #clock: Clock
  readonly #wall: SteadyWall
  readonly #timers = new Set<Timer>()
  /** When the thread was last known to run. */
  #runMono: number
  /** The latest long block. */
  #block: Block | undefined
  /** The block that the last warning was about. */
  #reported: Block | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#wall = new SteadyWall(clock)
    this.#runMono = clock.mono()
  }

  mono(): number {
    return this.#clock.mono()
  }

  wall(): number {
    return this.#wall.now()
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    this.#measure()
    const timer: Timer = { dueMono: this.#runMono + delayMs }
    this.#timers.add(timer)
    timer.handle = this.#clock.setTimer(delayMs, () => {
      this.#measure()
      this.#timers.delete(timer)
      fire()
    })
    return timer
  }

  afterTurn(run: () => void): void {
    this.#clock.afterTurn(run)
  }

  clearTimer(timer: TimerHandle): void {
    this.#measure()
    if (this.#timers.delete(timer as Timer)) this.#clock.clearTimer((timer as Timer).handle)
  }

  /** True if the lease of a session has ended during a long block. */
  hasEndedLease(timeoutMs: number, leaseUntil: number): boolean {
    return this.#explains(timeoutMs, leaseUntil) && this.#block!.endMono >= leaseUntil
  }

  /** True if a long block has ended after the lease of a session, or shortly before it. */
  #explains(timeoutMs: number, leaseUntil: number): boolean {
    this.#measure()
    const block = this.#block
    if (block === undefined || block.lateMs < timeoutMs / 2) return false
    return block.endMono >= leaseUntil - timeoutMs / 2
  }

  /**
   * Warns if a block has caused the expiry of a session. Sessions that expire together share the
   * warning.
   */
  onExpiry(timeoutMs: number, leaseUntil: number): void {
    const block = this.#explains(timeoutMs, leaseUntil) ? this.#block : undefined
    if (block === undefined || block === this.#reported) return
    this.#reported = block
    const seconds = (ms: number): string => (ms / 1000).toFixed(1)
    warn(
      `a session has expired, because this thread was blocked or its process was paused for up to ${seconds(block.longestMs)} s. ` +
        `The option 'sessionTimeout' is ${timeoutMs} ms. Raise it, or move long computations to a worker thread`,
    )
  }

  #measure(): void {
    const now = this.#clock.mono()
    const longestMs = now - this.#runMono
    this.#runMono = now
    if (longestMs < BLOCK_MS_MIN) return
    let lateMs = 0
    for (const { dueMono } of this.#timers) lateMs = Math.max(lateMs, now - dueMono)
    lateMs = Math.min(lateMs, longestMs)
    // A short block must not hide the long block before it, because the expiry that the long block
    // causes may be reported later.
    const last = this.#block
    const isOver = last === undefined || now - last.endMono > last.longestMs
    if (lateMs >= BLOCK_MS_MIN && (isOver || lateMs > last.lateMs)) {
      this.#block = { lateMs, longestMs, endMono: now }
      log.debug('this thread was blocked or paused for at least %d ms', Math.floor(lateMs))
    }
  }
}
