/**
 * The limit on the size of one replica's state: the option `maxStateBytes`, or else the size at
 * which the state would fill a heap, or the memory of the container or machine. docs/performance.md
 * has the measurements behind the constants.
 */
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { STATE_BYTES_DEFAULT_MIN, STATE_HEAP_BYTES_MAX } from '../../core/base/limits.js'
import { RELEASE_030_PROTOCOL } from '../../core/protocol/member.js'
import type { ProcessIdentity } from '../../core/protocol/member.js'
import type { LoadedReplica } from '../../core/replica/loaded-replica.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { ZNODE_BYTES } from '../../core/tree/size.js'
import type { StateLimit, StateSize } from '../../core/tree/size.js'
import { mono } from './clock.js'
import { heapCapacityBytes, memoryBytes } from '../memory/heap-capacity.js'
import { isRunningHere } from '../directory/process-identity.js'
import { FIRST_BACKUP_VIEW } from './view-batches.js'

const MIB = 1024 * 1024
/** The memory of a process without any state. */
const PROCESS_BYTES = 48 * MIB
/**
 * The log and the garbage of a process take this multiple of the state's size, up to
 * `TRANSIENT_BYTES_MAX`.
 */
const TRANSIENT_SHARE = 1.5
const TRANSIENT_BYTES_MAX = 132 * MIB
/** The overhead of a heap, as a fraction of the size of its objects. */
const HEAP_SLACK_SHARE = 0.35
/**
 * A znode's row (its fixed-size fields) takes less memory than `ZNODE_BYTES` plus that overhead, by
 * this fraction of `ZNODE_BYTES`.
 */
const ROW_SAVING_SHARE = 0.22
/** The processes are counted again after this time, because some may have exited unnoticed. */
const RECOUNT_MS = 10_000

type Tree = LoadedReplica['tree']

export interface Memory {
  /** The memory of the container, or else of the machine. */
  readonly totalBytes: number
  /** The bytes that the state can take in the smallest heap. */
  readonly heapBytes: number
  /** The number of the ensemble's processes in that memory, and of their copies of the state. */
  readonly processes: number
  readonly copies: number
  /**
   * Of the state's bytes besides its data, the share that is neither paths nor ACLs. Default: 0.
   */
  readonly rowShare?: number
}

/**
 * Returns the size of the largest state that fits into the memory, assuming the same ratio of
 * `dataBytes` to `bytes`.
 */
export function fittingBytes(memory: Memory, { bytes, dataBytes }: StateSize): number {
  const { totalBytes, heapBytes, processes, copies, rowShare = 0 } = memory
  const heapShare = 1 - dataBytes / bytes
  const costPerByte = copies * (1 + (HEAP_SLACK_SHARE - ROW_SAVING_SHARE * rowShare) * heapShare)
  const freeBytes = totalBytes - processes * PROCESS_BYTES
  const inMemory = Math.max(
    freeBytes / (costPerByte + processes * TRANSIENT_SHARE),
    (freeBytes - processes * TRANSIENT_BYTES_MAX) / costPerByte,
  )
  const inHeap = Math.min(heapBytes, STATE_HEAP_BYTES_MAX) / heapShare
  return Math.floor(Math.max(STATE_BYTES_DEFAULT_MIN, Math.min(inMemory, inHeap)))
}

export class MemoryLimit {
  readonly #maxBytes: number | undefined
  /** The control groups of this process; `undefined` if they do not limit its memory. */
  readonly #groups: string | undefined
  #memory: Memory
  /** The pid of each replica that another process in the same container or machine runs. */
  #others: readonly number[] = []
  #ownReplicas = 1
  /**
   * A fingerprint of the members at the last count. It changes when a member starts, or a link
   * comes up or goes down.
   */
  #counted = ''
  #countedAt = -Infinity

  constructor({
    maxStateBytes,
    heapBytes,
  }: {
    readonly maxStateBytes?: number | undefined
    readonly heapBytes?: number | undefined
  }) {
    this.#maxBytes = maxStateBytes
    const totalBytes = memoryBytes()
    this.#groups = totalBytes < totalmem() ? groupsOf(process.pid) : undefined
    const smallestHeap = Math.min(heapBytes ?? Infinity, heapCapacityBytes())
    this.#memory = { totalBytes, heapBytes: smallestHeap, processes: 1, copies: 2 }
  }

  readonly of: StateLimit = (size) => this.#maxBytes ?? fittingBytes(this.#memory, size)

  /** Brings the limit up to date, and returns its metric. Called for each status. */
  report(
    tree: Tree,
    { connected, oldestProtocol = Infinity }: Pick<ReplicaStatus, 'connected' | 'oldestProtocol'>,
    views: readonly number[],
  ): Record<string, number> {
    const threads = views.filter((view) => view < FIRST_BACKUP_VIEW).length
    if (this.#maxBytes === undefined) this.#count(tree.members, connected.length, threads)
    // In releases up to 0.3.0, a znode really takes all of `ZNODE_BYTES`. So nothing is saved while
    // such a member is present.
    const rowBytes = oldestProtocol > RELEASE_030_PROTOCOL ? tree.size * ZNODE_BYTES : 0
    const rowShare = rowBytes / (tree.bytes - tree.dataBytes)
    this.#memory = { ...this.#memory, rowShare }
    return { treeBytesLimit: Math.min(this.of(tree), Number.MAX_SAFE_INTEGER) }
  }

  /**
   * Counts the processes that share this memory. Each has a copy of the state for each replica that
   * it runs, and one for its main thread. Copies in worker threads are counted only for this
   * process.
   */
  #count(members: Tree['members'], links: number, views: number): void {
    const records = [...members.values()]
    const counted = [links, ...records.map(({ incarnation }) => incarnation.incarnationKey)].join()
    if (counted !== this.#counted || mono() > this.#countedAt + RECOUNT_MS) {
      const pids = records.flatMap(({ process: each }) => (this.#shares(each) ? [each.pid] : []))
      this.#others = pids.filter((pid) => pid !== process.pid)
      this.#ownReplicas = Math.max(1, pids.length - this.#others.length)
      this.#counted = counted
      this.#countedAt = mono()
    }
    const others = new Set(this.#others).size
    const copies = this.#ownReplicas + Math.max(1, views) + this.#others.length + others
    this.#memory = { ...this.#memory, processes: 1 + others, copies }
  }

  #shares(other: ProcessIdentity | undefined): other is ProcessIdentity {
    if (other === undefined || !isRunningHere(other)) return false
    return this.#groups === undefined || this.#groups === groupsOf(other.pid)
  }
}

function groupsOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, 'utf8')
  } catch {
    // The process has exited, or access to /proc is restricted.
    return ''
  }
}
