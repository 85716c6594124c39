/**
 * The leader's record of the sessions' leases: when each expires, and which heartbeats a quorum has
 * confirmed.
 *
 * A heartbeat is confirmed once a quorum of voters has answered a ping that was sent after the
 * heartbeat arrived. So a leader that was paused or replaced confirms nothing. A new leader gives
 * every session its full timeout when it is established. So it cannot expire a session whose owner
 * still relies on its lease (promise P8).
 */
import { assert } from '../../base/assert.js'
import type { SessionId } from '../../protocol/request.js'
import type { LinkNumber } from '../../zab/links.js'

/**
 * The origin of a heartbeat report, which also gets the confirmation: a link, or this replica's own
 * Views.
 */
export type ReportSource = LinkNumber | 'self'

interface Lease {
  readonly timeoutMs: number
  /**
   * Monotonic ms of the last report or other sign of life. The session expires when its timeout has
   * passed since then.
   */
  since: number
  /** True if the txn that closes the session is waiting or proposed. */
  isClosing: boolean
  /** True if this leader has confirmed a heartbeat of the session. */
  isConfirmed: boolean
}

interface Report {
  readonly session: SessionId
  readonly heartbeat: number
  readonly source: ReportSource
  /** Number of the first ping that was sent after the report arrived. */
  readonly ping: number
}

export interface Confirmation {
  readonly source: ReportSource
  readonly sessions: readonly (readonly [SessionId, number])[]
}

/** The longest ping interval that still renews the lease of a session with this timeout in time. */
export function pingPauseMs(timeoutMs: number): number {
  return timeoutMs / 10
}

export class Leases {
  readonly #leases = new Map<SessionId, Lease>()
  /** Unconfirmed heartbeats in the order of arrival, and so ascending by `ping`. */
  #reports: Report[] = []

  open(now: number, session: SessionId, timeoutMs: number): void {
    assert(timeoutMs > 0, 'a session timeout must be positive')
    this.#leases.set(session, { timeoutMs, since: now, isClosing: false, isConfirmed: false })
  }

  /**
   * Restarts the session's timeout after a sign of life other than a heartbeat, such as an attach
   * request.
   */
  touch(now: number, session: SessionId): void {
    const lease = this.#leases.get(session)
    if (lease !== undefined && !lease.isClosing) lease.since = Math.max(lease.since, now)
  }

  close(session: SessionId): void {
    this.#leases.delete(session)
  }

  /** Records a session's heartbeat. `pings` is the number of the leader's latest ping. */
  report(
    now: number,
    session: SessionId,
    heartbeat: number,
    source: ReportSource,
    pings: number,
  ): void {
    const lease = this.#leases.get(session)
    // The session has ended while the heartbeat was on its way, or is not committed here yet
    // (`Proposer.report`).
    if (lease === undefined || lease.isClosing) return
    lease.since = Math.max(lease.since, now)
    this.#reports.push({ session, heartbeat, source, ping: pings + 1 })
  }

  /** The longest ping interval that still renews the lease of every session in time. */
  get pingPauseMs(): number {
    let shortest = Infinity
    for (const { timeoutMs } of this.#leases.values()) shortest = Math.min(shortest, timeoutMs)
    return pingPauseMs(shortest)
  }

  /**
   * True if the session's next heartbeat should be confirmed at once. Either this leader has
   * confirmed no heartbeat of the session yet, or the session was silent for more than half of its
   * timeout.
   */
  isAwaited(now: number, session: SessionId): boolean {
    const lease = this.#leases.get(session)
    if (lease === undefined) return false
    return !lease.isConfirmed || now - lease.since > lease.timeoutMs / 2
  }

  /**
   * Called when a quorum has answered that ping. Confirms the reports that arrived before the ping
   * was sent.
   */
  confirm(ping: number): Confirmation[] {
    let count = 0
    while (count < this.#reports.length && (this.#reports[count]?.ping ?? Infinity) <= ping)
      count += 1
    const bySource = new Map<ReportSource, [SessionId, number][]>()
    for (const { session, heartbeat, source } of this.#reports.splice(0, count)) {
      const lease = this.#leases.get(session)
      if (lease === undefined) continue
      lease.isConfirmed = true
      const list = bySource.get(source)
      if (list === undefined) bySource.set(source, [[session, heartbeat]])
      else list.push([session, heartbeat])
    }
    return [...bySource].map(([source, sessions]) => ({ source, sessions }))
  }

  /**
   * Extends all leases by the time for which this replica did not run, and so could receive no
   * reports.
   */
  extend(delayMs: number): void {
    for (const lease of this.#leases.values()) lease.since += delayMs
  }

  /** The earliest time at which a session may expire; Infinity without sessions. */
  get nextExpiry(): number {
    let next = Infinity
    for (const { since, timeoutMs, isClosing } of this.#leases.values()) {
      if (!isClosing) next = Math.min(next, since + timeoutMs)
    }
    return next
  }

  /** Returns each expired session once, in the order in which they were opened. */
  expired(now: number): SessionId[] {
    const sessions: SessionId[] = []
    for (const [session, lease] of this.#leases) {
      if (lease.isClosing || now < lease.since + lease.timeoutMs) continue
      lease.isClosing = true
      sessions.push(session)
    }
    return sessions
  }

  /** Cancels the planned closing of a session, and restarts its timeout. */
  reopen(now: number, session: SessionId): void {
    const lease = this.#leases.get(session)
    if (lease === undefined) return
    lease.isClosing = false
    lease.since = now
  }

  /**
   * Marks a session that the leader closes for another reason than its timeout. False if it has
   * ended or is closing already.
   */
  markClosing(session: SessionId): boolean {
    const lease = this.#leases.get(session)
    if (lease === undefined || lease.isClosing) return false
    lease.isClosing = true
    return true
  }
}
