/**
 * Holds the open and the requested sessions of one View, and updates them after each committed txn
 * or snapshot. A txn first settles its request, then opens a created or attached session, then ends
 * the closed sessions.
 */
import { assert } from '../../core/base/assert.js'
import type { Request, SessionId, SessionOrigin } from '../../core/protocol/request.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Applied } from '../../core/tree/change.js'
import type { Positioned, Tree } from '../../core/tree/tree.js'
import { PendingSessions } from '../session/lifecycle/pending-sessions.js'
import type { ViewIdentity } from '../session/lifecycle/pending-sessions.js'
import { EXPIRED, MOVED, outcomeUnknown, refusalError } from '../api/refusal.js'
import type { ViewSession } from '../session/lifecycle/session-host.js'

export class ViewSessions {
  /** The View's own sessions, by id. */
  readonly own: Map<SessionId, ViewSession> = new Map()
  readonly requested: PendingSessions = new PendingSessions()
  readonly #notifyOpened: (core: ViewSession) => void
  readonly #send: (requests: readonly Request[]) => void
  #identity: ViewIdentity | undefined

  /**
   * @param onOpened Called when a session has opened in this View and needs its first heartbeat.
   * @param send Sends requests whose results are not needed.
   */
  constructor(onOpened: (core: ViewSession) => void, send: (requests: readonly Request[]) => void) {
    this.#notifyOpened = onOpened
    this.#send = send
  }

  get identity(): ViewIdentity | undefined {
    return this.#identity
  }

  /**
   * The sessions that may be reading. With `readWithoutLeader`, the application reads before its
   * session is committed.
   */
  readers(): ViewSession[] {
    return [...this.own.values(), ...this.requested.local()]
  }

  /** The number of sessions that this View has or has requested. */
  get size(): number {
    return this.own.size + this.requested.size
  }

  /**
   * The number of unsettled requests, plus the number of sessions that callers are waiting to open.
   */
  get pending(): number {
    let pending = this.requested.awaited
    for (const core of this.own.values()) pending += core.pending
    return pending
  }

  identify({ replica, incarnationKey, view }: ViewIdentity): void {
    // A new `incarnationKey` means that the replica has reopened its database and lost the pending
    // requests for sessions, so they must be sent again.
    if (this.#identity !== undefined && this.#identity.incarnationKey !== incarnationKey) {
      this.requested.resend()
    }
    this.#identity = { replica, incarnationKey, view }
  }

  forget(core: ViewSession): void {
    if (core.id === 0) this.requested.abandon(core)
    else if (this.own.get(core.id) === core) this.own.delete(core.id)
  }

  /**
   * Updates the sessions for a txn. Call it after the txn is applied and its watches have fired.
   */
  onTxn({ zxid, txn: { origin, body } }: Positioned, applied: Applied): void {
    if (origin !== undefined && applied.outcome !== undefined) {
      this.own.get(origin.session)?.onOutcome(origin.cxid, applied.outcome)
    }
    if (body.kind === 'createSession') this.#onOpened(zxid, body.origin, zxid)
    if (body.kind === 'attachSession') this.#attached(body.session, body.origin, zxid)
    for (const id of applied.closed) {
      // The unsettled requests were not applied, and never will be, because their session has
      // ended. So the error is SESSION_EXPIRED and not OUTCOME_UNKNOWN.
      this.own.get(id)?.end('expired', EXPIRED, refusalError(EXPIRED))
      this.requested.lost(id, refusalError(EXPIRED))
    }
  }

  /**
   * Updates the open and the requested sessions from the session table of a snapshot, because the
   * View has missed the txns that the snapshot covers.
   */
  onSnapshot({ sessions }: Tree): void {
    for (const core of this.own.values()) {
      const record = sessions.get(core.id)
      if (record === undefined) {
        const unknown = outcomeUnknown(
          'the session expired before this replica learned the outcome',
        )
        // The cause tells recipes that their watches have not seen the last txns of the session one
        // by one.
        core.end('expired', { ...EXPIRED, cause: unknown }, unknown)
      } else if (record.attached === core.attached) {
        core.onRecord(record)
      } else {
        core.end('moved', MOVED, refusalError(MOVED))
      }
    }
    if (this.requested.size === 0) return
    for (const { id, origin, attached } of sessions.values()) this.#onOpened(id, origin, attached)
    for (const { session, from } of this.requested.attachments()) {
      const found = sessions.get(session)
      if (found === undefined) this.requested.lost(session, refusalError(EXPIRED))
      else if (found.attached !== from) this.requested.lost(session, refusalError(MOVED))
    }
  }

  #attached(session: SessionId, origin: SessionOrigin, zxid: Zxid): void {
    this.own.get(session)?.end('moved', MOVED, refusalError(MOVED))
    this.#onOpened(session, origin, zxid)
    this.requested.lost(session, refusalError(MOVED))
  }

  #onOpened(id: SessionId, origin: SessionOrigin, attached: Zxid): void {
    const identity = this.#identity
    if (identity === undefined || origin.replica !== identity.replica) return
    if (origin.incarnationKey !== identity.incarnationKey || origin.view !== identity.view) return
    const opened = this.requested.opened(origin.number)
    if (opened === undefined) return
    if (opened.abandoned) {
      const body = { kind: 'closeSession' } as const
      this.#send([{ kind: 'request', session: id, cxid: 1, settled: 0, body }])
      return
    }
    assert(!this.own.has(id), 'two sessions must not have the same id')
    this.own.set(id, opened.core)
    opened.core.opened(id, attached, opened.sent)
    opened.caller.resolve()
    this.#notifyOpened(opened.core)
  }
}
