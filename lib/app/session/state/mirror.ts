/**
 * A *mirror* is a recipe's handle on a part of the tree that it needs to read synchronously
 * (`session.local`). A replica has the whole tree in memory, so its mirrors do nothing. A client
 * keeps a cached copy of that part, updated by watches, until the mirror is released.
 * lib/client/copy/copy.ts states what the copy guarantees.
 */
import type { WatchEvent } from '../../../core/protocol/watch-event.js'
import type { Change } from '../../../core/tree/change.js'
import type { WatchMode } from '../watches/session-watches.js'

/**
 * How much of the tree at a path a mirror covers.
 *
 * `znode`: its stat and data.
 *
 * `children`: also the names of its children. `existsSync` of a child can only return `null`.
 *
 * `subtree`: the stat, data and children of each znode in it.
 *
 * `atomicSubtree`: like `subtree`, and `Mirror.isExact` tells whether all of it shows one moment.
 */
export type Extent = 'znode' | 'children' | 'subtree' | 'atomicSubtree'

/** The watches that report the changes within an extent. */
export const WATCH_MODES: Readonly<Record<Extent, readonly WatchMode[]>> = {
  znode: ['persistent'],
  // The second mode names the children. The first also reports a child whose ACL hides it from the
  // second.
  children: ['persistent', 'persistentRecursive'],
  subtree: ['persistentRecursive'],
  atomicSubtree: ['persistentRecursive'],
}

/**
 * These functions are never called during a call to the session. A replica calls only `onEvent`,
 * and only for `follow`.
 */
export interface MirrorListener {
  /**
   * Reports a change of the copy within the extent, after the copy has it. The initial load causes
   * no events. `NodeChildrenChanged` comes for the extent `znode`, and otherwise only if no other
   * event explains a new stat.
   */
  readonly onEvent?: ((event: WatchEvent) => void) | undefined
  /** The mirror was loaded, or read again after a lost connection, or `isExact` has turned true. */
  readonly onState?: (() => void) | undefined
  /** Only a replica uses this. If it is absent, the events are always urgent. */
  readonly urgency?: Urgency | undefined
}

/**
 * Says whether somebody waits for the events of a subtree. If not, the leader sends its txns with
 * the next batch instead of waking the process for each. Every event still comes, in its order.
 */
export class Urgency {
  /** Set by the watch. */
  onChange: (() => void) | undefined
  #isUrgent = false

  get isUrgent(): boolean {
    return this.#isUrgent
  }

  set isUrgent(isUrgent: boolean) {
    if (isUrgent === this.#isUrgent) return
    this.#isUrgent = isUrgent
    this.onChange?.()
  }
}

/**
 * The changes of one txn, or of one update of a client's copy, with paths of the whole tree. `data`
 * can also mean only a new stat.
 */
export type Firing = readonly Change[]

export interface Mirror {
  /**
   * While this is false, the Sync methods throw `CONNECTION_LOSS`. A write or sync with
   * backpressure (`session.patient`) that is called after the mirror was created waits until the
   * mirror is loaded.
   */
  readonly isLoaded: boolean
  /**
   * For the extent `atomicSubtree`: true if its names and data are those of one moment. Otherwise
   * like `isLoaded`.
   */
  readonly isExact: boolean
  /** The changes whose events are firing. A listener may run before another has got its events. */
  readonly firing: Firing | undefined
  /** Idempotent. */
  release(): void
}

/** The mirror of a replica. */
export class WholeTree implements Mirror {
  readonly isLoaded = true
  readonly isExact = true
  firing: Firing | undefined

  release(): void {}
}
