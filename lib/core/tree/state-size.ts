/** The size of the state, and the leader's check of writes against its limit. */
import { Fifo } from '../base/fifo.js'
import {
  QUEUE_LOG_RESERVE_BYTES_MIN,
  REPLACING_RESERVE_BYTES,
  STATE_RESERVE_BYTES,
} from '../base/limits.js'
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { CONTAINER, isCreatedAsImplicitParent } from '../protocol/retention.js'
import type { Zxid } from '../protocol/zxid.js'
import { heapBytesOfAcl } from './acl-table.js'
import type { AclTable } from './acl-table.js'
import { ZNODE_BYTES } from './size.js'
import type { StateLimit, StateSize } from './size.js'
import type { Store } from './store.js'
import type { OperationTxn, SetAclTxn } from './txn.js'

export interface Growth extends StateSize {
  /**
   * True if the write creates an ephemeral, a container or an implicit parent. Such znodes are
   * deleted after use.
   */
  readonly isTemporary?: boolean
  /** True if the write deletes a znode that is not ephemeral. */
  readonly isReplacing?: boolean
}

/** The part of the leader's overlay (leader/overlay.ts) on which the growth by a write depends. */
interface ProposedState extends Pick<Store, 'get'> {
  readonly tree: { readonly acls: AclTable }
}

export const NO_GROWTH: Growth = Object.freeze({ bytes: 0, dataBytes: 0 })

export function addSizes(one: Growth, other: Growth): Growth {
  return {
    bytes: one.bytes + other.bytes,
    dataBytes: one.dataBytes + other.dataBytes,
    isTemporary: one.isTemporary === true || other.isTemporary === true,
    isReplacing: one.isReplacing === true || other.isReplacing === true,
  }
}

/**
 * The change of the size by an operation that the overlay has not applied yet. Negative if the
 * state shrinks.
 */
export function growthBy(overlay: ProposedState, txn: OperationTxn | SetAclTxn): Growth {
  if (txn.kind === 'check') return NO_GROWTH
  if (txn.kind === 'create') {
    const dataBytes = txn.data?.length ?? 0
    const bytes = ZNODE_BYTES + txn.path.length + dataBytes + newBytesOf(overlay, txn.acl)
    const isTemporary =
      txn.owner !== 0 || txn.retention === CONTAINER || isCreatedAsImplicitParent(txn.retention)
    return { bytes, dataBytes, isTemporary }
  }
  const before = overlay.get(txn.path)
  if (txn.kind === 'setAcl') {
    const isLonger = heapBytesOfAcl(txn.acl) > heapBytesOfAcl(before?.acl ?? OPEN_ACL)
    // The old list is freed only if no other znode has it.
    const isShared = before !== undefined && overlay.tree.acls.countOf(before.acl) !== 1
    return isLonger || isShared ? { bytes: newBytesOf(overlay, txn.acl), dataBytes: 0 } : NO_GROWTH
  }
  const length = before?.dataLength ?? 0
  if (txn.kind === 'delete')
    return {
      bytes: -(ZNODE_BYTES + txn.path.length + length),
      dataBytes: -length,
      isReplacing: before?.owner === 0,
    }
  const dataBytes = (txn.data?.length ?? 0) - length
  return dataBytes === 0 ? NO_GROWTH : { bytes: dataBytes, dataBytes }
}

/** A list that the tree has already costs nothing. */
function newBytesOf({ tree }: ProposedState, acl: readonly Acl[] | undefined): number {
  return acl === undefined || tree.acls.has(acl) ? 0 : heapBytesOfAcl(acl)
}

/**
 * The size that the tree will have after all proposed writes. So a burst of writes cannot pass the
 * limit.
 *
 * Writes that create temporary znodes have a reserve beyond the limit. Without it, no process could
 * take the lock that it needs to shrink the state. The logs of queues have a further reserve, which
 * is large enough for a checkpoint of any queue (leader/queue-space.ts).
 */
export class ProposedSize {
  readonly #tree: StateSize
  readonly #limit: StateLimit | undefined
  /** The growth by each proposed write that changes the size, oldest first. */
  readonly #writes = new Fifo<{ readonly zxid: Zxid; readonly growth: Growth }>()
  #bytes = 0
  #dataBytes = 0
  /** By how much the logs of queues have grown in their reserve. Locks keep their own space. */
  #logBytes = 0
  /**
   * The size at which the reserve began; `undefined` while writes fit. It may be far above a limit
   * that has fallen.
   */
  #fullBytes: number | undefined

  constructor(tree: StateSize, limit: StateLimit | undefined) {
    this.#tree = tree
    this.#limit = limit
  }

  /** True if the latest write that grows the state has not fitted below the limit. */
  get isFull(): boolean {
    return this.#fullBytes !== undefined
  }

  /**
   * Counts the growth by a write, unless it exceeds the limit.
   *
   * @param isQueueLog True if the write may use the reserve of a queue's log.
   * @returns That limit; `undefined` if the write fits.
   */
  add(zxid: Zxid, growth: Growth, isQueueLog: boolean = false): number | undefined {
    if (this.#limit === undefined || growth === NO_GROWTH) return undefined
    if (growth.bytes > 0) {
      const size = this.#sizeAfter(growth)
      const { bytes } = size
      const limit = this.#limit(size)
      if (bytes <= limit) {
        this.#fullBytes = undefined
        this.#logBytes = 0
      } else {
        this.#fullBytes ??= bytes - growth.bytes
        const startBytes = Math.max(limit, this.#fullBytes)
        const reserveBytes = isQueueLog
          ? Math.max(startBytes, QUEUE_LOG_RESERVE_BYTES_MIN)
          : this.#logBytes + (growth.isReplacing ? REPLACING_RESERVE_BYTES : STATE_RESERVE_BYTES)
        if (growth.isTemporary !== true || bytes > startBytes + reserveBytes) return limit
      }
    }
    if (isQueueLog && this.isFull) this.#logBytes = Math.max(this.#logBytes + growth.bytes, 0)
    this.#writes.push({ zxid, growth })
    this.#bytes += growth.bytes
    this.#dataBytes += growth.dataBytes
    return undefined
  }

  /** Returns the size after this growth, and the limit for such a state. */
  after(growth: StateSize): { readonly bytes: number; readonly limitBytes: number } {
    const size = this.#sizeAfter(growth)
    return { bytes: size.bytes, limitBytes: this.#limit?.(size) ?? Infinity }
  }

  #sizeAfter({ bytes, dataBytes }: StateSize): StateSize {
    return {
      bytes: this.#tree.bytes + this.#bytes + bytes,
      dataBytes: this.#tree.dataBytes + this.#dataBytes + dataBytes,
    }
  }

  /** Forgets the writes up to `applied`, which the tree now counts itself. */
  prune(applied: Zxid): void {
    while ((this.#writes.first?.zxid ?? Infinity) <= applied) {
      const { growth } = this.#writes.shift()!
      this.#bytes -= growth.bytes
      this.#dataBytes -= growth.dataBytes
    }
  }
}
