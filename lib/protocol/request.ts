/**
 * The requests of sessions and their outcomes. Data only.
 *
 * A request is relative ("append a sequence number", "if the version is 3"); the leader turns it into an absolute txn
 * (tree/txn.ts). Reads are not requests: they never leave the process.
 */
import type { Acl, Identity } from './acl.js'
import type { TxnErrorCode } from './error-code.js'
import type { Retention } from './retention.js'
import type { Stat } from './stat.js'
import type { ListedVoter } from './voter-list.js'
import type { Zxid } from './zxid.js'

/** zxid of the txn that created the session, so it is unique forever. 0 means none. */
export type SessionId = Zxid

/** What a create can set besides the data and the owner. Requests, txns and snapshots have the same properties. */
export interface ZnodeProperties {
  /** Absent: open to everybody. */
  readonly acl?: readonly Acl[] | undefined
  /** Absent: kept until it is deleted. Not allowed for an ephemeral. */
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
}

export type Operation = CreateOperation | DeleteOperation | SetDataOperation | CheckOperation

export interface MultiOperation {
  readonly kind: 'multi'
  readonly operations: readonly Operation[]
}

/** Sets the ACL of a znode. Not allowed in a multi. `version` is that of the ACL, which has its own counter. */
export interface SetAclOperation {
  readonly kind: 'setAcl'
  readonly path: string
  readonly acl: readonly Acl[]
  /** −1 matches any version. */
  readonly version: number
}

/** A sync is broadcast and decided like a write, but changes nothing. */
export interface SyncOperation {
  readonly kind: 'sync'
}

export interface CloseSessionOperation {
  readonly kind: 'closeSession'
}

/**
 * Changes the voters: exactly one of `add` and `remove` is set. A second `add` of a voter changes its address.
 *
 * @see lib/replica/voter-change.ts
 */
export interface ReconfigureOperation {
  readonly kind: 'reconfigure'
  readonly add?: ListedVoter | undefined
  /** The id of the voter. */
  readonly remove?: number | undefined
  /** zxid of the txn that made the current list; −1 matches any. */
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
  /** The View has settled all requests up to this cxid, so their outcomes can be dropped. */
  readonly settled: number
  readonly body: RequestBody
  /** The identities of the requester besides `world:anyone`. */
  readonly auth?: readonly Identity[] | undefined
  /**
   * zxid of the txn that attached the session to the requesting View. Absent: the View that created the session still
   * has it. Requests of a former View are ignored (in ZooKeeper: SESSIONMOVED).
   */
  readonly attached?: Zxid | undefined
}

/**
 * The View's request that created or attached a session. It identifies the request before the session has an id, so
 * that one request creates only one session.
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
   * Set for a remote session (a session of a gateway's client). Any View that knows the password can attach it, and it
   * does not end with the process of its View. Absent: the session ends with that process.
   */
  readonly password?: Uint8Array | undefined
  /** If present, the request attaches an existing session instead of creating one. */
  readonly attach?: Attachment | undefined
}

/**
 * Names the remote session to attach, and the session's latest attachment as the requesting View knows it. If the
 * session has been attached again since then, the request is ignored.
 */
export interface Attachment {
  readonly session: SessionId
  /** zxid of the txn that made this attachment. */
  readonly from: Zxid
}

export type Request = SessionRequest | CreateSessionRequest

/** The result of one operation of a multi, as the public API shows it. */
export type OperationResult =
  | { readonly kind: 'create'; readonly path: string; readonly stat: Stat }
  | { readonly kind: 'delete' }
  | { readonly kind: 'setData'; readonly stat: Stat }
  | { readonly kind: 'check' }
  | { readonly kind: 'error'; readonly code: TxnErrorCode | 'OK'; readonly errno: number }

/** The outcome of a request. */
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
