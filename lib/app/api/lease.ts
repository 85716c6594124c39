/**
 * The lease of one session: the time during which this thread can be sure that the session exists,
 * by its own clock.
 *
 * A heartbeat confirms the lease when a quorum has answered it. The leader counts the session's
 * timeout from a moment *after* this View sent that heartbeat. So at `send time + timeout` by the
 * clock of this thread, the leader has not expired the session yet. The lease ends earlier than
 * that by a margin.
 *
 * The machine may be suspended, and the monotonic clock may stand still meanwhile. The lease
 * detects a suspension when the wall clock has advanced further than the monotonic clock, by more
 * than the margin. The lease is then void until the next confirmation.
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
  readonly #timeoutMs: number
  readonly #marginMs: number
  #untilMono = -Infinity
  /** Wall clock minus monotonic clock when the latest confirmed heartbeat was sent. */
  #offset = 0

  constructor(timeoutMs: number) {
    assert(timeoutMs > 0, 'a session timeout must be positive')
    this.#timeoutMs = timeoutMs
    this.#marginMs = leaseMarginMs(timeoutMs)
  }

  /**
   * Monotonic time in ms at which the lease ends unless it is confirmed again; −Infinity before the
   * first confirmation.
   */
  get until(): number {
    return this.#untilMono
  }

  /**
   * Extends the lease: a quorum has confirmed the heartbeat that was sent at time `sent`.
   * Confirmations of older heartbeats have no effect.
   */
  confirm(sent: Moment): void {
    const until = sent.mono + this.#timeoutMs - this.#marginMs
    if (until <= this.#untilMono) return
    this.#untilMono = until
    this.#offset = sent.wall - sent.mono
  }

  alive(mono: number, wall: number): boolean {
    return mono < this.#untilMono && wall - mono - this.#offset <= this.#marginMs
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
