/** The life of a session as recipes see it: whether it is alive, why it has ended, and which session comes next. */
import { codeOf, isError } from '../base/kind.js'
import { refusalError } from '../session/refusal.js'
import type { Session } from '../session/session.js'

/**
 * Calls `callback` each time when `session.alive` may have changed.
 *
 * @returns A function that removes the listeners.
 */
export function onAliveChange(session: Session, callback: () => void): () => void {
  // `lapse` fires when `alive` turns false, also if the state does not change. `state` fires when `alive` may be true
  // again, and when the session ends.
  session.on('lapse', callback)
  session.on('state', callback)
  return () => {
    session.off('lapse', callback)
    session.off('state', callback)
  }
}

interface SessionsOptions {
  readonly signal: AbortSignal | undefined
  /** Continue in the next session when one has expired. */
  readonly resume: boolean
}

const EXPIRED = {
  code: 'SESSION_EXPIRED',
  message: "the session has expired; with the option 'resume' this continues in the next one",
} as const

/**
 * Runs `wait` with the session `first`. If the session expires and `resume` is set, runs it again in the next session.
 *
 * @param wait Called with each session until it resolves. It must reject when its session ends.
 * @throws The rejection of `wait`, unless its session has expired and `resume` is set.
 */
export async function inSessions<T>(
  first: Session,
  { signal, resume }: SessionsOptions,
  wait: (session: Session) => Promise<T>,
): Promise<T> {
  for (let session = first; ;) {
    try {
      return await wait(session)
    } catch (error) {
      if (session.state !== 'expired' || signal?.aborted === true) throw error
      if (!resume) throw codeOf(error) === EXPIRED.code ? refusalError(EXPIRED) : error
    }
    session = await session.nextSession({ signal })
  }
}

/** Returns the error with which the session refuses every call; `undefined` while it is open. */
export function endOf(session: Session): Error | undefined {
  try {
    session.existsSync('/')
    return undefined
  } catch (error) {
    return isError(error) && codeOf(error) !== 'CONNECTION_LOSS' ? error : undefined
  }
}

const ENDS: readonly (string | undefined)[] = [
  'SESSION_CLOSED',
  'SESSION_EXPIRED',
  'REPLICA_FAILED',
]

/**
 * Marks the promise as handled if it rejects because its session or object has ended. So there is no unhandled
 * rejection if the application has dropped the promise. Code that awaits the promise still gets the error.
 *
 * @param session  If this session has ended, any rejection is marked as handled. If `undefined`, only the error code
 *   decides.
 */
export function quietAtEnd<T>(session: Session | undefined, promise: Promise<T>): Promise<T> {
  const quiet = promise.catch((error: unknown) => {
    const isEnd = ENDS.includes(codeOf(error)) || (session && endOf(session)) !== undefined
    if (isEnd) quiet.catch(() => undefined)
    throw error
  })
  return quiet
}
