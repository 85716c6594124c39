/**
 * Virtual time. It passes as fast as the machine allows while some code waits, and for some time
 * after that, so that the effects of a fault become visible. Then it stops until `wake`.
 *
 * Simulated events run in batches, during which Node runs only microtasks and `nextTick` callbacks,
 * no real timers or I/O. So code that awaits only the simulation sees the same order of events in
 * each run.
 */
import { setImmediate } from '../shell/time/real-time.js'
import { EVENTS_PER_TICK, Waits } from './flow.js'
import type { Flow, FlowOptions } from './flow.js'

export class VirtualFlow implements Flow {
  readonly #options: FlowOptions
  readonly #waits: Waits
  /** Until this time, virtual time passes even if no code waits. */
  #idleUntil = 0
  #isRunning = false
  #isStopped = false

  constructor(options: FlowOptions) {
    this.#options = options
    this.#waits = new Waits(options.scheduler)
  }

  wake(): void {
    this.#idleUntil = this.#options.scheduler.now + this.#options.idleMs()
    this.#start()
  }

  pass(ms: number): Promise<void> {
    const passed = this.#waits.add(ms)
    this.#start()
    return passed
  }

  until(condition: () => boolean, ms: number, late: () => Error): Promise<void> {
    const met = this.#waits.add(ms, condition, late)
    this.#start()
    return met
  }

  stop(error: Error): void {
    this.#isStopped = true
    this.#waits.stop(error)
  }

  get #isWaitedFor(): boolean {
    return this.#waits.size > 0 || this.#options.pending() > 0
  }

  #start(): void {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    void this.#run()
  }

  async #run(): Promise<void> {
    const { scheduler, onFailure } = this.#options
    try {
      await nextTick()
      for (let events = 1; await this.#mustStep(); events += 1) {
        if (!scheduler.isTouched) this.#step()
        if (scheduler.isTouched) await scheduler.drain()
        if (events % EVENTS_PER_TICK === 0 && this.#isWaitedFor) await nextTick()
      }
    } catch (error) {
      this.#isRunning = false
      onFailure(error)
    }
  }

  /**
   * True if another event must run now. Checks the conditions of `until` first, so that a caller
   * continues at the exact virtual time at which its condition becomes true.
   */
  async #mustStep(): Promise<boolean> {
    const { scheduler, idleMs } = this.#options
    this.#waits.checkConditions()
    if (scheduler.isTouched) await scheduler.drain()
    const nextAt = Math.min(scheduler.nextAt, this.#waits.nextAt)
    if (this.#isStopped || nextAt === Infinity) return this.#rest()
    if (nextAt <= this.#idleUntil) return true
    if (!this.#isWaitedFor) {
      scheduler.passUntil(this.#idleUntil)
      return this.#rest()
    }
    if (this.#options.pending() > 0) this.#idleUntil = scheduler.now + idleMs()
    return true
  }

  /**
   * Stops time. `#isRunning` is cleared synchronously, so that a later `wake` starts time again.
   */
  #rest(): false {
    this.#isRunning = false
    return false
  }

  /**
   * Runs the next event, or settles the `pass` and `until` calls with the next deadline if that
   * comes earlier.
   */
  #step(): void {
    const { scheduler } = this.#options
    const { nextAt } = this.#waits
    if (scheduler.nextAt <= nextAt) return scheduler.runNext()
    scheduler.passUntil(nextAt)
    this.#waits.endDue()
  }
}

/** Resolves in the next tick of the event loop. */
function nextTick(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
