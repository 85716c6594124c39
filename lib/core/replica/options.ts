/** The options of a replica. */
import {
  CLEANER_INTERVAL_MS,
  LARGE_REQUEST_BYTES,
  LEARNER_WINDOW_BYTES,
  LOG_BYTES_BEFORE_SNAPSHOT,
  LOG_BYTES_RETAINED,
  OUTSTANDING_PROPOSALS_MAX,
  SNAPSHOT_SLICE_BYTES,
  STEP_REQUEST_BYTES,
  VIEW_CREDIT_BYTES,
} from '../base/limits.js'
import type { ProcessIdentity } from '../protocol/member.js'
import type { ListedServer } from '../protocol/voter-list.js'
import { COUNTER_MAX } from '../protocol/zxid.js'
import { sizeOfTxn } from '../tree/size.js'
import type { StateLimit } from '../tree/size.js'
import type { Txn } from '../tree/txn.js'
import { DEFAULT_TIMING } from '../zab/options.js'
import type { ZabOptions, ZabTiming } from '../zab/options.js'
import type { Recovered } from './load.js'
import type { TxnComparison } from './shared-tree.js'
import type { InstanceOptions } from './instance/events.js'

export interface ReplicaOptions {
  readonly id: number
  /** Ids of all voters, ascending. They apply until a txn in the log changes the voters. */
  readonly voterIds: readonly number[]
  /** Addresses of these voters, as far as they are known. */
  readonly addresses?: ReadonlyMap<number, string> | undefined
  /**
   * The servers of a configuration file. They supply what the stored list lacks when this replica
   * changes it.
   */
  readonly servers?: readonly ListedServer[] | undefined
  /**
   * True if the members share a directory, where each occupies a numbered set of files (a slot).
   * The lowest-numbered slots are the voters. Such voters have no addresses, and a removed voter
   * continues as an observer.
   */
  readonly areVotersSlots?: boolean | undefined
  /**
   * See `ZabOptions.awaitsCommit`. It must be true for a voter that shares its tree with another
   * voter. By default it is `areVotersSlots`, because only such voters can share a thread.
   */
  readonly awaitsCommit?: boolean | undefined
  /**
   * Set if the replica finds its ensemble by itself. `voterIds` is then empty, unless its data
   * comes from another kind of ensemble.
   */
  readonly instance?: InstanceOptions | undefined
  /** True if the host wants `publish` effects. */
  readonly publishes?: boolean | undefined
  /**
   * True if the application reads nothing before this replica first has a leader. Its Views then
   * get no state that the leader's may replace at once (`Views`).
   */
  readonly areViewsWaiting?: boolean | undefined
  /**
   * `undefined` if the platform cannot identify processes. Then their deaths are noticed by
   * timeouts only.
   */
  readonly process: ProcessIdentity | undefined
  readonly timing: ReplicaTiming
  readonly bounds: ReplicaBounds
  /**
   * As a leader, this replica refuses writes that grow the state past this limit. Absent: there is
   * no limit.
   */
  readonly stateLimit?: StateLimit | undefined
  /**
   * Returns an equal txn that takes less memory. A leader calls it for each txn that it adds to its
   * log.
   */
  readonly compact?: ((txn: Txn) => Txn) | undefined
  /** Compares the txns of replicas that share a tree. Absent: only their digests are compared. */
  readonly isSameTxn?: TxnComparison | undefined
}

/** Limits and intervals. Tests make them very small, so that rare events happen often. */
export interface ReplicaBounds {
  readonly logBytesBeforeSnapshot: number
  readonly logBytesRetained: number
  readonly snapshotSliceBytes: number
  readonly viewCreditBytes: number
  readonly outstandingProposalsMax: number
  readonly stepRequestBytes: number
  readonly learnerWindowBytes: number
  readonly largeRequestBytes: number
  readonly counterMax: number
  /**
   * The only voter takes a new epoch at each of this many starts. Later it may keep its epoch
   * (frequent-starts.ts).
   */
  readonly startsWithNewEpoch: number
  /** Interval at which a leader looks for empty containers to delete, ms. */
  readonly containerIntervalMs: number
}

export const DEFAULT_BOUNDS: ReplicaBounds = {
  logBytesBeforeSnapshot: LOG_BYTES_BEFORE_SNAPSHOT,
  logBytesRetained: LOG_BYTES_RETAINED,
  snapshotSliceBytes: SNAPSHOT_SLICE_BYTES,
  viewCreditBytes: VIEW_CREDIT_BYTES,
  outstandingProposalsMax: OUTSTANDING_PROPOSALS_MAX,
  stepRequestBytes: STEP_REQUEST_BYTES,
  learnerWindowBytes: LEARNER_WINDOW_BYTES,
  largeRequestBytes: LARGE_REQUEST_BYTES,
  counterMax: COUNTER_MAX,
  startsWithNewEpoch: 10_000,
  containerIntervalMs: CLEANER_INTERVAL_MS,
}

/** Times of elections, pings, synchronization and batches. */
export type ReplicaTiming = ZabTiming

export const DEFAULT_REPLICA_TIMING: ReplicaTiming = {
  ...DEFAULT_TIMING,
  pace: { batchMs: 5, observerMsMax: 50, diskMs: 200 },
}

/** The options of the consensus core, from the replica's options and its disk. */
export function zabOptionsOf(options: ReplicaOptions, recovered: Recovered): ZabOptions<Txn> {
  const { id, voterIds, timing, bounds } = options
  const { incarnation, incarnationKey } = recovered
  return {
    id,
    voterIds,
    timing,
    sizeOf: sizeOfTxn,
    incarnation: { incarnation, incarnationKey },
    counterMax: bounds.counterMax,
    windowBytes: bounds.learnerWindowBytes,
    // Saving the round trip of COMMIT (zab/broadcast.ts) gains no time on one machine, and the
    // writer would get further ahead of the other processes.
    awaitsCommit: options.awaitsCommit ?? options.areVotersSlots,
  }
}
