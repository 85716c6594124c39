/**
 * Repeats the processing of queue items after a failure. An item is tried again after a delay, which doubles with each
 * failure. After the last attempt it becomes a dead letter.
 *
 * This needs no further znodes. Each failure writes the item's data again. So the item's version is the number of
 * failures, and its mtime is the time of the latest one.
 *
 * During the delay the process keeps the lock of the item. If the process dies, the next one that locks the item waits
 * for the rest of the delay. A process that runs an earlier release of Vivarium sees an ordinary locked item.
 */
import { codeOf } from '../base/kind.js'
import type { Stat } from '../protocol/stat.js'
import { badArguments, checkDuration, describe } from '../session/arguments.js'
import { op } from '../session/op.js'
import type { Session } from '../session/session.js'
import type { QueueItem } from './queue-item.js'
import { sleep } from './time.js'

const DELAY_MS = 1000
const DELAY_MS_MAX = 3_600_000

export interface RetryOptions {
  /** The number of attempts before an item becomes a dead letter. Default: the first failure ends `consume`. */
  readonly attempts?: number | undefined
  /** The delay in ms before the second attempt. Each later delay is twice as long, up to an hour. Default: 1,000. */
  readonly retryDelay?: number | undefined
}

export class Retries {
  readonly #session: Session
  readonly #attempts: number
  readonly #delayMs: number
  readonly #ending = new AbortController()

  private constructor(session: Session, attempts: number, delayMs: number) {
    this.#session = session
    this.#attempts = attempts
    this.#delayMs = delayMs
  }

  /** @returns `undefined` without the option `attempts`. */
  static from(session: Session, options: RetryOptions | undefined): Retries | undefined {
    const { attempts, retryDelay } = options ?? {}
    if (attempts === undefined) {
      if (retryDelay === undefined) return undefined
      throw badArguments("option 'retryDelay' needs the option 'attempts'")
    }
    if (!Number.isInteger(attempts) || attempts < 1) {
      throw badArguments(`option 'attempts' must be a positive integer, not ${describe(attempts)}`)
    }
    if (retryDelay !== undefined) checkDuration('retryDelay', retryDelay, 0, DELAY_MS_MAX)
    return new Retries(session, attempts, retryDelay ?? DELAY_MS)
  }

  /**
   * If the delay of the item is not over, keeps the item locked until then.
   *
   * @returns false if the item can be processed now.
   */
  postpone(item: QueueItem): boolean {
    const restMs = item.attempt === 1 ? 0 : this.#delayBefore(item.attempt) - item.place.idleMs
    if (restMs <= 0) return false
    this.#keep(item, restMs)
    return true
  }

  /** Counts a failure. Does nothing if the lock is lost, because another process may have the item by now. */
  async fail(item: QueueItem, error: unknown): Promise<void> {
    if (!item.held) return
    try {
      if (item.attempt >= this.#attempts) return await item.bury(error)
      const { item: path, lock } = item.place
      const { data } = this.#session.getDataSync(path)
      await this.#session.multi([op.check(lock), op.setData(path, data)])
      this.#keep(item, this.#delayBefore(item.attempt + 1))
    } catch (failure) {
      await item.requeue()
      // Do not count the failure if another client has deleted the item (NO_NODE), or if the replica has diverged and
      // refuses reads (CONNECTION_LOSS).
      if (codeOf(failure) !== 'NO_NODE' && codeOf(failure) !== 'CONNECTION_LOSS') throw failure
    }
  }

  /** Unlocks all items that await a retry. The next process that takes such an item waits for the rest of its delay. */
  end(): void {
    this.#ending.abort()
  }

  #delayBefore(attempt: number): number {
    return Math.min(this.#delayMs * 2 ** (attempt - 2), DELAY_MS_MAX)
  }

  #keep(item: QueueItem, ms: number): void {
    const giveBack = (): Promise<void> => item.requeue()
    sleep(this.#session, Math.min(ms, DELAY_MS_MAX), this.#ending.signal)
      .then(giveBack, giveBack)
      .catch(() => undefined)
  }
}

/**
 * Returns the number of earlier failures of an item, and the time since the latest one. That time is the ctime of the
 * item's new lock minus the item's mtime. Both timestamps are from the leader's clock.
 */
export function historyOf(
  session: Session,
  item: string,
  { ctime }: Stat,
): { failures: number; idleMs: number } {
  try {
    const stat = session.existsSync(item)
    if (stat !== null) return { failures: stat.version, idleMs: Math.max(ctime - stat.mtime, 0) }
  } catch {
    // The read failed: the replica has diverged, or the session has ended. Assume that the item has never failed.
  }
  return { failures: 0, idleMs: 0 }
}
