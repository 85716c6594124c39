/** A queue item that is locked for this process. It stays in the queue until `done`. */
import { op } from '../session/op.js'
import type { Session } from '../session/session.js'
import { createParents } from './requests.js'
import { deadLetterOps } from './dead-letter.js'
import { leave } from './entry.js'
import { Ownership } from './ownership.js'

/** The paths of a locked item and of its lock, and its earlier failures. */
export interface LockedPlace {
  readonly session: Session
  readonly item: string
  readonly lock: string
  /** The czxid of the lock. */
  readonly token: number
  /** The item's path without its sequence number. `requeue` uses it to create the item at the end of the queue. */
  readonly stem: string
  /** The path that the item gets as a dead letter. */
  readonly deadLetter: string
  /** The number of times that a consumer has failed with the item. */
  readonly failures: number
  /** The time in ms between the latest failure and the moment when this process locked the item. */
  readonly idleMs: number
}

export interface RequeueOptions {
  /** Put the item behind all others of its priority. Default: the item keeps its place. */
  readonly atEnd?: boolean | undefined
}

export class QueueItem {
  readonly data: Buffer
  /** Used only by `Queue`. */
  readonly place: LockedPlace
  readonly #ownership: Ownership

  /** Called only by `Queue`. */
  constructor(data: Buffer, place: LockedPlace, onEnd: () => void) {
    this.data = data
    this.place = place
    const { session, lock, token } = place
    this.#ownership = new Ownership(session, { path: lock, czxid: token }, onEnd)
    this.#ownership.check()
  }

  /** The path of the item's znode. */
  get path(): string {
    return this.place.item
  }

  /** Fencing token. If another process locks the item later, its token is greater. */
  get token(): number {
    return this.place.token
  }

  /**
   * The number of this attempt. It is 1 at first, and grows with each failure in a `consume` with the option
   * `attempts`.
   */
  get attempt(): number {
    return this.place.failures + 1
  }

  /** True while no other process can have the item. Once false, it stays false, even if the session survives. */
  get held(): boolean {
    return this.#ownership.held
  }

  /** Aborted when the item is lost. */
  get lost(): AbortSignal {
    return this.#ownership.lost
  }

  /**
   * Deletes the item and its lock in one transaction.
   *
   * @throws ZooKeeperError if `held` is false. If the lock was lost, another process has the item or will get it.
   */
  async done(): Promise<void> {
    const { item, lock } = this.place
    await this.#settle((session) => session.multi([op.delete(item), op.delete(lock)]))
  }

  /** Unlocks the item, so that any process can take it at once. Has no effect if the item is not held any more. */
  async requeue(options?: RequeueOptions): Promise<void> {
    if (options?.atEnd !== true) return this.#ownership.release()
    if (!this.held) return
    const { item, lock, stem } = this.place
    const anew = op.create(stem, this.data, { sequential: true })
    await this.#settle((session) => session.multi([op.delete(item), op.delete(lock), anew]))
  }

  /**
   * Moves the item to the dead letters of the queue.
   *
   * @param error The reason. Its message, `code`, `cause` and `errors` are stored as text.
   * @throws ZooKeeperError if `held` is false.
   */
  async bury(error: unknown): Promise<void> {
    const { session, item, lock, deadLetter } = this.place
    if (!this.held) throw this.#ownership.whyNotHeld()
    // The data is read again, because the consumer may have changed its copy.
    const { data } = session.getDataSync(item)
    await createParents(session, deadLetter, undefined)
    await this.#settle(() =>
      session.multi([
        ...deadLetterOps(deadLetter, data, error, this.attempt),
        op.delete(item),
        op.delete(lock),
      ]),
    )
  }

  /** Unlocks the item, unless `done` was called. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ownership.release()
  }

  async #settle(ask: (session: Session) => Promise<unknown>): Promise<void> {
    const { session, lock } = this.place
    if (!this.held) throw this.#ownership.whyNotHeld()
    this.#ownership.surrender()
    try {
      await ask(session)
    } catch (error) {
      leave(session, lock).catch(() => undefined)
      throw error
    }
  }
}
