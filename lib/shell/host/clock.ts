/** The machine's clocks. The replica gets the time from here. */
import type { Instant } from '../../core/replica/input.js'
import { performance, wallMs } from '../time/real-time.js'

/** Reads the monotonic clock, in ms. */
export function mono(): number {
  return performance.now()
}

/** Reads the monotonic clock and the wall clock together. */
export function instant(): Instant {
  return { mono: performance.now(), wall: wallMs() }
}
