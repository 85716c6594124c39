/** Watches: their kinds and their events. */
import type { Zxid } from './zxid.js'

/**
 * `data`: one-shot, set by getData and exists; fires when the znode is created, set or deleted.
 *
 * `child`: one-shot, set by getChildren; fires when a child is created or deleted, or the znode is deleted.
 *
 * `persistent`: fires for the events of both `data` and `child`, repeatedly.
 *
 * `persistentRecursive`: creation, data and deletion of the path and its whole subtree, repeatedly.
 */
export type WatchKind = 'data' | 'child' | 'persistent' | 'persistentRecursive'

export type WatchEventType =
  | 'NodeCreated'
  | 'NodeDeleted'
  | 'NodeDataChanged'
  | 'NodeChildrenChanged'
  /** The watch itself was removed by its owner. */
  | 'DataWatchRemoved'
  | 'ChildWatchRemoved'
  | 'PersistentWatchRemoved'

/** One change of one znode. Each watcher gets it once, in zxid order. */
export interface WatchEvent {
  readonly type: WatchEventType
  readonly path: string
  /**
   * zxid of the txn that caused the event. After catching up by a snapshot: zxid of the snapshot. If a watch was
   * removed: zxid of the last txn that the View had applied.
   */
  readonly zxid: Zxid
  /**
   * Only at a client: the event stands for changes that may have happened while there was no connection. Read the znode
   * again, or the subtree of a recursive watch.
   */
  readonly missed?: true
}
