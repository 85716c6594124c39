/**
 * Observations of the inside of replicas: their logs, states, promises and disks. They are plain
 * data, like those in observation.ts. inspector.ts makes them.
 */
import type { SessionId } from '../../../lib/core/protocol/request.js'
import type { Epoch, Zxid } from '../../../lib/core/protocol/zxid.js'
import type { ZnodeRecord } from '../../../lib/core/tree/record.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry, RegistryRow } from '../../../lib/core/zab/entry.js'

/** A replica writes these entries to its disk. The first one to do so has proposed them. */
export interface Appended {
  readonly kind: 'appended'
  readonly replica: number
  readonly incarnationKey: number
  readonly entries: readonly Entry<Txn>[]
}

/**
 * A replica is about to lead an epoch that has had an established leader. Its log ends at
 * `lastZxid`.
 */
export interface EpochKept {
  readonly kind: 'epochKept'
  readonly replica: number
  readonly incarnationKey: number
  readonly epoch: Epoch
  readonly lastZxid: Zxid
}

/** An observer writes these entries to its disk. */
export interface Informed {
  readonly kind: 'informed'
  readonly replica: number
  readonly entries: readonly Entry<Txn>[]
}

/**
 * The number of voters that follow an established leader and have its history, including the
 * leader.
 */
export interface Led {
  readonly kind: 'led'
  readonly epoch: Epoch
  readonly voters: number
  readonly majority: number
}

/** The state of a replica went back, without a restart or a load from its disk. */
export interface WentBack {
  readonly kind: 'wentBack'
  readonly replica: number
  readonly from: Zxid
  readonly to: Zxid
}

/**
 * Durable state, either claimed by a message or found on a disk. Unclaimed fields are zero or
 * false.
 */
export interface Durables {
  /** The sender's log is durable up to here. */
  readonly lastZxid: Zxid
  readonly acceptedEpoch: Epoch
  readonly currentEpoch: Epoch
  readonly voter: boolean
}

/** A member sends a message that claims durable state. */
export interface Claimed {
  readonly kind: 'claimed'
  readonly replica: number
  readonly message: string
  readonly claim: Durables
  readonly disk: Durables
}

/** A database promises a leader an epoch that it had not accepted before. */
export interface Promised {
  readonly kind: 'promised'
  readonly database: string
  readonly epoch: Epoch
  /** One incarnation of a replica. */
  readonly leader: string
}

export interface Epochs {
  readonly acceptedEpoch: Epoch
  readonly currentEpoch: Epoch
}

/** The epochs of a replica changed, in memory or on its disk, or it has just been loaded. */
export interface EpochsSeen {
  readonly kind: 'epochs'
  readonly database: string
  /** Counts the loads of the database. */
  readonly incarnation: number
  readonly memory: Epochs
  readonly disk: Epochs
  /** Newest entry of the log on disk. */
  readonly lastLogged: Zxid
}

/**
 * A replica has loaded its state from its disk: what it applies from now on comes after `position`.
 */
export interface Loaded {
  readonly kind: 'loaded'
  readonly replica: number
  readonly position: Zxid
}

/** The consensus state with which a replica starts. */
export interface StartState {
  readonly voters: readonly RegistryRow[]
  readonly voterIds: readonly number[] | undefined
  readonly committed: Zxid
  /** The zxid and the digest of each entry. */
  readonly log: readonly string[]
}

/**
 * A replica has started from the tree of another one. `disk` is the state that a load from its disk
 * would give.
 */
export interface WarmStarted {
  readonly kind: 'warmStart'
  readonly replica: number
  readonly memory: StartState
  readonly disk: StartState
}

/** A log that must contain only decided txns. */
export interface LogSeen {
  readonly kind: 'log'
  readonly where: string
  /** The zxid before its first entry. */
  readonly base: Zxid
  readonly entries: readonly Entry<Txn>[]
}

/** A complete snapshot on a disk, and the log after its start. */
export interface SnapshotSeen {
  readonly kind: 'snapshot'
  readonly where: string
  readonly start: Zxid
  readonly end: Zxid
  readonly znodes: readonly ZnodeRecord[]
  readonly sessions: readonly SessionId[]
  readonly log: readonly Entry<Txn>[]
}

/** Sessions and ephemerals of a state in memory. */
export interface Census {
  readonly kind: 'census'
  readonly where: string
  /** True if the state was just loaded from a disk, and may lack newer decided txns. */
  readonly isLoaded?: true
  readonly position: Zxid
  readonly sessions: readonly SessionId[]
  /** The ephemerals according to the znodes. */
  readonly ephemerals: readonly (readonly [path: string, owner: SessionId])[]
  /** The ephemerals according to the sessions. */
  readonly listed: readonly (readonly [path: string, owner: SessionId])[]
}

/** Several znodes of one View, read at one moment. Each existing one has a czxid and an mzxid. */
export interface Glanced {
  readonly kind: 'glanced'
  readonly where: string
  readonly position: Zxid
  readonly znodes: readonly {
    readonly path: string
    readonly stat: { readonly czxid: Zxid; readonly mzxid: Zxid } | undefined
  }[]
}

/**
 * A session has created an ephemeral. Tells whether an earlier owner of the path considers itself
 * alive.
 */
export interface Handed {
  readonly kind: 'handed'
  readonly path: string
  readonly owner: SessionId
  readonly earlier: SessionId
  readonly isEarlierAlive: boolean
}

/** The size of a queue, and its limit. */
export interface Filled {
  readonly kind: 'filled'
  readonly where: string
  readonly what: string
  readonly size: number
  readonly max: number
}

/** The activity in a period in which the ensemble was healed, idle and caught up. */
export interface Calm {
  readonly kind: 'calm'
  readonly ticks: number
  /** The number of links between the leader and its learners. */
  readonly links: number
  /** Messages between members, by their kind. */
  readonly messages: ReadonlyMap<string, number>
  /** The number of writes. They were made one after another. */
  readonly writes: number
  readonly elections: number
  /** Epochs whose counter was exhausted meanwhile: each ends with an election. */
  readonly rollovers: number
  readonly lostSessions: number
  /** Sizes of data structures before and after, by name. */
  readonly sizes: readonly {
    readonly what: string
    readonly before: number
    readonly after: number
  }[]
}

/**
 * The state of a member, a View or a session at the end of a run. `pending` describes its
 * unfinished work.
 */
export interface Standing {
  readonly who: string
  readonly pending: string | undefined
}

export interface Rest {
  readonly kind: 'rest'
  readonly afterMs: number
  readonly standings: readonly Standing[]
}

export type InsideObservation =
  | Appended
  | Informed
  | Led
  | WentBack
  | Claimed
  | Promised
  | EpochsSeen
  | EpochKept
  | Loaded
  | WarmStarted
  | LogSeen
  | SnapshotSeen
  | Census
  | Glanced
  | Handed
  | Filled
  | Calm
  | Rest
