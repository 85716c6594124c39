/**
 * The session through which the console reads and writes. That is the application's session until
 * it expires; then the console opens its own. The application does not use the console's own
 * session, so the readiness check must not count it (readiness.ts).
 */
import { once } from 'node:events'
import type { ReplicaHandle, Session } from '../../app/session/session.js'
import { timeoutSignal } from '../../shell/time/real-time.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'

/**
 * How long a request waits for a new session to open. After that, the request fails with the error
 * of the expired session.
 */
const OPEN_MS_MAX = 2000

/** The sessions that the consoles of each replica have opened. */
const opened = new WeakMap<ReplicaHandle, Set<Session>>()

/** Returns the number of open sessions that consoles have opened for themselves. */
export function consoleSessionsOf(replica: ReplicaHandle): number {
  return [...(opened.get(replica) ?? [])].filter(isOpen).length
}

export class ConsoleSession {
  readonly #appSession: Session
  readonly #opened: Set<Session>
  readonly #closing = new AbortController()
  #own: Session | undefined
  #opening: Promise<void> | undefined

  constructor(appSession: Session) {
    this.#appSession = appSession
    this.#opened = opened.get(appSession.replica) ?? new Set()
    opened.set(appSession.replica, this.#opened)
  }

  async current(): Promise<Session> {
    if (this.#appSession.state !== 'expired') return this.#appSession
    if (this.#own === undefined || this.#own.state === 'expired') {
      this.#opening ??= this.#open().finally(() => (this.#opening = undefined))
      await Promise.race([this.#opening, once(timeoutSignal(OPEN_MS_MAX), 'abort')])
    }
    return this.#own ?? this.#appSession
  }

  close(): void {
    this.#closing.abort()
    void this.#own?.close()
  }

  async #open(): Promise<void> {
    // If no session can be opened, the request fails with the error of the expired session.
    const own = await openLike(this.#appSession, this.#closing.signal).catch(
      ignoring('open a session for the console', INTERRUPTED, this.#closing.signal),
    )
    if (own === undefined) return
    for (const old of this.#opened) if (!isOpen(old)) this.#opened.delete(old)
    this.#opened.add(own)
    this.#own = own
    if (this.#closing.signal.aborted) await own.close()
  }
}

/** Opens a separate session with the timeout, the identities and the namespace of the given one. */
async function openLike(
  { replica, timeout, scope }: Session,
  signal: AbortSignal,
): Promise<Session> {
  const session = await replica.openSession({ timeout, signal })
  session.scope.core.auth = scope.auth
  return scope.prefix === '' ? session : session.namespace(scope.prefix)
}

function isOpen({ state }: Session): boolean {
  return state === 'connected' || state === 'suspended'
}
