/**
 * Messages of Zab between members, named as in the paper and in ZooKeeper. One union member per
 * message.
 *
 * A link between two members may break and lose any suffix of its messages. Pings and pongs may
 * overtake other messages; the others arrive in order. All phases share the link.
 */
import type { Epoch, Zxid } from '../protocol/zxid.js'
import type { Entry, Registry } from './entry.js'

/** A vote: the candidate and how recent its history is. Compared by epoch, then zxid, then id. */
export interface Vote {
  readonly leader: number
  /** The candidate's currentEpoch. */
  readonly epoch: Epoch
  /** The candidate's last logged zxid. */
  readonly zxid: Zxid
}

export type MemberState = 'looking' | 'following' | 'leading' | 'observing'

/**
 * Fast leader election: the sender's state and vote. It is sent when either changes, when a link
 * comes up while the sender looks or leads, and as an answer to a looking member. A looking member
 * also repeats it at intervals.
 */
export interface NotificationMessage {
  readonly kind: 'notification'
  readonly state: MemberState
  /** Number of the election round. After an election: the round in which the leader was elected. */
  readonly round: number
  readonly vote: Vote
  /** True if the sender's database may vote. */
  readonly voter: boolean
  /** True if the sender has no txn and no snapshot, so that it may help to form the cluster. */
  readonly empty: boolean
  /** True if the sender leads and a quorum has acknowledged its NEWLEADER. */
  readonly established: boolean
}

/** Discovery: the sender asks to follow (FOLLOWERINFO, CEPOCH). */
export interface FollowerInfoMessage {
  readonly kind: 'followerInfo'
  readonly acceptedEpoch: Epoch
  readonly voter: boolean
  readonly empty: boolean
  readonly role: 'voter' | 'observer'
}

/** Discovery: the leader proposes its epoch (LEADERINFO, NEWEPOCH). */
export interface LeaderInfoMessage {
  readonly kind: 'leaderInfo'
  readonly epoch: Epoch
}

/**
 * Discovery: the epoch is durable at the learner, which reports how far its log reaches (ACKEPOCH).
 */
export interface AckEpochMessage {
  readonly kind: 'ackEpoch'
  readonly epoch: Epoch
  /**
   * False if the learner had accepted this epoch before, perhaps from another leader. Then its
   * promise does not count.
   */
  readonly fresh: boolean
  readonly currentEpoch: Epoch
  readonly lastZxid: Zxid
  readonly voter: boolean
  readonly empty: boolean
  /**
   * The last zxid of each epoch in the learner's log, ascending, beginning with the base of the
   * log. Only the newest `EPOCH_ENDS_MAX` values are sent.
   */
  readonly epochEnds: readonly Zxid[]
  /** True if the learner's snapshot and log are wrong, so that it needs a SNAP. */
  readonly needsSnapshot: boolean
}

/**
 * Synchronization: the learner must cut its log after `from` (up to there both logs are equal).
 * Proposals follow.
 */
export interface DiffMessage {
  readonly kind: 'diff'
  /** The newest zxid that both logs contain. The learner truncates its entries after it. */
  readonly from: Zxid
}

/**
 * Synchronization: a snapshot follows in slices (core/replica/message.ts), then proposals after
 * `start`.
 */
export interface SnapMessage {
  readonly kind: 'snap'
  readonly start: Zxid
}

/** Synchronization: the history of the new epoch is complete (NEWLEADER). */
export interface NewLeaderMessage {
  readonly kind: 'newLeader'
  readonly epoch: Epoch
  readonly clusterId: string
  /** Last zxid of the history that the leader has sent. The learner's log must now end with it. */
  readonly lastZxid: Zxid
  readonly registry: Registry
  /**
   * True if a new cluster is being formed. Each voter then gains its right to vote when it stores
   * this message.
   */
  readonly bootstrap: boolean
}

/** The epoch, and the learner's log up to `lastZxid`, are durable. */
export interface AckNewLeaderMessage {
  readonly kind: 'ackNewLeader'
  readonly epoch: Epoch
  /** The learner has everything up to this zxid on disk. */
  readonly lastZxid: Zxid
  readonly voter: boolean
}

/**
 * The leader is established and this learner may serve: everything up to `committed` is decided.
 */
export interface UpToDateMessage {
  readonly kind: 'upToDate'
  readonly epoch: Epoch
  readonly committed: Zxid
}

export interface ProposalMessage<T> {
  readonly kind: 'proposal'
  /** One or more, ascending, without a gap. */
  readonly entries: readonly Entry<T>[]
}

/** Everything up to `zxid` is durable at the sender. Cumulative. */
export interface AckMessage {
  readonly kind: 'ack'
  readonly zxid: Zxid
  /**
   * True if the sender's database may vote. A follower gains this right once the txn that grants it
   * is committed and on the follower's disk.
   */
  readonly voter: boolean
}

/** Everything up to `zxid` is decided. Cumulative. */
export interface CommitMessage {
  readonly kind: 'commit'
  readonly zxid: Zxid
}

/**
 * Only the receiver's disk is missing for a quorum of the txns up to `zxid`. So each of them is
 * decided as soon as it is durable there. Cumulative.
 */
export interface CommitIfDurableMessage {
  readonly kind: 'commitIfDurable'
  readonly zxid: Zxid
}

export interface PingMessage {
  readonly kind: 'ping'
  readonly epoch: Epoch
  readonly number: number
}

/** Answers the ping with that number. It is always sent after the ping has arrived. */
export interface PongMessage {
  readonly kind: 'pong'
  readonly epoch: Epoch
  readonly number: number
}

export type ZabMessage<T> =
  | NotificationMessage
  | FollowerInfoMessage
  | LeaderInfoMessage
  | AckEpochMessage
  | DiffMessage
  | SnapMessage
  | NewLeaderMessage
  | AckNewLeaderMessage
  | UpToDateMessage
  | ProposalMessage<T>
  | AckMessage
  | CommitMessage
  | CommitIfDurableMessage
  | PingMessage
  | PongMessage
