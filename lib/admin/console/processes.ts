/**
 * Finds the pid and the host of the process behind a member or a session. The sources are the
 * replicated state, the status replies of the members in this data directory, and the addresses of
 * the voters.
 */
import { hostname } from 'node:os'
import { CONFIG_PATH, votersIn } from '../../core/protocol/voter-list.js'
import type { DirectoryMember } from '../../app/tools/directory-members.js'
import type { ReplicaHandle } from '../../app/session/session.js'
import { viewOf } from '../../app/view/gateway-sessions.js'
import { wholeState } from '../../app/view/whole-state.js'
import type { WholeState } from '../../app/view/whole-state.js'
import type { Directory } from '../directory.js'
import { INSTANCE_BLOCK_IDS, INSTANCE_ID_MIN } from '../../core/protocol/descriptor.js'

/**
 * In an ensemble with listed `peers`, the other processes in a member's directory have that
 * member's id plus a multiple of this number.
 */
const LISTED_IDS = 0x1_0000

/** Identifies a process. A field is missing if its value is unknown. */
export interface ProcessReport {
  /** The pid as the process itself sees it. */
  readonly pid?: number | undefined
  /** The name of its machine or container, or the host in the member's address. */
  readonly host?: string | undefined
}

export interface OwnerReport extends ProcessReport {
  /** The replica to which the session is connected. */
  readonly member?: number
  /** Set for the client of a gateway. `pid` and `host` are then those of the gateway. */
  readonly isRemote?: boolean
}

/** Returns the members whose processes have a session. A gateway's clients can outlive it. */
export function sessionMembersOf(replica: ReplicaHandle): Set<number> {
  const ids = new Set<number>()
  for (const { origin, isRemote } of viewOf(replica)?.localState.tree.sessions.values() ?? [])
    if (!isRemote) ids.add(origin.replica)
  return ids
}

export class Processes {
  readonly #state: WholeState
  readonly #ownId: number
  readonly #localMembers: readonly DirectoryMember[]

  constructor(replica: ReplicaHandle, localMembers: readonly DirectoryMember[]) {
    this.#state = wholeState(replica)
    this.#ownId = replica.status().id
    this.#localMembers = localMembers
  }

  /**
   * Queries the directory's members only if some session's replica is not known to run in this
   * container on this machine.
   */
  static async of(replica: ReplicaHandle, directory: Directory): Promise<Processes> {
    const known = new Processes(replica, [])
    const ids = new Set([...known.#state.sessions.values()].map(({ origin }) => origin.replica))
    const isEnough = [...ids].every((id) => known.#isHere(id))
    return isEnough ? known : new Processes(replica, await directory.members())
  }

  ofMember(id: number): ProcessReport {
    const status = this.#localMembers.find((each) => each.id === id)?.status
    const pid = status?.pid ?? this.#state.members.get(id)?.process?.pid
    const host = this.#isHere(id) ? hostname() : (status?.host ?? this.#listedHost(id))
    return { pid, host }
  }

  /** Returns the member and the process of a session; an empty object if the session has ended. */
  ofSession(id: number): OwnerReport {
    const session = this.#state.sessions.get(id)
    if (session === undefined) return {}
    const { replica: member, incarnationKey } = session.origin
    // The session of a gateway's client can outlive the gateway's process, and another process may
    // have that member id by now.
    const isSame = this.#state.members.get(member)?.incarnation.incarnationKey === incarnationKey
    return {
      member,
      ...(isSame && this.ofMember(member)),
      ...(session.isRemote && { isRemote: true }),
    }
  }

  /** True if the member runs in the same container on the same machine as this process. */
  #isHere(id: number): boolean {
    const [own, other] = [this.#ownId, id].map((each) => this.#state.members.get(each)?.process)
    if (own === undefined || other === undefined) return false
    return own.bootId === other.bootId && own.pidNamespace === other.pidNamespace
  }

  /**
   * Returns the host in the TCP address of the voter whose directory the member belongs to, which
   * follows from the member's id.
   */
  #listedHost(id: number): string | undefined {
    const { ensemble } = this.#localMembers.find((each) => each.id === this.#ownId)?.status ?? {}
    const decided = votersIn(this.#state.znodes.get(CONFIG_PATH))
    const addresses = new Map([
      ...(ensemble?.kind === 'listed' ? ensemble.peers : []),
      ...decided.map(({ id: voter, address }) => [voter, address] as const),
    ])
    return /^tcp:\/\/(.+):\d+$/.exec(
      addresses.get(id < INSTANCE_ID_MIN ? id % LISTED_IDS : id - (id % INSTANCE_BLOCK_IDS)) ?? '',
    )?.[1]
  }
}
