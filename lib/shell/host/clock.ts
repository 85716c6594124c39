/** The machine's clocks. The replica and the Views get the time from here. */
import type { Instant } from '../../core/replica/input.js'
import { clearTimeout, performance, setTimeout, wallMs } from '../time/real-time.js'
import type { Timer } from '../time/real-time.js'

/** Reads the monotonic clock, in ms. */
export function mono(): number {
  return performance.now()
}

/** Reads the monotonic clock and the wall clock together. */
export function instant(): Instant {
  return { mono: performance.now(), wall: wallMs() }
}

/**
 * The clock of a View in the application's thread. Its timers do not keep the process running; the replica's thread
 * does.
 */
export const systemClock: {
  mono(): number
  wall(): number
  setTimer(delayMs: number, fire: () => void): Timer
  clearTimer(timer: unknown): void
} = {
  mono,
  wall: wallMs,
  setTimer: (delayMs, fire) => setTimeout(fire, delayMs).unref(),
  clearTimer: (timer) => clearTimeout(timer as Timer | undefined),
}
