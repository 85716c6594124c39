/**
 * The events and results that wait until a read has reached its caller (promise P5).
 *
 * They are delivered in steps, in the order of their zxids. Each step runs when the microtasks of
 * the previous one have ended, so none waits for a message or a timer. A client learns of many txns
 * at once, so its stores and its answers can all have steps here at the same time.
 */
import { Heap } from '../../../core/base/heap.js'
import { afterMicrotasks } from '../../api/microtask.js'

type Clock = Parameters<typeof afterMicrotasks>[0]

interface Step {
  readonly zxid: number
  readonly run: () => void
}

export class HeldDeliveries {
  /**
   * Those who hold back events. Meanwhile a View takes no further input, and a client delivers the
   * answers and events of later txns only in steps.
   */
  readonly eventHolders: Set<object> = new Set()
  /** The number of a client's stores that will apply batches in a microtask, and have listeners. */
  refreshingStores = 0
  readonly #steps = new Heap<Step>((left, right) => left.zxid - right.zxid)
  #added = 0
  #isRunning = false

  /** True if events are held back, and a step up to this zxid has not run yet. */
  holdsEventsUpTo(zxid: number): boolean {
    return this.eventHolders.size > 0 && (this.#steps.peek()?.zxid ?? Infinity) <= zxid
  }

  /** Adds a step after those with the same zxid. `run` must not throw. */
  add(clock: Clock, zxid: number, run: () => void): void {
    this.#steps.push({ zxid, run })
    this.#added += 1
    if (!this.#isRunning) void this.#runAll(clock)
  }

  async #runAll(clock: Clock): Promise<void> {
    this.#isRunning = true
    while (this.#steps.size > 0) {
      const added = this.#added
      await new Promise<void>((resolve) => afterMicrotasks(clock, resolve))
      // A new step may come from another callback of this tick, whose microtasks have yet to run.
      if (added === this.#added) this.#steps.pop()!.run()
    }
    this.#isRunning = false
  }
}
