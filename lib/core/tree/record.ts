/**
 * The rows of a snapshot: znodes, sessions and members as plain data, independent of the classes in
 * memory. Znode rows are in the order of creation, so a parent comes before its children.
 */
import type { Incarnation, ProcessIdentity } from '../protocol/member.js'
import type { Outcome, SessionId, SessionOrigin, ZnodeProperties } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Digest } from './txn.js'

export interface ZnodeRecord extends ZnodeProperties {
  readonly path: string
  readonly data: Uint8Array | undefined
  readonly czxid: Zxid
  readonly ctime: number
  readonly mzxid: Zxid
  readonly mtime: number
  readonly pzxid: Zxid
  readonly version: number
  /** The number of children ever created. */
  readonly created: number
  readonly owner: SessionId
  /** Version of the ACL. Absent: 0. */
  readonly aversion?: number | undefined
}

/** An outcome that the View of the session has not confirmed yet. */
export interface KeptOutcome {
  readonly cxid: number
  readonly outcome: Outcome
}

export interface SessionRecord {
  readonly id: SessionId
  readonly timeoutMs: number
  readonly origin: SessionOrigin
  readonly lastCxid: number
  /** Set only for the session of a gateway's client. */
  readonly password?: Uint8Array | undefined
  /**
   * zxid of the txn that gave the session to its present View. Absent if the session has never
   * moved.
   */
  readonly attached?: Zxid | undefined
  readonly outcomes: readonly KeptOutcome[]
}

export interface MemberRecord {
  readonly replica: number
  readonly incarnation: Incarnation
  readonly process: ProcessIdentity | undefined
}

/**
 * The replicated state without the znodes. It is small, so it is copied in one piece at the end of
 * the snapshot.
 */
export interface SnapshotTail {
  /**
   * Each znode row shows the znode as it was at some moment between `start` and `end`. After a
   * replay of the log (start, end], all znodes are as they were at `end`.
   */
  readonly start: Zxid
  readonly end: Zxid
  /** Digest of the whole state at `end`. */
  readonly digest: Digest
  readonly sessions: readonly SessionRecord[]
  readonly members: readonly MemberRecord[]
}

/** The newest complete snapshot on disk. */
export interface RecoveredSnapshot {
  readonly tail: SnapshotTail
  /** Batches of znodes, parents first; read once. */
  readonly nodes: Iterable<readonly ZnodeRecord[]>
  /** The number of batches in `nodes`, if known. */
  readonly batches?: number | undefined
}

/**
 * A storage write for a snapshot. `snapshot` is its id, unique in a database. An incomplete
 * snapshot must not be read.
 */
export type SnapshotWrite =
  | {
      readonly kind: 'snapshotNodes'
      readonly snapshot: number
      readonly nodes: readonly ZnodeRecord[]
    }
  /**
   * Recovery starts from this snapshot from now on. All other snapshots may be deleted later, in
   * slices.
   */
  | { readonly kind: 'snapshotComplete'; readonly snapshot: number; readonly tail: SnapshotTail }
  | { readonly kind: 'snapshotAbort'; readonly snapshot: number }
  /** Deletes every log entry up to `upTo`. A complete snapshot with start ≥ upTo exists. */
  | { readonly kind: 'trim'; readonly upTo: Zxid }
