/**
 * A *txn* (transaction) is one change of the replicated state. Its *zxid* is its position in the
 * log.
 *
 * Txns are logged, broadcast and applied. The leader makes all checks when it prepares a request,
 * and puts the resulting versions, sequence numbers and times into the txn. So applying a txn
 * cannot fail and reads no clock, and applying any suffix of the log again gives the same tree.
 * Values that follow from the txn's own zxid (czxid, mzxid, pzxid) are left out.
 */
import type { TxnErrorCode } from '../protocol/error-code.js'
import type { Acl } from '../protocol/acl.js'
import type { Incarnation, ProcessIdentity } from '../protocol/member.js'
import type { SessionId, SessionOrigin, ZnodeProperties } from '../protocol/request.js'

/**
 * A checksum of the whole replicated state: the sum of the hashes of its items, modulo 2^52.
 * Replicas that have applied the same transactions have the same digest.
 */
export type Digest = number

export interface CreateTxn extends ZnodeProperties {
  readonly kind: 'create'
  /** Final path, sequence number included. */
  readonly path: string
  readonly data: Uint8Array | undefined
  /** The session that owns the ephemeral; 0 for a persistent znode. */
  readonly owner: SessionId
  /** The number of children ever created under the parent, including this one. */
  readonly parentCreated: number
}

export interface DeleteTxn {
  readonly kind: 'delete'
  readonly path: string
}

export interface SetDataTxn {
  readonly kind: 'setData'
  readonly path: string
  readonly data: Uint8Array | undefined
  /** The resulting version. */
  readonly version: number
}

/**
 * Sets an ACL. The leader has already replaced entries of the scheme `auth` by the requester's
 * identities.
 */
export interface SetAclTxn {
  readonly kind: 'setAcl'
  readonly path: string
  readonly acl: readonly Acl[]
  /** The resulting version of the ACL. */
  readonly aversion: number
}

/**
 * A successful check in a multi. It changes nothing. It is kept so that each operation of the multi
 * has a result.
 */
export interface CheckTxn {
  readonly kind: 'check'
}

export type OperationTxn = CreateTxn | DeleteTxn | SetDataTxn | CheckTxn

export interface MultiTxn {
  readonly kind: 'multi'
  readonly operations: readonly OperationTxn[]
}

/** A request that failed. It takes a zxid too, so that failures keep their place in the order. */
export interface ErrorTxn {
  readonly kind: 'error'
  readonly code: TxnErrorCode
  /**
   * For a multi: 0-based index of the failing operation, and the number of its operations. If a
   * write is refused because the state is at its size limit, `count` has that limit instead
   * (core/protocol/state-refusal.ts).
   */
  readonly index?: number | undefined
  readonly count?: number | undefined
}

export interface SyncTxn {
  readonly kind: 'sync'
}

export interface CreateSessionTxn {
  readonly kind: 'createSession'
  readonly timeoutMs: number
  readonly origin: SessionOrigin
  /**
   * Set for a remote session: the session of a gateway's client, which may move to another View.
   */
  readonly password?: Uint8Array | undefined
}

/** Gives a remote session to another View, and drops the outcomes of its requests so far. */
export interface AttachSessionTxn {
  readonly kind: 'attachSession'
  readonly session: SessionId
  readonly origin: SessionOrigin
}

/**
 * Ends a session and deletes its ephemerals in one zxid. It lists their paths, so that a replay
 * over a fuzzy snapshot also updates parents whose ephemerals are already gone (ZOOKEEPER-3145).
 */
export interface CloseSessionTxn {
  readonly kind: 'closeSession'
  readonly session: SessionId
  readonly paths: readonly string[]
}

/**
 * Records a start (incarnation) of a replica, and ends the sessions of its previous start on the
 * same database, except remote ones. If `vote` is set, only this database holds the vote of that
 * replica id from now on (the amnesia rule in docs/internals/architecture.md).
 */
export interface RegisterTxn {
  readonly kind: 'register'
  readonly replica: number
  readonly incarnation: Incarnation
  readonly process: ProcessIdentity | undefined
  readonly vote: boolean
  readonly closed: readonly CloseSessionTxn[]
}

/** Adds a voter, removes one, or changes an address. `/zookeeper/config` gets the new list. */
export interface ReconfigureTxn {
  readonly kind: 'reconfigure'
  /** Ids of all voters from now on, ascending. */
  readonly voterIds: readonly number[]
  /**
   * Id of the removed member. Its database no longer holds the vote of that id. For a member that
   * uses `discover`, the txn also deletes its `MemberRecord`, and the member need not be a voter.
   */
  readonly removed: number | undefined
  /** The new list of voters and their addresses, as text (core/protocol/voter-list.ts). */
  readonly data: Uint8Array
}

export type TxnBody =
  | CreateTxn
  | DeleteTxn
  | SetDataTxn
  | SetAclTxn
  | MultiTxn
  | ErrorTxn
  | SyncTxn
  | CreateSessionTxn
  | AttachSessionTxn
  | CloseSessionTxn
  | RegisterTxn
  | ReconfigureTxn

/** The request that a txn answers. */
export interface TxnOrigin {
  readonly session: SessionId
  readonly cxid: number
  /**
   * The View has received the outcomes of all requests up to this cxid, so replicas can drop these
   * outcomes.
   */
  readonly settled: number
}

export interface Txn {
  /** The leader's wall clock when it prepared the txn, ms since 1970. */
  readonly time: number
  /**
   * `undefined` for txns that answer no request of an existing session: createSession,
   * attachSession, and the leader's own (expiry, register).
   */
  readonly origin: TxnOrigin | undefined
  /** Digest of the whole state after this txn. */
  readonly digest: Digest
  readonly body: TxnBody
  /**
   * Approximate size of the txn. Set if the size is known without decoding the body, as for a
   * `StoredTxn`.
   */
  readonly approximateBytes?: number
}
