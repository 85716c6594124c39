/** Watches: their kinds and their events. */
import type { Zxid } from './zxid.js'

/**
 * `data`: one-shot, set by getData and exists; fires when the znode is created, set or deleted.
 *
 * `child`: one-shot, set by getChildren; fires when a child is created or deleted, or the znode is
 * deleted.
 *
 * `persistent`: fires for the events of both `data` and `child`, repeatedly.
 *
 * `persistentRecursive`: creation, data and deletion of the path and its whole subtree, repeatedly.
 */
export type WatchKind = 'data' | 'child' | 'persistent' | 'persistentRecursive'

/**
 * What a {@link WatchEvent} reports.
 *
 * - `NodeCreated`, `NodeDeleted`, `NodeDataChanged`: the znode was created or deleted, or its data
 *   was set, even to the same value. Data watches, persistent watches, and recursive watches at or
 *   above the path get these. Child watches get `NodeDeleted` too.
 * - `NodeChildrenChanged`: a child was created or deleted. Child watches and persistent watches of
 *   the parent get it.
 * - `DataWatchRemoved`, `ChildWatchRemoved`, `PersistentWatchRemoved`: `removeWatches` has removed
 *   the watch.
 */
export type WatchEventType =
  | 'NodeCreated'
  | 'NodeDeleted'
  | 'NodeDataChanged'
  | 'NodeChildrenChanged'
  /** The watch itself was removed by its owner. */
  | 'DataWatchRemoved'
  | 'ChildWatchRemoved'
  | 'PersistentWatchRemoved'

/**
 * One change of one znode, as a watch reports it. The object is frozen, and does not contain the
 * znode's data. A listener gets each change once, in zxid order, even if it is registered in
 * several ways.
 *
 * If a replica catches up from a snapshot, a watch gets at most one event per path and type for all
 * changes in between.
 */
export interface WatchEvent {
  /** What happened to the znode. */
  readonly type: WatchEventType
  /** The path of the znode. For `NodeChildrenChanged`, the path of the parent. */
  readonly path: string
  /**
   * The zxid of the transaction that caused the event. After catching up from a snapshot, it is the
   * snapshot's zxid. For a removed watch, it is the zxid of the last transaction that this thread
   * had applied.
   */
  readonly zxid: Zxid
  /**
   * Set only by `vivarium/client`: the event stands for changes that may have happened while the
   * client was disconnected. Read the znode again, or the whole subtree of a recursive watch.
   */
  readonly missed?: true
}
