/** Names the process of a member or of a session: its pid, which the replicated state has, and its host. */
import { hostname } from 'node:os'
import { CONFIG_PATH, votersIn } from '../../core/protocol/voter-list.js'
import type { DirectoryMember } from '../../app/tools/directory-members.js'
import type { ReplicaHandle } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import type { WholeState } from '../../app/view/whole-state.js'
import type { Directory } from '../directory.js'
import { INSTANCE_BLOCK_IDS, INSTANCE_ID_MIN } from '../../core/protocol/card.js'

/** Further processes of a listed member's directory have its id plus a multiple of this number. */
const LISTED_IDS = 0x1_0000

/** Unknown values are missing. */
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

export class Processes {
  readonly #state: WholeState
  readonly #ownId: number
  readonly #neighbours: readonly DirectoryMember[]

  constructor(replica: ReplicaHandle, neighbours: readonly DirectoryMember[]) {
    this.#state = wholeState(replica)
    this.#ownId = replica.status().id
    this.#neighbours = neighbours
  }

  /** Asks the directory only if the state does not say enough. */
  static async of(replica: ReplicaHandle, directory: Directory): Promise<Processes> {
    const known = new Processes(replica, [])
    const ids = new Set([...known.#state.sessions.values()].map(({ origin }) => origin.replica))
    const isEnough = [...ids].every((id) => known.#isHere(id))
    return isEnough ? known : new Processes(replica, await directory.members())
  }

  ofMember(id: number): ProcessReport {
    const status = this.#neighbours.find((each) => each.id === id)?.status
    const pid = status?.pid ?? this.#state.members.get(id)?.process?.pid
    const host = this.#isHere(id) ? hostname() : (status?.host ?? this.#listedHost(id))
    return { pid, host }
  }

  /** Returns nothing for a session that has ended. */
  ofSession(id: number): OwnerReport {
    const session = this.#state.sessions.get(id)
    if (session === undefined) return {}
    const { replica: member, incarnationKey } = session.origin
    // The session of a gateway's client outlasts its gateway, whose slot may have another process by now.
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

  #listedHost(id: number): string | undefined {
    const { ensemble } = this.#neighbours.find((each) => each.id === this.#ownId)?.status ?? {}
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
