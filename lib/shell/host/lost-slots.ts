/**
 * Explains why the voters of a shared directory have no quorum when databases are missing. No
 * process adopts such a slot without a leader, so the replica only sees that it has no link.
 */
import { isQuorumLost, lostQuorumOf, votelessText } from '../../core/protocol/lost-quorum.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'

/** Returns sentences that continue `waitingFor`; '' if a majority can still vote. */
export function lostSlotsOf(
  { id: own, role, voters, connected, lastLogged, waitingFor = '' }: ReplicaStatus,
  hasDatabase: ((id: number) => boolean) | undefined,
): string {
  // Without a log this may be a first start. Without its own database, the directory is being
  // deleted or was moved.
  if (role !== 'looking' || lastLogged === 0 || hasDatabase?.(own) !== true) return ''
  if (isQuorumLost(waitingFor)) return ''
  const unlinked = voters.filter((id) => id !== own && !connected.includes(id))
  const lost = voters.filter((id) =>
    unlinked.includes(id) ? !hasDatabase(id) : waitingFor.includes(votelessText(id, true)),
  )
  if (!unlinked.some((id) => lost.includes(id))) return ''
  return lostQuorumOf(
    voters,
    lost,
    unlinked.filter((id) => !lost.includes(id)),
  )
}
