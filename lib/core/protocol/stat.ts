/** The metadata of a znode, with the fields of ZooKeeper's Stat. */
import type { Zxid } from './zxid.js'

/**
 * The id of a session of any ensemble. Apache ZooKeeper uses all 64 bits. An id is a number if it is a safe integer, and
 * otherwise a bigint, so `===` compares ids exactly.
 */
export type AnySessionId = number | bigint

/**
 * State of one znode. Frozen; one object per state of the znode, shared by all its readers.
 *
 * Times are the leader's wall clock in ms since 1970, the same on every replica but not monotone.
 */
export interface Stat<Id extends AnySessionId = number> {
  /** zxid of the txn that created the znode. */
  readonly czxid: Zxid
  /** zxid of the txn that last set its data (or created it). */
  readonly mzxid: Zxid
  /** zxid of the txn that last created or deleted a child (or created the znode). */
  readonly pzxid: Zxid
  readonly ctime: number
  readonly mtime: number
  /** Number of times the data was set. */
  readonly version: number
  /** Number of child creations plus child deletions. */
  readonly cversion: number
  /** Number of times the ACL was set. */
  readonly aversion: number
  /** Session that owns an ephemeral; 0 for any other znode. */
  readonly ephemeralOwner: Id
  /** Bytes of data. */
  readonly dataLength: number
  readonly numChildren: number
}

/** True if both stats are of one znode. Zxids begin again in a new ensemble, so the time must be equal too. */
export function isSameZnode(one: Stat<AnySessionId>, other: Stat<AnySessionId>): boolean {
  return one.czxid === other.czxid && one.ctime === other.ctime
}

/** Like `isSameZnode`, for the write that has set the data. */
export function isSameData(one: Stat<AnySessionId>, other: Stat<AnySessionId>): boolean {
  return one.mzxid === other.mzxid && one.mtime === other.mtime
}
