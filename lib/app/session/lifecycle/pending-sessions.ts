/**
 * The sessions that callers of this View have requested but that are not open yet. A request either
 * creates a session or attaches an existing remote one.
 *
 * Each request has a number that is unique in the View. The txn and the session table of a snapshot
 * contain this number, so the View recognizes its new session in both.
 */
import { assert } from '../../../core/base/assert.js'
import type {
  Attachment,
  CreateSessionRequest,
  SessionId,
  SessionOrigin,
} from '../../../core/protocol/request.js'
import type { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import type { Deferred } from '../../api/deferred.js'
import type { Moment } from '../../api/lease.js'
import type { Caller, ViewSession } from './session-host.js'

/** Returns a caller that resolves `answer` with `value`. */
export function callerFor<T>(answer: Deferred<T>, value: T): Caller {
  return {
    get isOpen() {
      return answer.isOpen
    },
    resolve: () => answer.resolve(value),
    rejectQuietly: (error) => answer.rejectQuietly(error),
  }
}

export interface PendingSession {
  readonly core: ViewSession
  readonly caller: Caller
  /** The password of a new remote session. */
  readonly password?: Uint8Array | undefined
  /** The remote session to attach. Without it, a new session is created. */
  readonly attach?: Attachment | undefined
}

interface TrackedSession extends PendingSession {
  /** The time at which the request was sent; `undefined` while it is unsent. */
  sent: Moment | undefined
  /**
   * True if the caller gave up after the request was sent. The View then closes the session as soon
   * as it exists.
   */
  abandoned: boolean
}

/** The identity of this View, as assigned by the replica. */
export type ViewIdentity = Omit<SessionOrigin, 'number'>

export interface OpenedSession extends PendingSession {
  readonly sent: Moment
  readonly abandoned: boolean
}

export class PendingSessions {
  readonly #sessions = new Map<number, TrackedSession>()
  #newest = 0

  get size(): number {
    return this.#sessions.size
  }

  /** The number of requests with a waiting caller. */
  get awaited(): number {
    return [...this.#sessions.values()].filter(({ caller }) => caller.isOpen).length
  }

  add(session: PendingSession): void {
    this.#newest += 1
    this.#sessions.set(this.#newest, { ...session, sent: undefined, abandoned: false })
  }

  /** The caller has given up. Drops the request if it was not sent yet. */
  abandon(core: ViewSession): void {
    for (const [number, session] of this.#sessions) {
      if (session.core !== core) continue
      if (session.sent === undefined) this.#sessions.delete(number)
      else session.abandoned = true
    }
  }

  /** Returns the requests that were not sent yet, and marks them as sent at `now`. */
  take(identity: ViewIdentity, now: Moment): CreateSessionRequest[] {
    const requests: CreateSessionRequest[] = []
    for (const [number, session] of this.#sessions) {
      if (session.sent !== undefined) continue
      session.sent = now
      const { core, password, attach } = session
      const origin = { ...identity, number }
      const { timeoutMs } = core
      requests.push({ kind: 'createSession', origin, timeoutMs, password, attach })
    }
    return requests
  }

  /**
   * Marks all requests as unsent, because the replica has lost them. Drops a request if its caller
   * has given up.
   */
  resend(): void {
    for (const [number, session] of this.#sessions) {
      if (session.abandoned) this.#sessions.delete(number)
      else session.sent = undefined
    }
  }

  /**
   * Removes and returns the request with that number. Called when the requested session has opened
   * in this View.
   *
   * @returns `undefined` if the request was removed before.
   */
  opened(number: number): OpenedSession | undefined {
    const session = this.#sessions.get(number)
    if (session === undefined) return undefined
    const { sent } = session
    assert(sent !== undefined, 'a session must not open before its request was sent')
    this.#sessions.delete(number)
    return { ...session, sent }
  }

  /**
   * Rejects the requests to attach that session, because another View has attached it or it has
   * ended.
   */
  lost(session: SessionId, error: ZooKeeperError): void {
    for (const [number, { attach, caller }] of this.#sessions) {
      if (attach?.session !== session) continue
      this.#sessions.delete(number)
      caller.rejectQuietly(error)
    }
  }

  /** The requested sessions of the application, without those of remote clients. */
  local(): ViewSession[] {
    return [...this.#sessions.values()].flatMap(({ core, password }) =>
      password === undefined ? core : [],
    )
  }

  /** The sessions that callers want to attach. */
  attachments(): Attachment[] {
    return [...this.#sessions.values()].flatMap(({ attach }) => attach ?? [])
  }

  /**
   * Resolves the application's `openSession` calls without waiting for the commit, as
   * `join({ readWithoutLeader })` allows.
   */
  answerAll(): void {
    for (const { caller, password, attach } of this.#sessions.values()) {
      if (password === undefined && attach === undefined) caller.resolve()
    }
  }

  /** Rejects all requests, because no session can be opened any more. */
  drain(error: ZooKeeperError): ViewSession[] {
    const sessions = [...this.#sessions.values()]
    this.#sessions.clear()
    for (const { caller } of sessions) caller.rejectQuietly(error)
    return sessions.map(({ core }) => core)
  }
}
