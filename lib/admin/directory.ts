/**
 * Fetches the status of the members that run in the same data directory as this process. The
 * metrics and the console need it to report on other processes, and to show what only the leader
 * knows, such as the lag of each member.
 */
import type { StatusAnswer } from '../shell/directory/query-message.js'
import { askDirectory } from '../app/tools/directory-members.js'
import type { DirectoryMember } from '../app/tools/directory-members.js'
import type { ReplicaHandle } from '../app/session/session.js'
import type { Status } from '../app/session/handle.js'
import { timeoutSignal } from '../shell/time/real-time.js'

/**
 * The timeout of a status query, and so the delay that a suspended process causes. Prometheus's
 * default timeout is ten times as long.
 */
const QUERY_TIMEOUT_MS = 1000

export class Directory {
  readonly #replica: ReplicaHandle
  #pendingQuery: Promise<readonly DirectoryMember[]> | undefined

  constructor(replica: ReplicaHandle) {
    this.#replica = replica
  }

  /**
   * Queries all members of the directory. Concurrent calls share one round of queries, so that many
   * requests add no load.
   */
  members(): Promise<readonly DirectoryMember[]> {
    this.#pendingQuery ??= askDirectory(this.#replica, timeoutSignal(QUERY_TIMEOUT_MS)).finally(
      () => {
        this.#pendingQuery = undefined
      },
    )
    return this.#pendingQuery
  }

  /**
   * Returns the status of this process's replica. If the leader runs in the directory, `peers` is
   * the leader's more complete list.
   */
  async status(): Promise<Status> {
    const members = await this.members()
    return withLeadersPeers(this.#replica.status(), members)
  }
}

export function withLeadersPeers(own: Status, members: readonly DirectoryMember[]): Status {
  const leader = members.find(({ id }) => id === own.leader)?.status
  if (leader === undefined || !isLeading(leader)) return own
  // In the leader's `peers`, its own entry lacks `adopter` (the member whose process hosts it), so
  // that is added here.
  const { id, adopter } = leader
  return {
    ...own,
    peers: leader.peers.map((peer) => (peer.id === id ? { ...peer, adopter } : peer)),
  }
}

/**
 * True if this process has adopted the leader: it runs that replica in place of a process that has
 * exited.
 */
export function hostsLeader({ leader, adopted }: Status): boolean {
  return leader !== undefined && adopted.includes(leader)
}

function isLeading({ role, established }: StatusAnswer): boolean {
  return role === 'leading' && established
}
