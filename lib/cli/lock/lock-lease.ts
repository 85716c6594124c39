/**
 * Computes the lease of `vivarium lock`: the time until which its session, and so its lock, is
 * certain not to expire.
 *
 * A reply to a ping proves nothing, because a single server sends it, even one that is cut off from
 * the leader. So a heartbeat is a write, which a quorum must commit. That is still not enough: a
 * server tells the leader which sessions are alive separately from their writes, at least four
 * times per session timeout. So a heartbeat extends the lease only once three later heartbeats, a
 * twelfth of the timeout apart, have been committed.
 */
import { leaseMarginMs } from '../../core/base/time-budget.js'
import type { Moment } from '../../app/api/lease.js'

const HEARTBEATS_PER_TIMEOUT = 12
const LATER_HEARTBEATS = 3
/** The fraction of the session timeout that a command gets between SIGTERM and SIGKILL. */
const GRACE = 0.15

/** Reads the wall clock, and a monotonic clock that all processes of this machine share. */
export function now(): Moment {
  return { mono: Number(process.hrtime.bigint() / 1000n) / 1000, wall: Date.now() }
}

/**
 * Returns the ms until `end`, by whichever clock is closer to it. The monotonic clock alone stands
 * still while a machine is suspended.
 */
export function msUntil(end: Moment, at: Moment = now()): number {
  return Math.min(end.mono - at.mono, end.wall - at.wall)
}

export function later({ mono, wall }: Moment, ms: number): Moment {
  return { mono: mono + ms, wall: wall + ms }
}

export class LockLease {
  readonly intervalMs: number
  readonly graceMs: number
  readonly #lengthMs: number
  /**
   * The start of the lease: the send time of the newest heartbeat that enough later ones have
   * followed.
   */
  #leaseStart: Moment
  /** The send times of the committed heartbeats after `#leaseStart`. */
  readonly #later: Moment[] = []

  /** @param requestedAt A moment before the session was requested. */
  constructor(timeoutMs: number, requestedAt: Moment) {
    this.intervalMs = timeoutMs / HEARTBEATS_PER_TIMEOUT
    this.graceMs = timeoutMs * GRACE
    this.#lengthMs = timeoutMs - leaseMarginMs(timeoutMs)
    this.#leaseStart = requestedAt
  }

  /** The ensemble does not expire the session before this moment. */
  get end(): Moment {
    return later(this.#leaseStart, this.#lengthMs)
  }

  /** When the next heartbeat is due, by the monotonic clock. */
  get dueMono(): number {
    return (this.#later.at(-1) ?? this.#leaseStart).mono + this.intervalMs
  }

  /**
   * Records that the heartbeat sent at `sent` was committed. A heartbeat that was sent before it
   * was due is ignored.
   */
  confirm(sent: Moment): void {
    if (sent.mono < this.dueMono) return
    this.#later.push(sent)
    if (this.#later.length > LATER_HEARTBEATS) this.#leaseStart = this.#later.shift() ?? sent
  }
}
