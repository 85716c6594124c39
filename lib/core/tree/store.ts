/**
 * The interface of a state to which txns are applied. The tree (committed txns) and the overlay
 * (all proposed txns) implement it. So the leader computes the result of a txn with the same code
 * that replicas use to apply the txn.
 */
import type { Acl } from '../protocol/acl.js'
import type { Outcome, SessionId, SessionOrigin } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import type { MemberRecord } from './record.js'
import type { Rows } from './rows.js'
import type { Digest } from './txn.js'
import type { Znode } from './znode.js'

/** The part of a session that apply.ts uses. */
export interface SessionSlot {
  readonly id: SessionId
  readonly origin: SessionOrigin
  /** True if the session belongs to a client of a gateway. */
  readonly isRemote: boolean
  readonly lastCxid: number
  /** The session's part of the digest, including its kept outcomes. */
  readonly hash: Digest
  /** Drops the outcomes up to this cxid. */
  forget(settled: number): void
  /** Stores the outcome of a request, and sets `lastCxid` to `cxid`. */
  keep(cxid: number, zxid: Zxid, outcome: Outcome): void
}

export interface Store {
  /**
   * The digest of the whole state. The applying code subtracts the old hash of each changed item,
   * and adds the new one.
   */
  digest: Digest
  /** True if outcomes must contain paths and stats; false if success or failure is enough. */
  readonly keepsResults: boolean
  /**
   * True if the current txn answers a request of this View. The outcome then has frozen `Stat`
   * objects. Those of changed znodes are the cached ones, which reads return too.
   */
  readonly sharesStats?: boolean

  /** The memory for the znodes that `insert` gets. */
  readonly rows: Rows

  /** The znode at `path`. It must not be changed. */
  get(path: string): Znode | undefined
  /** The znode at `path`, which the current txn may change in place. */
  change(path: string): Znode | undefined
  /**
   * Adds a znode. The caller must get `parent` by calling `change()` in the same txn. An
   * ephemeral's session must exist.
   */
  insert(path: string, znode: Znode, parentPath: string, parent: Znode): void
  /**
   * Deletes a znode. The caller must get `parent` by calling `change()` in the same txn, and
   * `znode` by calling `get()`. It must not use `znode` afterwards.
   */
  remove(path: string, znode: Znode, parentPath: string, parent: Znode): void
  /**
   * Reports that the data of `znode` has grown by `bytes`. `change()` must have returned `znode` in
   * the same txn.
   */
  dataChanged(path: string, znode: Znode, bytes: number): void
  /**
   * Call it before a znode's ACL changes from `before` to `after`. @returns The shared list to
   * store instead of `after`.
   */
  replaceAcl(before: readonly Acl[], after: readonly Acl[]): readonly Acl[]

  hasSession(id: SessionId): boolean
  changeSession(id: SessionId): SessionSlot | undefined
  /** Creates a session. A session with a password is a remote session. */
  openSession(
    id: SessionId,
    timeoutMs: number,
    origin: SessionOrigin,
    password: Uint8Array | undefined,
  ): SessionSlot
  /**
   * Moves the session of a gateway's client to the View that `origin` names. `zxid` is the txn that
   * moves it.
   */
  attachSession(session: SessionSlot, origin: SessionOrigin, zxid: Zxid): void
  /** The session must not own ephemerals any more. */
  endSession(session: SessionSlot): void

  member(replica: number): MemberRecord | undefined
  setMember(member: MemberRecord): void
  deleteMember(replica: number): void
}
