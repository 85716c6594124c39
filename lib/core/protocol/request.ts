/**
 * The requests of sessions and their outcomes. Data only.
 *
 * A request is relative ("append a sequence number", "if the version is 3"); the leader turns it
 * into an absolute txn (core/tree/txn.ts). Reads are not requests: they never leave the process.
 */
import type { Acl, Identity } from './acl.js'
import type { TxnErrorCode } from './error-code.js'
import type { Retention } from './retention.js'
import type { AnySessionId, Stat } from './stat.js'
import type { ListedServer } from './voter-list.js'
import type { Zxid } from './zxid.js'

/**
 * The id of a session: the zxid of the transaction that created it, so it is never reused. 0 means
 * no session.
 */
export type SessionId = Zxid

/**
 * What a create can set besides the data and the owner. Requests, txns and snapshots have the same
 * properties.
 */
export interface ZnodeProperties {
  /** The znode's ACL. If absent, everybody has all permissions. */
  readonly acl?: readonly Acl[] | undefined
  /**
   * Makes the znode a container or gives it a TTL. If absent, it is neither. Not allowed for an
   * ephemeral.
   */
  readonly retention?: Retention | undefined
}

export interface CreateOperation extends ZnodeProperties {
  readonly kind: 'create'
  readonly path: string
  /** `undefined` is ZooKeeper's null data, distinct from empty. */
  readonly data: Uint8Array | undefined
  readonly ephemeral: boolean
  readonly sequential: boolean
}

export interface DeleteOperation {
  readonly kind: 'delete'
  readonly path: string
  /** −1 matches any version. */
  readonly version: number
}

export interface SetDataOperation {
  readonly kind: 'setData'
  readonly path: string
  readonly data: Uint8Array | undefined
  /** −1 matches any version. */
  readonly version: number
}

/** Checks the version of a znode. Valid only inside a multi (ZOOKEEPER-2623). */
export interface CheckOperation {
  readonly kind: 'check'
  readonly path: string
  /** −1 matches any version, but the znode must exist. */
  readonly version: number
  /**
   * The `mzxid` that the znode must have; with version −1, its `czxid`. A version repeats after a
   * deletion or a restore, and a zxid does not.
   */
  readonly zxid?: Zxid | undefined
}

export type Operation = CreateOperation | DeleteOperation | SetDataOperation | CheckOperation

export interface MultiOperation {
  readonly kind: 'multi'
  readonly operations: readonly Operation[]
}

/**
 * Sets the ACL of a znode. Not allowed in a multi. `version` is that of the ACL, which has its own
 * counter.
 */
export interface SetAclOperation {
  readonly kind: 'setAcl'
  readonly path: string
  readonly acl: readonly Acl[]
  /** −1 matches any version. */
  readonly version: number
}

/**
 * A sync changes nothing. One that reaches a leader as a request is broadcast and decided like a
 * write.
 */
export interface SyncOperation {
  readonly kind: 'sync'
  /**
   * True if the sync must be a txn, even if the leader can answer it without one. The flag is not
   * transmitted.
   */
  readonly isTxn?: boolean
}

export interface CloseSessionOperation {
  readonly kind: 'closeSession'
  /** True if the session's thread has ended without a `close`. Its wills are executed (will.ts). */
  readonly isAbandoned?: boolean | undefined
}

/**
 * Changes the voters: exactly one of `add` and `remove` is set. A second `add` of a voter changes
 * its address. Adding an observer only lists it, unless that member is a voter, which then loses
 * its vote.
 *
 * @see lib/core/replica/leader/voter-change.ts
 */
export interface ReconfigureOperation {
  readonly kind: 'reconfigure'
  readonly add?: ListedServer | undefined
  /** The id of the voter or observer to remove. */
  readonly remove?: number | undefined
  /**
   * The expected version of the voter list: the zxid of the txn that last changed it. −1 matches
   * any version.
   */
  readonly version: number
}

export type RequestBody =
  | CreateOperation
  | DeleteOperation
  | SetDataOperation
  | SetAclOperation
  | MultiOperation
  | SyncOperation
  | CloseSessionOperation
  | ReconfigureOperation

/** A request of an existing session. */
export interface SessionRequest {
  readonly kind: 'request'
  readonly session: SessionId
  /** Sequence number of the request in its session: 1, 2, 3 … without a gap. */
  readonly cxid: number
  /**
   * The View has received the outcomes of all requests up to this cxid, so replicas need not store
   * them any more.
   */
  readonly settled: number
  readonly body: RequestBody
  /** The identities of the requester besides `world:anyone`. */
  readonly auth?: readonly Identity[] | undefined
  /**
   * zxid of the txn that attached the session to the requesting View. Absent: the View that created
   * the session still has it. Requests of a former View are ignored (in ZooKeeper: SESSIONMOVED).
   */
  readonly attached?: Zxid | undefined
}

/**
 * Identifies the request with which a View created a session or took it over. A new session has no
 * id yet, so a repeated request is recognized by these fields and creates no second session.
 */
export interface SessionOrigin {
  readonly replica: number
  /** The random key of the replica's incarnation (`Incarnation.incarnationKey`). */
  readonly incarnationKey: number
  readonly view: number
  /** Sequence number among the View's requests for sessions, from 1. */
  readonly number: number
}

export interface CreateSessionRequest {
  readonly kind: 'createSession'
  readonly origin: SessionOrigin
  readonly timeoutMs: number
  /**
   * Set for a remote session (a session of a gateway's client). Any View that knows the password
   * can attach it, and it does not end with the process of its View. Absent: the session ends with
   * that process.
   */
  readonly password?: Uint8Array | undefined
  /** If present, the request attaches an existing session instead of creating one. */
  readonly attach?: Attachment | undefined
}

/**
 * Moves the session of a gateway's client to the requesting View. This is a compare-and-set: the
 * request is ignored if the session has moved again since the txn `from`.
 */
export interface Attachment {
  readonly session: SessionId
  /** zxid of the txn that last attached the session to a View, as far as the requester knows. */
  readonly from: Zxid
}

export type Request = SessionRequest | CreateSessionRequest

/**
 * The result of one operation of a multi. `kind` names the operation.
 *
 * - `create` has the actual `path`, including any sequence number, and the new znode's `stat`.
 * - `setData` has the znode's new `stat`.
 * - `delete` and `check` have no further fields.
 * - `error` is what every operation of a failed multi has in `ZooKeeperError.results`, with a
 *   `code` and its number, `errno`. The code is `OK` before the failed operation, and
 *   `RUNTIME_INCONSISTENCY` after it.
 */
export type OperationResult<Id extends AnySessionId = SessionId> =
  | {
      /** The operation has created a znode. */
      readonly kind: 'create'
      /** The actual path of the new znode, including any sequence number. */
      readonly path: string
      /** The stat of the new znode. */
      readonly stat: Stat<Id>
    }
  | {
      /** The operation has deleted a znode. */
      readonly kind: 'delete'
    }
  | {
      /** The operation has replaced the data of a znode. */
      readonly kind: 'setData'
      /** The stat of the znode after the write. */
      readonly stat: Stat<Id>
    }
  | {
      /** The znode exists, and has the expected version. */
      readonly kind: 'check'
    }
  | {
      /** The multi has failed, so none of its operations has taken effect. */
      readonly kind: 'error'
      /**
       * The error of the failed operation. It is `OK` for the operations before it, and
       * `RUNTIME_INCONSISTENCY` for those after it.
       */
      readonly code: TxnErrorCode | 'OK'
      /** ZooKeeper's number for `code`. */
      readonly errno: number
    }

export type Outcome =
  | { readonly kind: 'ok'; readonly zxid: Zxid; readonly result: OutcomeResult }
  | {
      readonly kind: 'error'
      readonly zxid: Zxid
      readonly code: TxnErrorCode
      /** For a multi: index of the failing operation, and number of operations. */
      readonly index?: number | undefined
      readonly count?: number | undefined
    }

export type OutcomeResult =
  | { readonly kind: 'create'; readonly path: string; readonly stat: Stat }
  | { readonly kind: 'setData'; readonly stat: Stat }
  | { readonly kind: 'setAcl'; readonly stat: Stat }
  | { readonly kind: 'multi'; readonly results: readonly OperationResult[] }
  | { readonly kind: 'none' }
