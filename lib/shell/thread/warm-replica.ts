/**
 * The replica of an adopted slot that runs in the thread of this process's own replica, and starts
 * from that replica's tree instead of its own disk: a *warm start* (docs/internals/handover.md). It
 * has no Views.
 */
import { Log } from '../logging/log.js'
import type { SharedTree } from '../../core/replica/shared-tree.js'
import { ZNODE_BYTES } from '../../core/tree/size.js'
import type { Host } from '../host/host.js'
import { CAN_DELETE_OPEN_FILES } from '../platform/system.js'
import { FileWatch } from './file-watch.js'
import { openReplica } from './open-replica.js'
import type { OpenedReplica } from './open-replica.js'
import { isTaken } from './open-slot.js'
import type { ParentCalls } from './parent-calls.js'
import { QueryServer } from './query-server.js'
import type { ThreadOptions } from './thread-options.js'

const log = new Log('adoption')

/**
 * The heap that a tree really uses for a znode besides its path. The rest of `ZNODE_BYTES` is
 * outside the heap, or in Views.
 */
const ZNODE_HEAP_BYTES = 150
/**
 * If the sharing ends, each of two replicas has a tree, and one of them may also receive a leader's
 * snapshot.
 */
const TREES_MAX = 3

/**
 * True if this thread's heap can hold the trees of two replicas. The limit on the state ensures
 * that only for one replica.
 *
 * @param heapBytes  The bytes of the heap that the state can take.
 */
export function fitsBesideOwnReplica(
  { bytes, dataBytes, size }: Pick<SharedTree['tree'], 'bytes' | 'dataBytes' | 'size'>,
  heapBytes: number,
): boolean {
  return (bytes - dataBytes - size * (ZNODE_BYTES - ZNODE_HEAP_BYTES)) * TREES_MAX <= heapBytes
}

export interface WarmReplicaEvents {
  /** Called with the voters in the replica's log, including undecided changes. */
  readonly voters: (voterIds: readonly number[]) => void
  /** Called when the replica has failed and will not restart. It closes its files by itself. */
  readonly failed: (reason: unknown) => void
}

export class WarmReplica {
  /** Set as soon as the database is open. */
  #host: Host | undefined
  #opened: OpenedReplica | undefined
  #queryServer: QueryServer | undefined
  #fileWatch: FileWatch | undefined
  #closing: Promise<void> | undefined

  /**
   * @param sharedTree  Returns the tree of this process's own replica, if it has one.
   * @returns False if the slot must be loaded from disk instead. No file is open then.
   * @throws StorageError or TransportError if another process has the slot.
   */
  async open(
    options: ThreadOptions,
    sharedTree: () => SharedTree | undefined,
    parent: ParentCalls,
    events: WarmReplicaEvents,
  ): Promise<boolean> {
    try {
      const opened = await openReplica(options, {
        warmStart: { sharedTree, onHost: (host) => (this.#host = host) },
        toView: (view, inputs) => this.#queryServer?.toView(view, inputs),
        status: ({ voters }) => events.voters(voters),
        failed: (_code, reason) => {
          this.#fileWatch?.close()
          // The host releases its database after this call.
          queueMicrotask(() => void this.close())
          events.failed(reason)
        },
        warn: parent.warn,
        lookUp: parent.lookUp,
        askArchive: parent.askArchive,
      })
      this.#opened = opened
      const queryServer = (this.#queryServer = new QueryServer(opened.host, options))
      queryServer.start(opened.slots.dir, opened.id)
      if (!CAN_DELETE_OPEN_FILES) return true
      const watchEvents = { locks: () => [], warn: parent.warn, restored: () => undefined }
      this.#fileWatch = new FileWatch(opened, queryServer, options, watchEvents)
      return true
    } catch (error) {
      await this.close()
      if (isTaken(error)) throw error
      // If the database itself is at fault, the load from disk reports that.
      log.failure(error, 'slot %d cannot start from this tree', options.hosted?.id)
      return false
    }
  }

  beginShutdown(isGraceful: boolean): void {
    this.#fileWatch?.beginShutdown(isGraceful)
  }

  /** For an instance: hands its vote over to another instance. */
  async leave(): Promise<void> {
    await this.#host?.instance?.leave()
  }

  /** Resolves when another process can open the slot. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#fileWatch?.close()
    await Promise.all([this.#opened?.host.close(), this.#queryServer?.close()])
    this.#opened?.slots.close()
  }

  /** Releases the database synchronously, because the process exits or this thread has failed. */
  release(): void {
    this.#fileWatch?.close()
    this.#host?.release()
    void this.#queryServer?.close()
  }
}
