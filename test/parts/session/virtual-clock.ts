/**
 * A clock whose time passes only when a test says so. Timers fire in the order of their times, and
 * for equal times in the order of their creation.
 */
import type { Clock, TimerHandle } from '../../../lib/app/session/lifecycle/port.js'

interface Timer {
  readonly at: number
  readonly fire: () => void
}

export class VirtualClock implements Clock {
  #mono = 1000
  /** Wall clock minus monotonic clock, ms. */
  offset = 1_700_000_000_000
  readonly #timers = new Map<number, Timer>()
  #newest = 0

  /** The number of timers that are set. */
  get timers(): number {
    return this.#timers.size
  }

  mono(): number {
    return this.#mono
  }

  wall(): number {
    return this.#mono + this.offset
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    this.#newest += 1
    this.#timers.set(this.#newest, { at: this.#mono + delayMs, fire })
    return this.#newest
  }

  afterTurn(run: () => void): void {
    this.setTimer(0, run)
  }

  clearTimer(timer: TimerHandle): void {
    this.#timers.delete(timer as number)
  }

  /** Lets time pass. Each timer fires at its time. */
  advance(ms: number): void {
    const end = this.#mono + ms
    for (;;) {
      const next = this.#earliest(end)
      if (next === undefined) break
      const [number, timer] = next
      this.#timers.delete(number)
      this.#mono = Math.max(this.#mono, timer.at)
      timer.fire()
    }
    this.#mono = end
  }

  /** Lets time pass without firing timers, as when the thread is blocked. */
  block(ms: number): void {
    this.#mono += ms
  }

  #earliest(end: number): [number, Timer] | undefined {
    let earliest: [number, Timer] | undefined
    for (const entry of this.#timers) {
      if (entry[1].at > end) continue
      if (earliest === undefined || entry[1].at < earliest[1].at) earliest = entry
    }
    return earliest
  }
}
