/**
 * The time for which a client of ZooKeeper's protocol can be sure of its session.
 *
 * An answer to a ping proves nothing, because one server gives it. So a heartbeat is a write, which a quorum decides.
 * But a server reports signs of life to the leader apart from writes, at least four times per session timeout. So a
 * heartbeat counts only when three later ones, a twelfth of the timeout apart, have been decided.
 */
import { leaseMarginMs } from '../../app/api/lease.js'
import type { Moment } from '../../app/api/lease.js'

const HEARTBEATS_PER_TIMEOUT = 12
const LATER_HEARTBEATS = 3
/** The part of the session timeout that a command gets between SIGTERM and SIGKILL. */
const GRACE = 0.15

/** Reads the wall clock, and a monotonic clock that all processes of this machine share. */
export function now(): Moment {
  return { mono: Number(process.hrtime.bigint() / 1000n) / 1000, wall: Date.now() }
}

/** The ms until a moment. Both clocks count, because the monotonic one stands still while a machine is suspended. */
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
  /** When the heartbeat that counts was sent. */
  #counted: Moment
  /** When the decided heartbeats after that one were sent. */
  readonly #later: Moment[] = []

  /** @param asked A moment before the session was requested. */
  constructor(timeoutMs: number, asked: Moment) {
    this.intervalMs = timeoutMs / HEARTBEATS_PER_TIMEOUT
    this.graceMs = timeoutMs * GRACE
    this.#lengthMs = timeoutMs - leaseMarginMs(timeoutMs)
    this.#counted = asked
  }

  /** The ensemble does not expire the session before this moment. */
  get end(): Moment {
    return later(this.#counted, this.#lengthMs)
  }

  /** When the next heartbeat is due, by the monotonic clock. */
  get dueMono(): number {
    return (this.#later.at(-1) ?? this.#counted).mono + this.intervalMs
  }

  /** A quorum has decided the heartbeat that was sent at `sent`. One that was sent before it was due has no effect. */
  confirm(sent: Moment): void {
    if (sent.mono < this.dueMono) return
    this.#later.push(sent)
    if (this.#later.length > LATER_HEARTBEATS) this.#counted = this.#later.shift() ?? sent
  }
}
