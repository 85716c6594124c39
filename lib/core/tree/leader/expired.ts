/**
 * Finds the containers and TTL znodes that the leader must delete. It changes nothing: the leader
 * checks again that a znode is expired when it prepares the deletion.
 *
 * @see org.apache.zookeeper.server.ContainerManager
 */
import { Fifo } from '../../base/fifo.js'
import { KeyedHeap } from '../../base/keyed-heap.js'
import {
  CONTAINER,
  KEPT,
  isCreatedAsImplicitParent,
  isStillImplicitParent,
} from '../../protocol/retention.js'
import type { Retention } from '../../protocol/retention.js'
import type { Change } from '../change.js'
import type { Tree } from '../tree.js'
import type { Znode } from '../znode.js'

/**
 * An implicit parent (protocol/retention.ts) waits this long for its first child. A client creates
 * that child several round trips later, and behind all its other requests. If the parent were
 * deleted by then, the client would retry forever.
 */
const UNUSED_MS = 60_000

/**
 * Returns how the znode is kept now. An implicit parent counts as a container until its data or its
 * ACL is set.
 */
export function retentionOf(znode: Znode): Retention {
  if (!isCreatedAsImplicitParent(znode.retention)) return znode.retention
  return isStillImplicitParent(znode.retention, znode) ? CONTAINER : KEPT
}

/**
 * True for a container that had children and has none now, for an empty implicit parent, and for a
 * TTL znode without children whose TTL has passed since its data was last set. `wall` is ms since
 * 1970.
 */
export function isExpired(znode: Znode, wall: number): boolean {
  const retention = retentionOf(znode)
  if (retention === KEPT || znode.numChildren > 0) return false
  if (retention !== CONTAINER) return wall - znode.mtime > retention
  return znode.created > 0 || isCreatedAsImplicitParent(znode.retention)
}

/**
 * Follows the changes of a tree, and so knows its expired znodes without a search. A znode that is
 * in use costs no time.
 *
 * A container stays while it is in use: a client has created or deleted a child since the check
 * before the last one. A container whose last child was an expired container needs no further
 * check, so a chain of nested containers is deleted without further waiting.
 */
export class ExpiredZnodes {
  readonly #tree: Tree
  readonly #containerIntervalMs: number
  /** The next check at or after this time (monotonic ms) includes the containers. */
  #containersAt: number
  /** The wall clock of the last check. */
  #checkedAt = -Infinity
  /** The TTL znodes without children, by the end of their time to live. */
  readonly #timed = new KeyedHeap<string>()
  /** The empty containers that wait for a check. */
  #empty = new Set<string>()
  /** The containers that were empty at a check. */
  readonly #due = new Fifo<string>()
  /** The containers that were used since the last check, and in the interval before it. */
  #used = new Set<string>()
  #usedBefore = new Set<string>()
  /** The implicit parents that have never had a child, each with its ctime. */
  readonly #unused = new Map<string, number>()
  /**
   * The containers and TTL znodes that existed when this object was created. They are examined in
   * slices, so that a million of them do not block the thread.
   */
  #unread: Iterator<string> | undefined

  /** @param mono  Monotonic ms. Containers are first checked one interval later. */
  constructor(tree: Tree, mono: number, containerIntervalMs: number) {
    this.#tree = tree
    this.#containerIntervalMs = containerIntervalMs
    this.#containersAt = mono + containerIntervalMs
    this.#unread = tree.retained.size === 0 ? undefined : tree.retained.values()
  }

  /** The number of paths that this object keeps. */
  get size(): number {
    const used = this.#used.size + this.#usedBefore.size + this.#unused.size
    return this.#timed.size + this.#empty.size + this.#due.length + used
  }

  /**
   * Must be called after each txn that the tree has applied.
   *
   * @param cleaned The retention of the expired znode that the txn deletes; `KEPT` for any other
   *   txn.
   * @returns The number of containers and TTL znodes that the txn has created.
   */
  applied(changes: readonly Change[], cleaned: Retention): number {
    const { retained } = this.#tree
    if (retained.size === 0 && this.size === 0) return 0
    let created = 0
    for (const { kind, path, parent } of changes) {
      if (kind === 'deleted') this.#forget(path)
      else if (retained.has(path)) {
        this.recheck(path)
        if (kind === 'created') created += 1
        // A new implicit parent gets the same grace period for its first child as a container gets
        // for its next child.
        if (this.#empty.has(path)) this.#used.add(path)
      }
      if (kind === 'data' || !retained.has(parent)) continue
      this.recheck(parent)
      if (cleaned === KEPT) this.#used.add(parent)
      else if (cleaned === CONTAINER && this.#empty.delete(parent)) this.#due.push(parent)
    }
    return created
  }

  /**
   * Re-examines whether and when the znode expires. Call it for a path from `take` whose znode was
   * not deleted.
   */
  recheck(path: string): void {
    const znode = this.#tree.get(path)
    const retention = znode === undefined ? KEPT : retentionOf(znode)
    if (znode === undefined || retention === KEPT || znode.numChildren > 0) this.#forget(path)
    else if (retention !== CONTAINER) this.#timed.set(path, znode.mtime + retention)
    else if (isExpired(znode, this.#checkedAt)) {
      this.#empty.add(path)
      if (znode.created === 0) this.#unused.set(path, znode.mtime)
      else this.#unused.delete(path)
    }
  }

  /**
   * Makes the znodes that have expired by now available to `take`. Examines at most `looksMax` of
   * the znodes in `#unread`.
   */
  check({ mono, wall }: { readonly mono: number; readonly wall: number }, looksMax: number): void {
    for (let looks = 0; looks < looksMax && this.#unread !== undefined; looks++) {
      const { done, value: path } = this.#unread.next()
      if (done === true) this.#unread = undefined
      else this.recheck(path)
    }
    this.#checkedAt = wall
    this.#usedBefore = this.#used
    this.#used = new Set()
    if (mono < this.#containersAt) return
    this.#containersAt = mono + this.#containerIntervalMs
    for (const path of this.#empty) this.#due.push(path)
    this.#empty = new Set()
  }

  /**
   * Removes and returns the path of a znode that is due; `undefined` if there is none.
   *
   * @param isFull True if the state is at its size limit. The implicit parents of refused writes
   *   are then not kept for `UNUSED_MS`, because they use up the reserve (state-size.ts).
   */
  take(isFull = false): string | undefined {
    for (let path = this.#due.shift(); path !== undefined; path = this.#due.shift()) {
      const ageMs = Math.abs(this.#checkedAt - (this.#unused.get(path) ?? Infinity))
      const isAwaited = !isFull && ageMs < UNUSED_MS
      if (!isAwaited && !this.#used.has(path) && !this.#usedBefore.has(path)) return path
      this.recheck(path)
    }
    return this.#timed.popBelow(this.#checkedAt)
  }

  #forget(path: string): void {
    this.#timed.delete(path)
    this.#unused.delete(path)
    this.#empty.delete(path)
  }
}
