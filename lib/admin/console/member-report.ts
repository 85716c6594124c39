/**
 * `/api/members`: the members of the ensemble. If the leader runs in this data directory, the
 * report uses the leader's list.
 */
import type { ReplicaHandle } from '../../app/session/session.js'
import type { Status } from '../../app/session/handle.js'
import { withLeadersPeers } from '../directory.js'
import type { Directory } from '../directory.js'
import { Processes } from './processes.js'
import type { ProcessReport } from './processes.js'

type PeerStatus = Status['peers'][number]

export interface MemberReport extends PeerStatus, ProcessReport {
  /** True if the member's process runs in this directory, and has not answered. */
  readonly isSilent: boolean
}

export interface MembersReport {
  /**
   * False if the leader does not run in this directory. The list then lacks the other observers,
   * and the lag of every member.
   */
  readonly isFromLeader: boolean
  readonly members: readonly MemberReport[]
}

export async function membersReport(
  replica: ReplicaHandle,
  directory: Directory,
): Promise<MembersReport> {
  const localMembers = await directory.members()
  const own = replica.status()
  const { peers } = withLeadersPeers(own, localMembers)
  const processes = new Processes(replica, localMembers)
  const members = peers.map((peer) => ({
    ...peer,
    ...(peer.connected && processes.ofMember(peer.id)),
    isSilent: localMembers.some(({ id, status }) => id === peer.id && status === undefined),
  }))
  return { isFromLeader: peers !== own.peers || own.leader === own.id, members }
}
