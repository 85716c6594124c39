/**
 * Decides when to reopen the database after a disk error: with exponential backoff, and a limited
 * number of times. Some errors are temporary, such as a full disk or a lost network mount.
 * Persistent errors are left to the process supervisor or an operator.
 */

const DELAY_MS_MIN = 100
/**
 * With doubling delays, these attempts take about six seconds. That is shorter than the default
 * session timeout.
 */
const ATTEMPTS_MAX = 6
/** After this time without a disk error, the count of attempts is reset. */
const RESET_AFTER_MS = 10_000

export interface Retry {
  /** 1 for the first attempt after a time without errors. */
  readonly attempt: number
  readonly delayMs: number
}

export class Retries {
  #attempt = 0
  /**
   * Monotonic time in ms at which the database was last loaded; `undefined` while it is not loaded.
   */
  #loadedAt: number | undefined

  loaded(now: number): void {
    this.#loadedAt = now
  }

  /** Returns the next attempt after a disk error; `undefined` after too many errors. */
  next(now: number): Retry | undefined {
    if (this.#loadedAt !== undefined && now - this.#loadedAt >= RESET_AFTER_MS) this.#attempt = 0
    this.#loadedAt = undefined
    if (this.#attempt === ATTEMPTS_MAX) return undefined
    this.#attempt += 1
    return { attempt: this.#attempt, delayMs: DELAY_MS_MIN * 2 ** (this.#attempt - 1) }
  }
}
