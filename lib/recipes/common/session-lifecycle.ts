/**
 * Helpers for the lifecycle of a session: changes of `alive`, retrying work in the next session
 * after an expiry, and lost responses.
 *
 * A session object that "resumes" (`join({ resume: true })`) stands for a chain of sessions, and
 * moves on to a new one after each expiry. Its `current` is the present session alone, and does not
 * resume. Recipes own ephemerals only through `current`.
 */
import { throwIfAborted } from '../../app/api/abort.js'
import { codeOf } from '../../core/base/kind.js'
import { refusalError } from '../../app/api/refusal.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/**
 * Calls `callback` each time when `session.alive` may have changed.
 *
 * @returns A function that removes the listeners.
 */
export function onAliveChange(session: Coordinator, callback: () => void): () => void {
  // `lapse` fires when `alive` turns false, also if the state does not change. `state` fires when
  // `alive` may be true again, and when the session ends.
  session.on('lapse', callback)
  session.on('state', callback)
  return () => {
    session.off('lapse', callback)
    session.off('state', callback)
  }
}

interface SessionsOptions {
  readonly signal: AbortSignal | undefined
  /** Continue in the next session even if the given session does not resume. */
  readonly resume?: boolean | undefined
}

const EXPIRED = {
  code: 'SESSION_EXPIRED',
  message: 'the session has expired; with join({ resume: true }) this continues in the next one',
} as const

/**
 * Runs `attempt` with the present session, as an object that does not resume. If that session
 * expires, and `initial` resumes or the option `resume` is set, retries `attempt` with the next
 * session. All recipes survive an expiry through this function.
 *
 * @param attempt Must reject when its session ends. Its writes must be gone by then, or be
 *   idempotent.
 * @throws The rejection of `attempt`, unless it runs again.
 */
export async function inSessions<T, S extends Coordinator>(
  initial: S,
  { signal, resume }: SessionsOptions,
  attempt: (session: S) => Promise<T>,
): Promise<T> {
  const continues = initial.resumes || resume === true
  for (let session = initial.current; ; session = await session.nextSession({ signal })) {
    if (continues && isExpired(session)) continue
    try {
      return await attempt(session)
    } catch (error) {
      // A session that resumes hides its expiries, also from a call that is aborted at the same
      // time.
      if (initial.resumes && codeOf(error) === EXPIRED.code) throwIfAborted(signal)
      if (!isExpired(session) || signal?.aborted === true) throw error
      if (!continues) throw codeOf(error) === EXPIRED.code ? refusalError(EXPIRED) : error
      // NO_NODE: a session's ephemerals disappear before its expiry is reported.
      ignore(error, 'finish a call before its session expired', INTERRUPTED, 'NO_NODE')
    }
  }
}

/**
 * True if a client's write was in flight when its session expired. Only a session object that
 * resumes is still usable then. Call it only for writes that have no signal, or whose signal was
 * not aborted.
 */
export function isLostWithSession(session: Coordinator, error: unknown): boolean {
  return session.resumes && session.access.isAnswerLost(error)
}

/**
 * True if the outcome of a client's write is unknown although the session continues. This can only
 * happen to a write without a receipt (the record from which a client learns an outcome after a
 * reconnect).
 */
export function isWithoutReceipt(session: Coordinator, error: unknown): boolean {
  return !session.resumes && session.endReason === undefined && session.access.isAnswerLost(error)
}

function isExpired({ state }: Coordinator): boolean {
  return state === 'expired'
}
