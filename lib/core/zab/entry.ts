/**
 * The consensus core knows two things about a txn: its zxid, and whether it registers a voter's
 * database or changes the voters. The core looks at nothing else inside a txn.
 *
 * Each member derives from its own log, committed or not, which databases may vote. So a stale
 * leader cannot count a database that the log has replaced (the amnesia rule in
 * docs/internals/architecture.md).
 */
import type { Epoch, Zxid } from '../protocol/zxid.js'

/**
 * Registers an incarnation (one opening) of a replica's database. If `vote` is true, this database
 * alone holds the replica's vote from now on. If false, the txn can only update the incarnation of
 * the database that holds the vote.
 */
export interface Registration {
  readonly replica: number
  readonly databaseId: string
  readonly incarnation: number
  readonly incarnationKey: number
  readonly vote: boolean
}

/** A change of the voters: one is added or removed. */
export interface VoterChange {
  /** Ids of all voters after the change, ascending. */
  readonly voterIds: readonly number[]
  /** The voter that was removed. Its database loses its vote. */
  readonly removed: number | undefined
}

export interface Entry<T> {
  readonly zxid: Zxid
  readonly txn: T
  /**
   * Set for txns that register a member or change the voters. Derived from the txn, never stored
   * beside it.
   */
  readonly registration?: Registration | VoterChange | undefined
}

/**
 * The database that holds the vote of an id, and its newest known incarnation. A peer with an older
 * incarnation runs on an old copy of that database.
 */
export interface RegistryRow {
  readonly replica: number
  readonly databaseId: string
  readonly incarnation: number
  readonly incarnationKey: number
}

/** The voter ids, and the database that holds the vote of each id, as of a position in the log. */
export interface Registry {
  /** Registrations and changes at or before this zxid are included. */
  readonly asOf: Zxid
  /**
   * Ascending by id. Empty until the cluster is formed. An observer that is about to become a voter
   * has a row too.
   */
  readonly voters: readonly RegistryRow[]
  /** Ids of all voters, ascending. Absent as long as `ZabOptions.voterIds` applies. */
  readonly voterIds?: readonly number[] | undefined
}

/** The durable variables of a member. They are one row, which is replaced as a whole. */
export interface Meta {
  readonly clusterId: string
  readonly databaseId: string
  /** True if this database may vote. */
  readonly voter: boolean
  readonly acceptedEpoch: Epoch
  readonly currentEpoch: Epoch
  readonly registry: Registry
}

/** The part of a member's disk that the consensus core needs at the start. */
export interface RecoveredLog<T> {
  readonly meta: Meta
  /**
   * Counts how often the database has been opened, including this time. The number is already on
   * disk.
   */
  readonly incarnation: number
  readonly incarnationKey: number
  /** The zxid before the first entry: 0, or the point up to which the log was trimmed. */
  readonly base: Zxid
  readonly entries: readonly Entry<T>[]
  /**
   * Why this database cannot be trusted (a row with a wrong checksum, a gap in the log, a damaged
   * WAL), if it is damaged. A damaged database has no vote, a new id in `meta`, and no entries. It
   * gets its data from a leader.
   */
  readonly damage: string | undefined
  /**
   * True if replaying snapshot and log produces a wrong state. The member keeps its vote, its
   * promises and its last zxid, which are certainly right. It uses nothing else from its disk, and
   * waits for a leader's snapshot.
   */
  readonly needsSnapshot?: boolean
}
