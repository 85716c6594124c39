/**
 * `/api/members`: the members of the ensemble. If the leader runs in this data directory, the
 * report uses the leader's list. That has only the voters and the linked observers, so the report
 * adds the members that run in this directory, have a session, or were seen a short while ago.
 */
import type { ReplicaHandle } from '../../app/session/session.js'
import type { Status } from '../../app/session/handle.js'
import { withLeadersPeers } from '../directory.js'
import type { Directory } from '../directory.js'
import { Processes, sessionMembersOf } from './processes.js'
import type { ProcessReport } from './processes.js'

type PeerStatus = Status['peers'][number]

export interface MemberReport extends Partial<PeerStatus>, ProcessReport {
  readonly id: number
  readonly voter: boolean
  /** True if the member's process runs in this directory, and has not answered. */
  readonly isSilent: boolean
  /** True if no process of the member is known to run, and it has no link. */
  readonly isMissing: boolean
  /** When a missing member was last seen, in ms since 1970. */
  readonly seenAt?: number | undefined
}

export interface MembersReport {
  /**
   * False if the leader does not run in this directory. The list then lacks the lag of every
   * member, and `connected` for the observers of other directories.
   */
  readonly isFromLeader: boolean
  readonly members: readonly MemberReport[]
}

/** @param seenAt When each member was last seen. */
export async function membersReport(
  replica: ReplicaHandle,
  directory: Pick<Directory, 'members'>,
  seenAt: ReadonlyMap<number, number>,
): Promise<MembersReport> {
  const localMembers = await directory.members()
  const own = replica.status()
  const { peers } = withLeadersPeers(own, localMembers)
  const isFromLeader = peers !== own.peers || own.leader === own.id
  const processes = new Processes(replica, localMembers)
  const withSession = sessionMembersOf(replica)
  const reportOf = (id: number): MemberReport => {
    const [peer, local] = [peers.find(hasId(id)), localMembers.find(hasId(id))]
    const isUnknown = !isFromLeader && !peer && !local && withSession.has(id)
    const connected = peer?.connected ?? (!isFromLeader && local?.status?.established === true)
    const isMissing = !connected && local === undefined && !isUnknown
    return {
      id,
      voter: false,
      ...peer,
      ...(!isUnknown && { connected }),
      ...((!isMissing || withSession.has(id)) && processes.ofMember(id)),
      isSilent: local !== undefined && local.status === undefined,
      isMissing,
      seenAt: isMissing ? seenAt.get(id) : undefined,
    }
  }
  const listed = [...peers, ...localMembers].map(({ id }) => id)
  const ids = new Set([...listed, ...withSession, ...seenAt.keys()])
  return { isFromLeader, members: [...ids].sort((left, right) => left - right).map(reportOf) }
}

function hasId(id: number): (member: { readonly id: number }) => boolean {
  return (member) => member.id === id
}
