/** A voting slot that this process hosts because the slot's own process is gone. Its replica runs in its own thread. */
import createDebug from 'debug'
import { SlotLock } from '../storage/slot-lock.js'
import { lentPathOf } from '../directory/lent-slots.js'
import type { Slots } from '../directory/slots.js'
import { ReplicaThread } from './thread.js'
import type { ThreadOptions } from './thread-options.js'
import type { ParentCalls } from './parent-calls.js'

const log = createDebug('vivarium:adoption')

export class AdoptedSlot {
  readonly id: number
  /**
   * The lock file `N.lent`. It is held while the slot is being opened, so that only one process opens it. After that,
   * holding the lock signals that a new process may ask for the slot.
   */
  readonly lent: SlotLock
  readonly #thread: ReplicaThread
  readonly #log: { voterIds: readonly number[] }
  #isOffered = true

  private constructor(
    id: number,
    lent: SlotLock,
    thread: ReplicaThread,
    log: { voterIds: readonly number[] },
  ) {
    this.id = id
    this.lent = lent
    this.#thread = thread
    this.#log = log
  }

  /** The voters in the log of this slot, including changes that are not decided yet. */
  get voterIds(): readonly number[] {
    return this.#log.voterIds
  }

  /**
   * @param failed  Called when the replica has failed and will not restart. It closes its files by itself.
   * @returns `undefined` if another process is about to host the slot.
   * @throws ZooKeeperError if the slot cannot be opened.
   */
  static async open(
    options: ThreadOptions,
    slots: Slots,
    id: number,
    adopter: number,
    failed: () => void,
    parent?: ParentCalls,
  ): Promise<AdoptedSlot | undefined> {
    const lent = new SlotLock(lentPathOf(slots.dir, id))
    if (!lent.tryAcquire()) return undefined
    const found: { voterIds: readonly number[] } = { voterIds: [] }
    try {
      const thread = await ReplicaThread.start(
        { ...options, dir: slots.dir, hosted: { id, adopter } },
        {
          batch: () => undefined,
          warn: parent?.warn,
          lookUp: parent?.lookUp,
          askArchive: parent?.askArchive,
          voters: (voterIds) => {
            found.voterIds = voterIds
          },
          failed: (error) => {
            log('slot %d, which replica %d hosts, has failed: %o', id, adopter, error)
            lent.release()
            failed()
          },
        },
      )
      return new AdoptedSlot(id, lent, thread, found)
    } catch (error) {
      lent.release()
      throw error
    }
  }

  /** Sets whether a new process may take the slot. */
  offer(isOffered: boolean): void {
    if (isOffered === this.#isOffered) return
    if (isOffered) this.#isOffered = this.lent.tryAcquire()
    else {
      this.lent.release()
      this.#isOffered = false
    }
  }

  beginShutdown(isGraceful: boolean): void {
    this.#thread.beginShutdown(isGraceful)
  }

  /** Hands over the vote of an instance. */
  async leave(): Promise<void> {
    await this.#thread.leave()
  }

  /** Closes the replica. Resolves when another process can open the slot. */
  async close(): Promise<void> {
    await this.#thread.close(0)
    this.lent.release()
  }
}
