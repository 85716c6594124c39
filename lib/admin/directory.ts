/** The members of this process's directory, as the handler sees them. */
import type { StatusAnswer } from '../shell/directory/query-message.js'
import { askDirectory } from '../app/tools/directory-members.js'
import type { DirectoryMember } from '../app/tools/directory-members.js'
import type { ReplicaHandle } from '../app/session/session.js'
import type { Status } from '../app/session/handle.js'
import { timeoutSignal } from '../shell/time/real-time.js'

/** A stopped process delays an answer by this long. Prometheus waits ten times as long by default. */
const ANSWER_MS_MAX = 1000

export class Directory {
  readonly #replica: ReplicaHandle
  #asking: Promise<readonly DirectoryMember[]> | undefined

  constructor(replica: ReplicaHandle) {
    this.#replica = replica
  }

  /** Calls at the same time share their queries, so that many requests cost the replicas no more than one. */
  members(): Promise<readonly DirectoryMember[]> {
    this.#asking ??= askDirectory(this.#replica, timeoutSignal(ANSWER_MS_MAX)).finally(() => {
      this.#asking = undefined
    })
    return this.#asking
  }

  /** The status of this process, with the `peers` of its leader if that runs in the directory. */
  async status(): Promise<Status> {
    const members = await this.members()
    return withLeadersPeers(this.#replica.status(), members)
  }
}

export function withLeadersPeers(own: Status, members: readonly DirectoryMember[]): Status {
  const leader = members.find(({ id }) => id === own.leader)?.status
  if (leader === undefined || !isLeading(leader)) return own
  // A replica's own entry does not name its adopter.
  const { id, adopter } = leader
  return {
    ...own,
    peers: leader.peers.map((peer) => (peer.id === id ? { ...peer, adopter } : peer)),
  }
}

/** True if this process runs the leader in place of a process that has ended. */
export function hostsLeader({ leader, adopted }: Status): boolean {
  return leader !== undefined && adopted.includes(leader)
}

function isLeading({ role, established }: StatusAnswer): boolean {
  return role === 'leading' && established
}
