/**
 * A voting slot that this process hosts because the slot's own process is gone (adoption.ts). If
 * possible, its replica starts from the tree of this thread (warm-replica.ts). Otherwise it loads
 * its disk in a further thread.
 */
import { Log } from '../logging/log.js'
import type { SharedTree } from '../../core/replica/shared-tree.js'
import { SlotLock } from '../storage/slot-lock.js'
import { lentPathOf } from '../directory/lent-slots.js'
import { ReplicaThread } from './thread.js'
import type { ThreadOptions } from './thread-options.js'
import type { ParentCalls } from './parent-calls.js'
import { WarmReplica, fitsBesideOwnReplica } from './warm-replica.js'

const log = new Log('adoption')

/** What an adopted slot uses of this process's own replica. */
export interface Adopter {
  readonly id: number
  readonly options: ThreadOptions
  readonly parent: ParentCalls
  /** Returns the replica's tree; `undefined` while it has none. */
  readonly sharedTree: () => SharedTree | undefined
  /** The bytes of this thread's heap that the state can take. */
  readonly heapBytes: number
}

export class AdoptedSlot {
  readonly id: number
  /**
   * The lock file `N.lent`. It is held while the slot is being opened, so that only one process
   * opens it. After that, holding the lock signals that a new process may ask for the slot.
   */
  readonly lent: SlotLock
  /** The voters in the log of this slot, including changes that are not decided yet. */
  voterIds: readonly number[] = []
  readonly #dir: string
  #replica: WarmReplica | ReplicaThread | undefined
  #isOffered = true
  #isReleased = false

  constructor(dir: string, id: number) {
    this.id = id
    this.#dir = dir
    this.lent = new SlotLock(lentPathOf(dir, id))
  }

  /**
   * @param onFailure Called when the replica has failed and will not restart. It closes its files
   *   by itself.
   * @returns False if another process is about to host the slot.
   * @throws A coded error if the slot cannot be opened.
   */
  async open(adopter: Adopter, onFailure: () => void): Promise<boolean> {
    if (!this.lent.tryAcquire()) return false
    const { id } = this
    const { parent } = adopter
    const sharedTree = (): SharedTree | undefined =>
      isTooLarge(adopter) ? undefined : adopter.sharedTree()
    const options = { ...adopter.options, dir: this.#dir, hosted: { id, adopter: adopter.id } }
    const events = {
      voters: (voterIds: readonly number[]): void => void (this.voterIds = voterIds),
      failed: (reason: unknown): void => {
        log.failure(reason, 'slot %d, which replica %d hosts, has failed', id, adopter.id)
        this.lent.release()
        onFailure()
      },
    }
    try {
      this.#replica = new WarmReplica()
      if (await this.#replica.open(options, sharedTree, parent, events)) return true
      if (this.#isReleased) return false
      const { warn, lookUp, askArchive } = parent
      const threadEvents = { ...events, batch: () => undefined, warn, lookUp, askArchive }
      this.#replica = await ReplicaThread.start(options, threadEvents)
      return true
    } catch (error) {
      this.lent.release()
      throw error
    }
  }

  /** True if the replica runs in this thread, and the state has grown too large for that. */
  needsOwnThread(adopter: Adopter): boolean {
    return this.#replica instanceof WarmReplica && isTooLarge(adopter)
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
    this.#replica?.beginShutdown(isGraceful)
  }

  /** For an instance: hands its vote over to another instance. */
  async leave(): Promise<void> {
    await this.#replica?.leave()
  }

  /** Closes the replica. Resolves when another process can open the slot. */
  async close(): Promise<void> {
    await this.#replica?.close(0)
    this.lent.release()
  }

  /**
   * Releases the files of this thread synchronously. `releaseThreads` does that for a replica in a
   * further thread.
   */
  release(): void {
    this.#isReleased = true
    if (this.#replica instanceof WarmReplica) this.#replica.release()
    this.lent.release()
  }
}

function isTooLarge({ sharedTree, heapBytes }: Adopter): boolean {
  const tree = sharedTree()?.tree
  return tree !== undefined && !fitsBesideOwnReplica(tree, heapBytes)
}
