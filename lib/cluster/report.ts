/**
 * The reports that a worker sends to its primary process about its replica. The application may
 * send its own messages over the same channel.
 */
import type { Status } from '../app/session/handle.js'

export interface OpenedData {
  /** The directory, or the connect string. */
  readonly place: string
  /** The ensemble's id, with a client's chroot; `undefined` if the server does not tell it. */
  readonly id: string | undefined
  /**
   * Only for a client: the names of the environment variables that share text with its connect
   * string.
   */
  readonly variables?: readonly string[] | undefined
}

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
  /**
   * True if the program has called `ready`. A process can serve without that call: see
   * `SupervisedProcess.serves`.
   */
  readonly serves?: boolean | undefined
  /** The number of shared servers whose `listen` was called before `ready`. */
  readonly listensBeforeReady?: number | undefined
  /** True once the program has background work, such as a queue's worker, and its loop has run. */
  readonly takesJobs?: boolean | undefined
  /** The names of its consumers, schedules, singletons and shards. */
  readonly work?: readonly string[] | undefined
  /** The state of its client's session, if it has one and no replica. */
  readonly clientState?: string | undefined
  /** The data that the program has opened, in that order. */
  readonly data?: readonly OpenedData[] | undefined
  /** Why the process has refused to found an ensemble. */
  readonly objection?: string | undefined
  /** The data directories that the program has joined. */
  readonly directories?: readonly string[] | undefined
  /** True once the worker has got the order `ping`. */
  readonly isPinged?: boolean | undefined
  /** True once a shutdown has finished the requests that were running. */
  readonly haveRequestsEnded?: boolean | undefined
  /** The resident memory with which the process has exceeded `maxMemory`. */
  readonly excessiveBytes?: number | undefined
  /** The uncaught exception that ends the process, with its stack. */
  readonly exception?: string | undefined
}

interface ReportMessage {
  readonly vivarium: Report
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

export function messageOf(report: Report): ReportMessage {
  return { vivarium: report }
}

/** Returns the report in a message; `undefined` for a message of the application. */
export function reportIn(message: unknown): Report | undefined {
  const isReport = typeof message === 'object' && message !== null && 'vivarium' in message
  return isReport ? (message as ReportMessage).vivarium : undefined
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
