/**
 * Distinguishes a burst from an outage, so that `OpenService` can extend the default timeout during
 * a burst. Calls wait long in both. But in a burst they wait behind many other calls of their own
 * process, and the ensemble keeps answering.
 */
import type { Coordinator } from '../app/session/coordinator.js'

/**
 * A burst has at least this many pending calls or requests. If fewer wait long, the ensemble is too
 * slow.
 */
const BURST_MIN = 100
/**
 * How often a blocked event loop counts as progress of a burst while the ensemble gives no answer.
 */
const BLOCKS_MAX = 2

export class Bursts {
  /**
   * The number of pending calls. Many of them may be queued inside a recipe, and have sent no
   * request yet.
   */
  calls = 0
  /** When a burst last made progress, by the monotonic clock. */
  advancedAt: number = -Infinity
  /** When `checkBurst` last found further answers, with or without a burst. */
  answeredAt: number = -Infinity
  readonly #session: Coordinator
  /** The last value read from the session's counter, which grows while the ensemble answers. */
  #progress = 0
  #blocks = 0

  constructor(session: Coordinator) {
    this.#session = session
  }

  /**
   * Returns true if the ensemble has answered since the last call of this method or of
   * `checkBurst`.
   */
  pollProgress(): boolean {
    const before = this.#progress
    this.#progress = this.#session.scope.core.progress
    if (this.#progress > before) this.#blocks = 0
    return this.#progress > before
  }

  /**
   * Returns true, and records the time, if a burst has received further answers. Call it only after
   * a call or a probe has waited long.
   */
  checkBurst(): boolean {
    if (!this.pollProgress()) return false
    this.answeredAt = this.#session.clock.mono()
    if (this.#isBurst) this.advancedAt = this.answeredAt
    return this.#isBurst
  }

  /**
   * Counts a blocked event loop as progress: making the calls of a large burst blocks it, and their
   * requests are sent only afterwards.
   */
  onBlocked(): void {
    if (this.#isBurst && ++this.#blocks <= BLOCKS_MAX) this.advancedAt = this.#session.clock.mono()
  }

  get #isBurst(): boolean {
    return Math.max(this.calls, this.#session.scope.core.pending) >= BURST_MIN
  }
}
