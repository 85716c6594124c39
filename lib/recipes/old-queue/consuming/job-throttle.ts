/**
 * Applies the option `rate` for one consumer. A job gets its permit from the shared rate limiter
 * after its item is locked, right before it starts, so no permit is wasted on a lost race for an
 * item or used late. A locked item waits only briefly: if the next permit is further away, the item
 * is unlocked and the consumer suspends its locking.
 */
import { joinPath } from '../../../core/protocol/path.js'
import { onAbort } from '../../../app/api/abort.js'
import { SESSION_ENDED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { TimerHandle } from '../../../app/session/lifecycle/port.js'
import { PermitQueue } from '../../limits/permit-queue.js'
import { RATE } from '../znodes/queue-format.js'
import { logQueue } from '../queue-log.js'

/** An item keeps its lock if a permit will be free within this time. */
const WAIT_MS_MAX = 1000
/** The interval at which a waiting item checks whether it should keep waiting. */
const CHECK_MS = 100
/**
 * A suspended consumer tries again after at most this time, because an operator may have reset the
 * limit.
 */
const SUSPEND_MS_MAX = 30_000

/**
 * A rate limit for the jobs of a queue: at most `limit` attempts start within any `interval` ms.
 */
export interface JobRate {
  /**
   * The number of attempts that may start within any interval, in all processes together: a
   * positive integer.
   */
  readonly limit: number
  /** The length of the sliding window in ms. */
  readonly interval: number
}

export class JobThrottle {
  /** The number of items that are being locked, or that wait for their permits. */
  waiting = 0
  readonly #session: Coordinator
  readonly #queue: string
  readonly #permits: PermitQueue
  /** The limit of `waiting`: the number of permits that the rate grants in 200 ms. */
  readonly #waitingMax: number
  readonly #onCapacity: () => void
  #suspendTimer: TimerHandle

  constructor(
    session: Coordinator,
    queue: string,
    { limit, interval }: JobRate,
    onCapacity: () => void,
  ) {
    const path = joinPath(queue, RATE)
    this.#session = session
    this.#queue = queue
    this.#permits = new PermitQueue(session, {
      path,
      limit,
      intervalMs: interval,
      usesReserve: true,
    })
    this.#waitingMax = Math.ceil((200 * limit) / interval)
    this.#onCapacity = onCapacity
  }

  /** The number of further items that the consumer may lock now. */
  get capacity(): number {
    return this.#suspendTimer === undefined ? this.#waitingMax - this.waiting : 0
  }

  /** Waits for a permit. Resolves with false if the item must be unlocked instead. */
  async permit(signal: AbortSignal, isWanted: () => boolean): Promise<boolean> {
    const { clock } = this.#session
    const stopping = new AbortController()
    const stop = onAbort(signal, () => stopping.abort())
    const check = (): void => {
      const restMs = this.#permits.fullUntil - clock.mono()
      if (restMs > WAIT_MS_MAX) this.#suspend(Math.min(restMs - CHECK_MS, SUSPEND_MS_MAX))
      if (restMs > WAIT_MS_MAX || !isWanted() || signal.aborted) stopping.abort()
      else timer = clock.setTimer(CHECK_MS, check)
    }
    let timer = clock.setTimer(CHECK_MS, check)
    this.waiting += 1
    try {
      await this.#permits.acquire(stopping.signal)
      return isWanted() && !signal.aborted
    } catch (error) {
      if (!stopping.signal.aborted) throw error
      ignore(error, 'get a permit for a job', stopping.signal, SESSION_ENDED)
      return false
    } finally {
      stop()
      clock.clearTimer(timer)
      this.waiting -= 1
      this.#onCapacity()
    }
  }

  close(): void {
    if (this.#suspendTimer !== undefined) this.#session.clock.clearTimer(this.#suspendTimer)
  }

  #suspend(ms: number): void {
    if (this.#suspendTimer === undefined)
      logQueue(
        this.#session,
        this.#queue,
        'the rate limit is reached: a consumer takes no job for %d ms',
        Math.ceil(ms),
      )
    this.#suspendTimer ??= this.#session.clock.setTimer(Math.ceil(ms), () => {
      this.#suspendTimer = undefined
      this.#onCapacity()
    })
  }
}
