/**
 * Messages between members besides Zab's own: forwarded requests, syncs, leases, watches, and the
 * slices of a snapshot.
 */
import type { Incarnation } from '../protocol/member.js'
import type { Request, SessionId } from '../protocol/request.js'
import type { KeyChange } from '../protocol/watch-keys.js'
import type { Zxid } from '../protocol/zxid.js'
import type { SessionRecord, SnapshotTail, ZnodeRecord } from '../tree/record.js'
import type { Txn } from '../tree/txn.js'
import type { ZabMessage } from '../zab/message.js'
import type { DirectLinkId } from './direct-link.js'

/**
 * Requests of the sender's Views, in order. A learner sends them only after it has got UPTODATE.
 */
export interface ForwardMessage {
  readonly kind: 'forward'
  readonly requests: readonly Request[]
  /**
   * Set if the requests use the lane of large messages (lane.ts). The flag itself is not
   * transmitted.
   */
  readonly isLarge?: boolean
}

/** Pairs of a session and its latest heartbeat, for sessions with a new heartbeat. */
export type SessionReport = readonly (readonly [SessionId, number])[]

/**
 * Learner → leader, at most once a tick: the sessions whose View has sent a heartbeat since the
 * last report.
 */
export interface ReportMessage {
  readonly kind: 'report'
  readonly sessions: SessionReport
}

/** Leader → learner: a quorum has confirmed these heartbeats. */
export interface LeaseMessage {
  readonly kind: 'lease'
  readonly sessions: SessionReport
}

/**
 * Leader → learner: a slice of a snapshot. Znodes come in the order of their creation, then the
 * sessions as of the snapshot's end. A session with many stored request outcomes is split into
 * several consecutive records.
 */
export interface SnapNodesMessage {
  readonly kind: 'snapNodes'
  /** 0, 1, 2 … within one snapshot. */
  readonly slice: number
  readonly nodes: readonly ZnodeRecord[]
  readonly sessions: readonly SessionRecord[]
}

/** Learner → leader: slices up to this one are on disk, and more may be sent. */
export interface SnapAckMessage {
  readonly kind: 'snapAck'
  readonly slice: number
}

/**
 * Leader → learner: the end of the snapshot, without its sessions, which were sent before.
 * Proposals after `tail.start` follow.
 */
export interface SnapEndMessage {
  readonly kind: 'snapEnd'
  readonly tail: SnapshotTail
}

/**
 * Learner → leader: the learner has found a wrong digest, or a txn that does not fit its tree, at
 * this zxid.
 */
export interface DivergenceMessage {
  readonly kind: 'divergence'
  readonly zxid: Zxid
}

/**
 * Tells a member that its database is an old copy. `newest` is the newest incarnation of that
 * database that the sender knows.
 */
export interface OldCopyMessage {
  readonly kind: 'oldCopy'
  readonly newest: Incarnation
}

/**
 * Learner → leader: the keys of its Views' watches have changed. The first one after UPTODATE has
 * all keys, and allows the leader to delay the txns that the learner does not wait for.
 */
export interface WatchingMessage extends KeyChange {
  readonly kind: 'watching'
}

/**
 * Learner → leader: a *question*, which asks for the zxid that a sync must wait for. A learner's
 * question numbers ascend.
 */
export interface SyncMessage {
  readonly kind: 'sync'
  readonly number: number
}

/**
 * Leader → learner: when that question was sent, no member had committed a txn after `zxid`. That
 * txn is decided. The answer holds for the earlier questions too.
 */
export interface SyncedMessage {
  readonly kind: 'synced'
  readonly number: number
  readonly zxid: Zxid
}

/**
 * An instance's *standing*: what it reports to its leader, which chooses the voters from these
 * reports (instance/vote-plan.ts).
 */
export interface Standing {
  readonly zone: string
  /** The id of the main slot of its directory. */
  readonly mainId: number
  /**
   * Wall clock, ms since 1970. It only decides which of several instances gets a vote. 0 for an
   * instance that has just restarted with its data.
   */
  readonly startedAt: number
  /** True if the instance is shutting down. */
  readonly isLeaving: boolean
}

/** Learner → leader, among instances: after UPTODATE, and when the learner begins to leave. */
export interface StandingMessage extends Standing {
  readonly kind: 'standing'
}

/**
 * The leader's decision on whether an instance is ready (*settled*), and whether it may exit
 * (*released*).
 */
export interface Verdict {
  /**
   * The instance has caught up, and no change of the voters is due. So the platform may stop
   * another instance.
   */
  readonly isSettled: boolean
  /** The instance is shutting down, and need not wait any longer. */
  readonly isReleased: boolean
}

/**
 * Leader → learner, among instances: the verdict has changed. A settled learner also sends one
 * before its standing.
 */
export interface VerdictMessage extends Verdict {
  readonly kind: 'verdict'
}

/**
 * Learner → leader: that direct link belongs to the learner's only View. `undefined` closes the
 * learner's former link.
 */
export interface DirectLinkMessage {
  readonly kind: 'directLink'
  readonly id: DirectLinkId | undefined
}

export type Message =
  | ZabMessage<Txn>
  | ForwardMessage
  | ReportMessage
  | LeaseMessage
  | SnapNodesMessage
  | SnapAckMessage
  | SnapEndMessage
  | DivergenceMessage
  | OldCopyMessage
  | WatchingMessage
  | SyncMessage
  | SyncedMessage
  | StandingMessage
  | VerdictMessage
  | DirectLinkMessage
