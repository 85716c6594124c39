/**
 * Runs events one at a time, in the order of their times. Also provides the current time, which is
 * virtual or comes from a given clock. The caller decides when to run the next event.
 */
import { afterMicrotasksRuns } from '../app/api/microtask.js'
import { assert } from '../core/base/assert.js'
import { Heap } from '../core/base/heap.js'

/** Copied when this module is loaded, so that fake timers of a test do not replace it. */
const nextTick: (callback: () => void) => void = process.nextTick.bind(process)

export interface Due {
  readonly at: number
  readonly run: () => void
  isCancelled: boolean
}

export class Scheduler {
  events = 0
  /**
   * True if promises may have been settled since the last `drain`. The code that awaits them must
   * run before the next event.
   */
  isTouched = false
  readonly #heap = new Heap<Due>((left, right) => left.at - right.at)
  readonly #clock: (() => number) | undefined
  #now = 0

  /**
   * @param clock  Returns monotonic ms. Without it, time is virtual and jumps from event to event.
   */
  constructor(clock?: () => number) {
    this.#clock = clock
  }

  /** The simulation's true time in ms, without the drift or offset of any machine's clock. */
  get now(): number {
    return this.#clock === undefined ? this.#now : this.#clock()
  }

  /** The time at which the next event is due; Infinity if there is none. */
  get nextAt(): number {
    for (;;) {
      const next = this.#heap.peek()
      if (next === undefined) return Infinity
      if (!next.isCancelled) return next.at
      this.#heap.pop()
    }
  }

  at(time: number, run: () => void): Due {
    const due = { at: Math.max(time, this.now), run, isCancelled: false }
    this.#heap.push(due)
    return due
  }

  after(ms: number, run: () => void): Due {
    return this.at(this.now + ms, run)
  }

  /** Runs the next event at the time at which it is due. */
  runNext(): void {
    if (this.nextAt === Infinity) return
    const next = this.#heap.pop()
    if (next === undefined) return
    this.#now = next.at
    this.events += 1
    next.run()
  }

  /** Advances virtual time without running an event. */
  passUntil(time: number): void {
    assert(time <= this.nextAt, 'time must not advance past the next scheduled event')
    this.#now = Math.max(this.#now, time)
  }

  /**
   * Runs the events that are due until `end`. Stops earlier if `isDone`, which is called before
   * each event, returns true. Returns the last result of `isDone`.
   */
  async runUntil(end: number, isDone: () => boolean = () => false): Promise<boolean> {
    for (;;) {
      if (isDone()) return true
      if (this.nextAt > end) break
      this.runNext()
      if (this.isTouched) await this.drain()
    }
    this.passUntil(end)
    return isDone()
  }

  /**
   * Resolves when all code that awaits settled promises has run. `nextTick` runs its callback only
   * after all microtasks, including those that they add.
   */
  async drain(): Promise<void> {
    this.isTouched = false
    let runs: number
    do {
      runs = afterMicrotasksRuns.count
      await new Promise<void>((resolve) => {
        nextTick(resolve)
      })
    } while (runs !== afterMicrotasksRuns.count)
  }
}
