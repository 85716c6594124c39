/**
 * Slows the bulk writes of this process while another process of its directory starts.
 *
 * A starting process must load the whole state and then apply every txn that was written meanwhile. On a machine with
 * few cores, writers at full speed take most of the processor from it and also add to its work. It then needs several
 * times as long, and the ensemble has one voter less for all that time.
 *
 * A process that writes less than its share never waits. In a process that writes more, all requests wait, and they keep
 * their order. To the replica that looks like a slower application, so it affects no guarantee.
 * starting-lock.ts tells whether a process starts.
 */
import type { Request } from '../protocol/request.js'

/** The operations that one process may send in a second while another one starts. */
export const OPERATIONS_PER_SECOND = 2000
/** A process that has written less than its share may send this many operations at once. */
export const BURST_OPERATIONS = 200
/** No request waits longer. So a process with very many outstanding requests exceeds its share. */
export const DELAY_MS_MAX = 500
/**
 * One start slows the writers for at most this time, because the starting process may be stopped. Two starts count as one
 * if this process writes too little in between to look at the lock.
 */
export const START_MS_MAX = 15_000
/** The interval at which a busy process looks for a starting one. */
const LOOK_MS = 50

const OPERATIONS_PER_MS = OPERATIONS_PER_SECOND / 1000

export class Throttle {
  readonly #isAnotherStarting: () => boolean
  /** The time at which the requests sent so far would have been sent at the allowed rate. */
  #paidAt = -Infinity
  #lookedAt = -Infinity
  /** When the present start was first seen; `undefined` if no process was starting at the last look. */
  #startSeenAt: number | undefined

  constructor(isAnotherStarting: () => boolean) {
    this.#isAnotherStarting = isAnotherStarting
  }

  /** True if requests must wait. A process that writes less than its share never looks for a starting one. */
  isClosed(now: number): boolean {
    if (this.#paidAt <= now) return false
    if (now - this.#lookedAt >= LOOK_MS) this.#look(now)
    return this.#startSeenAt !== undefined && now - this.#startSeenAt < START_MS_MAX
  }

  /** The time to wait before `isClosed` is asked again. */
  pauseMs(now: number): number {
    return Math.min(this.#paidAt - now, LOOK_MS)
  }

  /** Must be called with all requests that are sent. */
  sent(now: number, requests: readonly Request[]): void {
    let operations = 0
    for (const request of requests) {
      const isMulti = request.kind === 'request' && request.body.kind === 'multi'
      operations += isMulti ? request.body.operations.length : 1
    }
    const from = Math.max(this.#paidAt, now - BURST_OPERATIONS / OPERATIONS_PER_MS)
    this.#paidAt = Math.min(from + operations / OPERATIONS_PER_MS, now + DELAY_MS_MAX)
  }

  #look(now: number): void {
    this.#lookedAt = now
    this.#startSeenAt = this.#isAnotherStarting() ? (this.#startSeenAt ?? now) : undefined
  }
}
