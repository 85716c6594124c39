/**
 * A Flow drives time in a test ensemble. It tracks the calls that wait for a time or a condition,
 * and decides when the next simulated event runs. virtual-flow.ts and real-flow.ts implement the
 * two kinds of time.
 */
import type { Scheduler } from './scheduler.js'

/**
 * After this many events the event loop gets a tick, so that the timeouts of a test runner work.
 */
export const EVENTS_PER_TICK = 1000

export interface Flow {
  /**
   * Keeps time running for `idleMs`, even if no caller waits. Must be called after each request of
   * a session.
   */
  wake(): void
  /**
   * Resolves after exactly `ms`: when all events due by then have run, and before any later event.
   */
  pass(ms: number): Promise<void>
  /**
   * Resolves as soon as the condition holds. It is checked after each event.
   *
   * @param late  Makes the error for a condition that does not hold after `ms`.
   */
  until(condition: () => boolean, ms: number, late: () => Error): Promise<void>
  /** Stops time, and rejects all waits with the error. Idempotent. */
  stop(error: Error): void
}

export interface FlowOptions {
  readonly scheduler: Scheduler
  /** The number of pending requests of sessions. */
  readonly pending: () => number
  /**
   * How long virtual time keeps running, or real time keeps Node alive, after a `wake` call or a
   * session's request, even if no caller waits, ms.
   */
  readonly idleMs: () => number
  /** Called if an event throws, which shows a defect. */
  readonly onFailure: (error: unknown) => void
}

/** A pending call of `Flow.pass` or `Flow.until`. */
interface Wait {
  readonly at: number
  readonly condition: (() => boolean) | undefined
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
  readonly late: (() => Error) | undefined
}

export class Waits {
  readonly #scheduler: Scheduler
  readonly #waits = new Set<Wait>()
  #error: Error | undefined

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  get size(): number {
    return this.#waits.size
  }

  /**
   * The earliest deadline of the pending `pass` and `until` calls; Infinity if no call is pending.
   */
  get nextAt(): number {
    let next = Infinity
    for (const { at } of this.#waits) next = Math.min(next, at)
    return next
  }

  add(ms: number, condition?: () => boolean, late?: () => Error): Promise<void> {
    const promise = new Promise<void>((resolve, reject) => {
      if (this.#error !== undefined) return reject(this.#error)
      const at = this.#scheduler.now + ms
      this.#waits.add({ at, condition, resolve, reject, late })
    })
    // Marks the promise as handled, so that closing the ensemble never causes an unhandled
    // rejection.
    promise.catch(() => undefined)
    return promise
  }

  /** Resolves each pending `until` call whose condition is now true. */
  checkConditions(): void {
    for (const wait of this.#waits) {
      if (wait.condition === undefined) continue
      try {
        if (wait.condition()) this.#end(wait, wait.resolve)
      } catch (error) {
        this.#end(wait, () => wait.reject(error))
      }
    }
  }

  /**
   * Settles the calls whose deadline has come: a `pass` call resolves, and an `until` call rejects
   * as timed out.
   */
  endDue(): void {
    const { now } = this.#scheduler
    for (const wait of this.#waits) {
      if (wait.at > now) continue
      const { late } = wait
      this.#end(wait, late === undefined ? wait.resolve : () => wait.reject(late()))
    }
  }

  stop(error: Error): void {
    this.#error ??= error
    for (const wait of this.#waits) this.#end(wait, () => wait.reject(error))
  }

  #end(wait: Wait, settle: () => void): void {
    this.#waits.delete(wait)
    this.#scheduler.isTouched = true
    settle()
  }
}
