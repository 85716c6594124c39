/**
 * Timers for the timeouts of calls. Nearly all of them are cancelled within milliseconds, and a
 * timer of Node.js is a large part of the cost of a read. So a call's timer is at first only an
 * entry in a list. One shared timer later starts the entries that are left, for their remaining
 * time.
 */
import { withoutContext } from '../../app/api/caller-context.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import { ListNode } from './list-node.js'

/** The longest time that a timer spends in the list. */
const START_AFTER_MS = 250

/**
 * Calls `fire` after `delayMs`. It may run outside the caller's async context, so it must not call
 * a function of the program.
 */
export function setCallTimer(
  { clock, context }: Pick<Coordinator, 'clock' | 'context'>,
  delayMs: number,
  fire: () => void,
): CallTimer {
  const timer = new CallTimer(clock, clock.mono() + delayMs, fire)
  if (clock.setWeakTimer === undefined || delayMs <= START_AFTER_MS) timer.start(delayMs)
  else context.of(UnstartedTimers, clock).add(timer)
  return timer
}

export class CallTimer extends ListNode {
  /** By the monotonic clock. */
  readonly dueAt: number
  readonly #clock: Clock
  readonly #fire: () => void
  #handle: TimerHandle

  constructor(clock: Clock, dueAt: number, fire: () => void) {
    super()
    this.dueAt = dueAt
    this.#clock = clock
    this.#fire = fire
  }

  start(delayMs: number): void {
    this.unlink()
    this.#handle = this.#clock.setTimer(delayMs, this.#fire)
  }

  /** Does nothing if the timer has fired or was cancelled. */
  cancel(): void {
    this.unlink()
    if (this.#handle !== undefined) this.#clock.clearTimer(this.#handle)
  }
}

class UnstartedTimers {
  readonly #clock: Clock
  readonly #head = new ListNode()
  #isScheduled = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(timer: CallTimer): void {
    timer.insertBefore(this.#head)
    if (this.#isScheduled) return
    this.#isScheduled = true
    withoutContext(() => this.#clock.setWeakTimer!(START_AFTER_MS, () => this.#startAll()))
  }

  #startAll(): void {
    this.#isScheduled = false
    const now = this.#clock.mono()
    for (let timer = this.#head.next; timer instanceof CallTimer; timer = this.#head.next)
      timer.start(Math.max(Math.ceil(timer.dueAt - now), 0))
  }
}
