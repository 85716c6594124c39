/**
 * The channels `vivarium:election`, `vivarium:snapshot` and `vivarium:fsync` of
 * `node:diagnostics_channel`. The replica's thread measures the durations, and the application's
 * thread publishes them.
 *
 * The replica reports only the kinds of events that have subscribers. The View checks for
 * subscribers at intervals, so the first events after a subscription may be missed. A replica
 * starts with the kinds that have subscribers then.
 */
import { channel } from 'node:diagnostics_channel'
import type {
  ElectionTrace,
  FsyncTrace,
  SnapshotTrace,
  Trace,
  TraceKind,
} from '../../core/replica/view-message.js'

const CHANNELS = {
  election: channel('vivarium:election'),
  snapshot: channel('vivarium:snapshot'),
  fsync: channel('vivarium:fsync'),
}
const KINDS: readonly TraceKind[] = ['election', 'snapshot', 'fsync']

/**
 * A message of the diagnostics channel `vivarium:election`. It covers the time from the loss of a
 * leader, or from the start, until a leader serves this replica. The first messages after a
 * subscription may be missed, so subscribe before `join`.
 */
export type ElectionMessage = Omit<ElectionTrace, 'kind'> & {
  /** The id of the replica that reports the event. */
  readonly replica: number
}
/**
 * A message of the diagnostics channel `vivarium:snapshot`: the replica has taken, sent or received
 * a whole snapshot.
 */
export type SnapshotMessage = Omit<SnapshotTrace, 'kind'> & {
  /** The id of the replica that reports the event. */
  readonly replica: number
}
/**
 * A message of the diagnostics channel `vivarium:fsync`: the replica has written one transaction to
 * its disk.
 */
export type FsyncMessage = Omit<FsyncTrace, 'kind'> & {
  /** The id of the replica that reports the event. */
  readonly replica: number
}

export function subscribedKinds(): readonly TraceKind[] {
  return KINDS.filter((kind) => CHANNELS[kind].hasSubscribers)
}

export class ReplicaTraces {
  /** The kinds of trace events that the replica currently reports. */
  #reportedKinds: readonly TraceKind[]

  constructor(reportedKinds: readonly TraceKind[] = []) {
    this.#reportedKinds = reportedKinds
  }

  /**
   * @returns The kinds that the replica must report from now on; `undefined` if they have not
   *   changed.
   */
  change(): readonly TraceKind[] | undefined {
    const isSame = KINDS.every(
      (kind) => CHANNELS[kind].hasSubscribers === this.#reportedKinds.includes(kind),
    )
    if (isSame) return undefined
    this.#reportedKinds = subscribedKinds()
    return this.#reportedKinds
  }

  publish(replica: number, traces: readonly Trace[]): void {
    for (const { kind, ...fields } of traces) CHANNELS[kind].publish({ replica, ...fields })
  }
}
