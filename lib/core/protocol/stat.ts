/** The metadata of a znode, with the fields of ZooKeeper's Stat. */
import type { Zxid } from './zxid.js'

/**
 * The id of a session, in Vivarium or in Apache ZooKeeper, which uses all 64 bits. An id is a
 * number if it is a safe integer, and otherwise a bigint. So `===` compares ids exactly, but
 * `JSON.stringify` throws for a bigint id.
 */
export type AnySessionId = number | bigint

/**
 * The metadata of a znode, with the fields of ZooKeeper's `Stat`. The object is frozen and shared
 * by all readers. It does not change when the znode does.
 *
 * A zxid is the position of a transaction in the order of all writes, so a later write has a
 * greater zxid. Times come from the leader's wall clock. They are the same on every replica, but
 * can go backwards.
 */
export interface Stat<Id extends AnySessionId = number> {
  /** The zxid of the transaction that created the znode. */
  readonly czxid: Zxid
  /** The zxid of the transaction that last set the znode's data, or created the znode. */
  readonly mzxid: Zxid
  /** The zxid of the transaction that last created or deleted a child, or created the znode. */
  readonly pzxid: Zxid
  /** When the znode was created, in ms since 1970. */
  readonly ctime: number
  /** When the znode's data was last set, or the znode was created, in ms since 1970. */
  readonly mtime: number
  /**
   * The number of times the data was set; 0 for a new znode. Pass it to `setData` or `delete` for a
   * compare-and-set. It restarts at 0 if the znode is deleted and created again.
   */
  readonly version: number
  /** Number of child creations plus child deletions. */
  readonly cversion: number
  /** Number of times the ACL was set. */
  readonly aversion: number
  /** The id of the session that owns this ephemeral znode; 0 for any other znode. */
  readonly ephemeralOwner: Id
  /** The length of the data, in bytes. */
  readonly dataLength: number
  /** The number of direct children. */
  readonly numChildren: number
}

/**
 * True if both stats describe the same znode. Zxids begin again in a new ensemble, so the time must
 * be equal too.
 */
export function isSameZnode(one: Stat<AnySessionId>, other: Stat<AnySessionId>): boolean {
  return one.czxid === other.czxid && one.ctime === other.ctime
}

/** Like `isSameZnode`, for the write that has set the data. */
export function isSameData(one: Stat<AnySessionId>, other: Stat<AnySessionId>): boolean {
  return one.mzxid === other.mzxid && one.mtime === other.mtime
}
