/**
 * The lease of one session: the time during which this thread can be sure that the session exists,
 * by its own clock.
 *
 * A heartbeat confirms the lease when a quorum has answered it. The leader counts the session's
 * timeout from a moment *after* this View sent that heartbeat. So at `send time + timeout` by the
 * clock of this thread, the leader has not expired the session yet. The lease ends earlier than
 * that by a margin.
 *
 * The machine may be suspended, and the monotonic clock may stand still meanwhile. So the lease
 * ends when its time has passed on the monotonic clock or on the wall clock. A step forward of the
 * wall clock thus counts as that much time. The wall clock must never go back (`SteadyWall`).
 */
import { assert } from '../../core/base/assert.js'
import { SESSION_TIMEOUT_MS_LIMIT } from '../../core/base/limits.js'
import { DEFAULT_TIME_BUDGET, leaseMarginMs, timeBudgetOf } from '../../core/base/time-budget.js'
import type { FailoverSettings } from '../../core/base/time-budget.js'
import { warnOnce } from './warning.js'

/**
 * Shortest session timeout; a shorter one is raised to it, as in ZooKeeper. It must be long enough
 * for several pings.
 */
export const SESSION_TIMEOUT_MS_MIN = 500
/** Longest session timeout, one day; a longer one is lowered to it. */
export const SESSION_TIMEOUT_MS_MAX: number = SESSION_TIMEOUT_MS_LIMIT
export const SESSION_TIMEOUT_MS_DEFAULT: number = DEFAULT_TIME_BUDGET.sessionTimeoutMs

/** One moment, as read from the monotonic clock and from the wall clock, in ms. */
export interface Moment {
  readonly mono: number
  readonly wall: number
}

/** Warns if the failure of another machine can take the locks of a session with this timeout. */
export function warnOfShortSession(timeoutMs: number, settings: FailoverSettings): void {
  const { electionTimeoutMs, shortestSessionMs, sessionTimeoutMs } = timeBudgetOf(
    settings.electionTimeoutMs,
  )
  if (!settings.spansMachines || timeoutMs >= shortestSessionMs) return
  warnOnce(
    `a session timeout of ${timeoutMs} ms is too short for a failover, which begins after the electionTimeout of ${electionTimeoutMs} ms. ` +
      `This process can lose its locks when another machine fails. Use at least ${shortestSessionMs} ms, or ${sessionTimeoutMs} between regions`,
  )
}

export class Lease {
  readonly #marginMs: number
  readonly #lengthMs: number
  #untilMono = -Infinity
  #untilWall = -Infinity

  constructor(timeoutMs: number) {
    assert(timeoutMs > 0, 'a session timeout must be positive')
    this.#marginMs = leaseMarginMs(timeoutMs)
    this.#lengthMs = timeoutMs - this.#marginMs
  }

  /**
   * Monotonic time in ms at which the lease ends at the latest, unless it is confirmed again;
   * −Infinity before the first confirmation.
   */
  get until(): number {
    return this.#untilMono
  }

  /**
   * Extends the lease: a quorum has confirmed the heartbeat that was sent at time `sent`.
   * Confirmations of older heartbeats have no effect.
   */
  confirm(sent: Moment): void {
    this.#untilMono = Math.max(this.#untilMono, sent.mono + this.#lengthMs)
    this.#untilWall = Math.max(this.#untilWall, sent.wall + this.#lengthMs)
  }

  alive(mono: number, wall: number): boolean {
    return mono < this.#untilMono && wall < this.#untilWall
  }

  /**
   * True if the lease has ended on the wall clock alone. A gain within the margin does not count,
   * because such a lease was about to end anyway.
   */
  isCutShort(mono: number, wall: number): boolean {
    const gainMs = wall - this.#untilWall - (mono - this.#untilMono)
    return mono < this.#untilMono && wall >= this.#untilWall && gainMs > this.#marginMs
  }

  /** Like `until`, but earlier by what the wall clock has gained up to the given moment. */
  endSeenAt(mono: number, wall: number): number {
    return Math.min(this.#untilMono, mono + (this.#untilWall - wall))
  }
}

/**
 * The times at which heartbeats were sent. A time is kept while the confirmation of its heartbeat
 * could still extend a lease.
 */
export class HeartbeatLog {
  readonly #sent = new Map<number, Moment>()
  #newest = 0

  /** @returns The number of the heartbeat sent now. */
  send(now: Moment, timeoutMsMax: number): number {
    for (const [number, sent] of this.#sent) {
      if (sent.mono + timeoutMsMax > now.mono) break
      this.#sent.delete(number)
    }
    this.#newest += 1
    this.#sent.set(this.#newest, now)
    return this.#newest
  }

  /** @returns `undefined` if the heartbeat is too old to extend any lease. */
  sentAt(heartbeat: number): Moment | undefined {
    return this.#sent.get(heartbeat)
  }
}

/** Limits the session timeout that a program has asked for to what a replica grants. */
export function grantedTimeoutMs(askedMs: number): number {
  return Math.min(Math.max(Math.ceil(askedMs), SESSION_TIMEOUT_MS_MIN), SESSION_TIMEOUT_MS_MAX)
}
