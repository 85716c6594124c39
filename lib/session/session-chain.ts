/** Closes a session and the objects opened with it, and tracks the sessions that replace it after an expiry. */
import { checkDuration, checkOptions } from './arguments.js'
import { CLOSED, refusalError } from './refusal.js'
import type { SessionCore } from './session-core.js'

/** The time that `close` waits for the ensemble by default. */
export const CLOSE_TIMEOUT_MS = 2000
const CLOSE_TIMEOUT_MS_MAX = 2 ** 31 - 1

export interface CloseOptions {
  /** ms to wait for the ensemble. Default: 2000. */
  readonly timeout?: number | undefined
}

export function closeTimeoutMs(options: CloseOptions | undefined): number {
  checkOptions(options, ['timeout'])
  const timeoutMs = options?.timeout ?? CLOSE_TIMEOUT_MS
  checkDuration('timeout', timeoutMs, 0, CLOSE_TIMEOUT_MS_MAX)
  return timeoutMs
}

/** Ends the objects that were opened together with the session, such as the replica. Gets the timeout of `close`. */
export type OnClose = (timeoutMs: number) => Promise<void>

/**
 * A session and the sessions that replaced it after an expiry. An expired session refuses every call forever, so all
 * recipes that used it move to one shared new session. Closing any session of the chain closes the whole chain.
 */
export class SessionChain {
  #newest: SessionCore
  readonly #onClose: OnClose | undefined
  readonly #closing = new AbortController()
  #closed: Promise<unknown> | undefined

  /**
   * @param onClose Called by the first `close`, to end the objects that were opened together with the first session.
   */
  constructor(first: SessionCore, onClose: OnClose | undefined) {
    this.#newest = first
    this.#onClose = onClose
  }

  /** Aborted when one of the sessions is closed. Then no next session is opened. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** Adds the next session, and gives it the identities of the one before. */
  add(next: SessionCore): void {
    next.auth = this.#newest.auth
    this.#newest = next
  }

  /** Ends the newest session. All earlier sessions of the chain have already expired. Idempotent. */
  async close(timeoutMs: number): Promise<void> {
    this.#closing.abort(refusalError(CLOSED))
    // The session's `close` and `onClose` run concurrently, so that each has the whole timeout.
    this.#closed ??= Promise.all([this.#newest.close(timeoutMs), this.#onClose?.(timeoutMs)])
    await this.#closed
  }
}

/**
 * Resolves when the session has expired.
 *
 * @throws ZooKeeperError `SESSION_CLOSED` if the session was closed; `REPLICA_FAILED` if its replica has failed.
 */
export function expiryOf(core: SessionCore): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (core.state === 'connected' || core.state === 'suspended') return
      core.listeners.remove('state', check)
      if (core.state === 'expired') resolve()
      else reject(refusalError(core.refusal ?? CLOSED))
    }
    core.listeners.add('state', check, false)
    check()
  })
}
