/**
 * Detects that a process on this machine has exited. It polls often in the first second after a
 * link went down, because a killed process exits in that time. Later it checks at longer intervals.
 */
import type { ProcessIdentity } from '../../core/protocol/member.js'
import { isGone } from '../directory/process-identity.js'

const OFTEN_MS = 20
const OFTEN_FOR_MS = 1000
const SELDOM_MS = 200

/**
 * Proves by the files of its slot that the process of this incarnation has exited. Never rejects.
 */
export type HasDied = (replica: number, incarnationKey: number) => Promise<boolean>

interface Watched {
  readonly incarnationKey: number
  readonly process: ProcessIdentity | undefined
  readonly since: number
  timer: NodeJS.Timeout | undefined
}

export class ProcessWatch {
  readonly #watched = new Map<number, Watched>()
  readonly #gone: (replica: number, incarnationKey: number) => void
  readonly #hasDied: HasDied

  /**
   * @param gone Called once per watched process when it has exited, never during a call of `watch`.
   */
  constructor(gone: (replica: number, incarnationKey: number) => void, hasDied: HasDied) {
    this.#gone = gone
    this.#hasDied = hasDied
  }

  watch(replica: number, incarnationKey: number, process: ProcessIdentity | undefined): void {
    this.unwatch(replica)
    const watched = { incarnationKey, process, since: performance.now(), timer: undefined }
    this.#watched.set(replica, watched)
    this.#schedule(replica, watched, 0)
  }

  unwatch(replica: number): void {
    clearTimeout(this.#watched.get(replica)?.timer)
    this.#watched.delete(replica)
  }

  close(): void {
    // Deleting the visited key of a Map during the iteration is allowed.
    for (const replica of this.#watched.keys()) this.unwatch(replica)
  }

  #schedule(replica: number, watched: Watched, delayMs: number): void {
    watched.timer = setTimeout(() => void this.#check(replica, watched), delayMs)
  }

  async #check(replica: number, watched: Watched): Promise<void> {
    const { process, incarnationKey } = watched
    const isDead =
      (process !== undefined && isGone(process)) || (await this.#hasDied(replica, incarnationKey))
    if (this.#watched.get(replica) !== watched) return
    if (isDead) {
      this.#watched.delete(replica)
      return this.#gone(replica, incarnationKey)
    }
    const sinceMs = performance.now() - watched.since
    // The links of a killed process close a few ms before the process has exited. Its ephemerals
    // are removed only after this check, so the first checks come quickly.
    const soonMs = Math.min(Math.max(1, sinceMs), OFTEN_MS)
    this.#schedule(replica, watched, sinceMs < OFTEN_FOR_MS ? soonMs : SELDOM_MS)
  }
}
