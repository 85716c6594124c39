/** The report that a worker sends to its primary process. It is also the worker's heartbeat. */
import type { Status } from '../app/session/handle.js'
import type { RunningWork } from '../app/session/lifecycle/supervision.js'

export interface Report {
  /** The id of the replica; 0 while there is none. */
  readonly replica: number
  readonly role: Status['role']
  /** The epoch of the replica's leader. Without a leader, the last known epoch. */
  readonly epoch: number
  /**
   * The ids of the voters in this process: its own replica, and voters taken over from processes
   * that are gone.
   */
  readonly votes: readonly number[]
  /** True if the ensemble's leader is in this process. */
  readonly leads: boolean
  /**
   * True if the replica is in sync with an established leader, or is that leader. Also true for a
   * connected client.
   */
  readonly inSync: boolean
  /** The number of voters of the ensemble. */
  readonly voters: number
  /** The ids of the voters that are in sync; `undefined` if this replica does not lead. */
  readonly votersInSync: readonly number[] | undefined
  /** The reason why the replica has failed permanently. */
  readonly failure?: string | undefined
  /** The uncaught exception that ends the process, with its stack. */
  readonly exception?: string | undefined
  /** The number of the latest order `ping`. */
  readonly ping?: number | undefined
  readonly residentBytes?: number | undefined
  /** The longest recent delay of the event loop. */
  readonly delayMs?: number | undefined
  /** True if the inspector is open, so that a breakpoint may block the process. */
  readonly isDebugged?: boolean | undefined
  /** True once the process has had a replica with an archive and a leader. */
  readonly hasArchive?: boolean | undefined
  /** Set once a shutdown has begun. */
  readonly shutdown?: ShutdownReport | undefined
}

export interface ShutdownReport {
  /** What the process is still doing. */
  readonly running: RunningWork
  /** What the shutdown has given up so far. */
  readonly cutOff: RunningWork
  readonly hasCutOffWrites?: boolean | undefined
  /** The time that the shutdown may still take by its own timeouts. */
  readonly restMs: number
  /** `undefined` if the process has no archive, or has made its last save. */
  readonly lastSave: 'due' | 'running' | 'failed' | undefined
  /** True in the report that is sent at the exit. */
  readonly isFinal: boolean
}

export const NO_REPLICA: Report = {
  replica: 0,
  role: 'looking',
  epoch: 0,
  votes: [],
  leads: false,
  inSync: false,
  voters: 0,
  votersInSync: undefined,
}

export function reportOf(status: Status): Report {
  const { id, role, epoch, voter, voters, adopted, leader, established, peers } = status
  const inSync = peers.filter((peer) => peer.voter && peer.state === 'upToDate')
  return {
    replica: id,
    role,
    epoch,
    votes: voter ? [id, ...adopted] : adopted,
    leads: leader !== undefined && (leader === id || adopted.includes(leader)),
    inSync: established,
    voters: voters.length,
    votersInSync: leader === id ? inSync.map((peer) => peer.id) : undefined,
  }
}

/**
 * True if a rolling restart may stop the worker with the report `candidate`: the voters in sync are
 * a majority without that worker, or waiting would not help.
 *
 * @param all The last report of every worker. A suspended worker's report may be stale; the
 *   leader's is current.
 * @param isLate True if the restart has waited long enough for a process to take over a missing
 *   voter.
 */
export function canSpare(candidate: Report, all: readonly Report[], isLate: boolean): boolean {
  // The stale report of a suspended former leader may still say that it leads, so only the newest
  // epoch counts.
  const epoch = Math.max(...all.map((report) => report.epoch))
  const leader = all.find((report) => report.epoch === epoch && report.votersInSync !== undefined)
  // No report lists the voters in sync if the leader runs outside the workers, or is a voter that a
  // worker took over from another process. The majority cannot be checked then, so the stop is
  // allowed.
  if (leader?.votersInSync === undefined) return true
  const inSync = new Set(leader.votersInSync)
  const isMissing = all.some(({ votes }) => votes.some((id) => !inSync.has(id)))
  if (inSync.size === leader.voters || (isLate && !isMissing)) return true
  const left = [...inSync].filter((id) => !candidate.votes.includes(id))
  return left.length > leader.voters / 2
}
