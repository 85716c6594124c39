/**
 * Counts the items that run at the same time. That enforces `concurrency`, and lets an item that
 * may be crashing its process run while no other item does (final-attempt.ts).
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { Users, perPath } from '../../common/per-path.js'
import type { LockedItem } from '../dequeuing/locked-item.js'

/** A counter of running work, whose decrease can be awaited. */
export class RunningItems {
  count = 0
  /** Called after each `end`. */
  readonly listeners: Set<() => void> = new Set()

  end(count: number): void {
    this.count -= count
    for (const listener of this.listeners) listener()
  }

  /** Resolves when the count is 0. */
  none(): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (this.count > 0) return
        this.listeners.delete(check)
        resolve()
      }
      this.listeners.add(check)
      check()
    })
  }
}

/** The run of a locked item. */
export interface Run {
  readonly place: LockedItem
  /** Its count is 1 until the result is stored. */
  readonly work: RunningItems
  /** True if it has lost its lock, but its success would still count (late-results.ts). */
  readonly maySucceedLate: () => boolean
}

/**
 * The running items of all `consume` calls of one session and queue. An item can reserve the
 * session to run alone. If the process then crashes, no other item of the queue was the cause.
 */
export class Admission extends RunningItems {
  /** Counts the `consume` calls that share this object. */
  readonly calls: Users
  /** For each of those calls, the function that tells whether it could start another item. */
  readonly capacities: Set<() => boolean> = new Set()
  /** The number of final attempts that wait or run. */
  finalAttempts = 0
  readonly #reservations = new Set<object>()

  private constructor(session: Coordinator, forget: () => void) {
    super()
    this.calls = new Users(session, forget)
  }

  static of(session: Coordinator, queue: string): Admission {
    return perPath(session, Admission).ensure(queue, (forget) => new Admission(session, forget))
  }

  /** True while an item runs alone or is about to. No other item may start then. */
  get isReserved(): boolean {
    return this.#reservations.size > 0
  }

  get hasCapacity(): boolean {
    return [...this.capacities].some((hasCapacity) => hasCapacity())
  }

  /** Makes or ends the reservation of that owner. Idempotent. */
  reserve(owner: object, isReserved: boolean): void {
    if (isReserved) this.#reservations.add(owner)
    else if (this.#reservations.delete(owner)) this.end(0)
  }
}
