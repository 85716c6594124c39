/** Runs the simulated events in real time, with Node's timers, until the ensemble is closed. */
import { clearTimeout, setTimeout } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'
import { EVENTS_PER_TICK, Waits } from './flow.js'
import type { Flow, FlowOptions } from './flow.js'

/** The longest delay of a timer in Node.js. */
const TIMER_MS_MAX = 2 ** 31 - 1

export class RealFlow implements Flow {
  readonly #options: FlowOptions
  readonly #waits: Waits
  #timer: Timer | undefined
  /** Until this time, the timer keeps Node alive even if no code is known to wait. */
  #idleUntil = 0
  #isRunning = false
  #isStopped = false

  constructor(options: FlowOptions) {
    this.#options = options
    this.#waits = new Waits(options.scheduler)
  }

  wake(): void {
    this.#idleUntil = this.#options.scheduler.now + this.#options.idleMs()
    if (this.#isRunning || this.#isStopped) return
    this.#arm()
  }

  pass(ms: number): Promise<void> {
    const passed = this.#waits.add(ms)
    this.wake()
    return passed
  }

  until(condition: () => boolean, ms: number, late: () => Error): Promise<void> {
    const met = this.#waits.add(ms, condition, late)
    this.wake()
    return met
  }

  stop(error: Error): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
    this.#waits.stop(error)
  }

  /**
   * Sets a timer for the next event. The timer keeps Node alive while a request, `pass` or `until`
   * is pending, and for some time after `wake`: a test may await a lock or a job's retry, for which
   * no request is pending.
   */
  #arm(): void {
    const { scheduler, pending } = this.#options
    clearTimeout(this.#timer)
    const isIdle = scheduler.now >= this.#idleUntil
    const nextAt = Math.min(
      scheduler.nextAt,
      this.#waits.nextAt,
      isIdle ? Infinity : this.#idleUntil,
    )
    const delayMs = Math.min(Math.max(0, Math.ceil(nextAt - scheduler.now)), TIMER_MS_MAX)
    this.#timer = setTimeout(() => void this.#run(), delayMs)
    if (isIdle && this.#waits.size === 0 && pending() === 0) this.#timer.unref()
  }

  /** Runs the events that are due, at most `EVENTS_PER_TICK`. Then sets the timer again. */
  async #run(): Promise<void> {
    const { scheduler, onFailure } = this.#options
    this.#isRunning = true
    try {
      for (let events = 0; !this.#isStopped && events < EVENTS_PER_TICK; events += 1) {
        this.#waits.checkConditions()
        if (scheduler.isTouched) await scheduler.drain()
        if (this.#isStopped || !this.#step()) break
        if (scheduler.isTouched) await scheduler.drain()
      }
    } catch (error) {
      onFailure(error)
    }
    this.#isRunning = false
    if (!this.#isStopped) this.#arm()
  }

  #step(): boolean {
    const { scheduler } = this.#options
    const { nextAt } = this.#waits
    if (Math.min(scheduler.nextAt, nextAt) > scheduler.now) return false
    if (scheduler.nextAt <= nextAt) scheduler.runNext()
    else this.#waits.endDue()
    return true
  }
}
