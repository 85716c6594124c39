/** The machine's clocks. The replica and the Views get the time from here. */
import { performance } from 'node:perf_hooks'
// The timers are imported, because jsdom replaces the global `setTimeout` with one that returns a number.
import { clearTimeout, setTimeout } from 'node:timers'
import type { Instant } from '../replica/input.js'

/** Reads the monotonic clock, in ms. */
export function mono(): number {
  return performance.now()
}

/** Reads the monotonic clock and the wall clock together. */
export function instant(): Instant {
  return { mono: performance.now(), wall: Date.now() }
}

/**
 * The clock of a View in the application's thread. Its timers do not keep the process running; the replica's thread
 * does.
 */
export const systemClock: {
  mono(): number
  wall(): number
  setTimer(delayMs: number, fire: () => void): NodeJS.Timeout
  clearTimer(timer: unknown): void
} = {
  mono,
  wall: () => Date.now(),
  setTimer: (delayMs, fire) => setTimeout(fire, delayMs).unref(),
  clearTimer: (timer) => {
    if (timer !== undefined) clearTimeout(timer as NodeJS.Timeout)
  },
}
