/**
 * Counts the items that run at the same time. That enforces `concurrency`, and lets an item that
 * may be crashing its process run while no other item does (final-attempt.ts).
 */
import { handledElsewhere } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { Users, perPath } from '../../common/per-path.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import { cede } from './retries.js'
import { Turns } from './turns.js'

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

/**
 * The running items of all `consume` calls of one session and queue. An item can reserve the
 * session to run alone. If the process then crashes, no other item of the queue was the cause.
 */
export class Admission extends RunningItems {
  /** Counts the `consume` calls that share this object. */
  readonly calls: Users
  /** For each of those calls, the function that tells whether it could start another item. */
  readonly capacities: Set<() => boolean> = new Set()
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

type Locking = Promise<readonly QueueItem<Coordinator>[]>

/**
 * The running items of all queues in one thread. With `deaths: 1`, a first attempt can make a dead
 * letter too. It takes no turn, so it counts as alone only while it is the thread's *sole* item.
 */
export class ThreadItems {
  count = 0
  readonly turns: Turns = new Turns()
  /** The request for the lock of the sole item. */
  sole: Locking | undefined
  #ceding: Promise<unknown> | undefined

  static of({ origin, jobs }: Coordinator): ThreadItems {
    const { threads } = origin.context.of(Threads)
    if (!threads.has(jobs.all)) threads.set(jobs.all, new ThreadItems())
    return threads.get(jobs.all)!
  }

  end(count: number): void {
    this.count -= count
    if (this.count === 0) this.sole = undefined
  }

  /** Returns what the items of that request must await, so that no other item counts as sole. */
  admit(locking: Locking): Promise<unknown> | undefined {
    if (this.sole === undefined || this.sole === locking) return this.#ceding
    this.#ceding = this.sole
      .then((items) => Promise.all(items.map(({ place }) => cede(place))), handledElsewhere)
      .finally(() => (this.#ceding = undefined))
    this.sole = undefined
    return this.#ceding
  }
}

class Threads {
  /** By `jobs.all`, because separate clients of the same servers act like separate processes. */
  readonly threads = new WeakMap<object, ThreadItems>()
}
