/**
 * The cluster id of a revived ensemble (revival.ts). It names the former ensemble and the
 * survivor's history, so that a member which comes late can tell whether the revived ensemble has
 * all of its txns.
 */
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import { compareHistories } from '../../zab/election.js'

export type Position = Pick<NodeDescriptor, 'clusterId' | 'epoch' | 'zxid'>

const OWN_UNITS = 16
const REVIVED = /^\w{16}-(.{1,16})-(\d+)-(\d+)$/

/** @param random  16 hex digits. */
export function revivedClusterId(random: string, { clusterId, epoch, zxid }: Position): string {
  return `${random}-${clusterId.slice(0, OWN_UNITS)}-${epoch}-${zxid}`
}

/** Returns the survivor's position if `clusterId` is a revival of the ensemble `former`. */
export function revivalOf(clusterId: string, former: string): Position | undefined {
  const [, parent, epoch, zxid] = REVIVED.exec(clusterId) ?? []
  if (parent !== former.slice(0, OWN_UNITS)) return undefined
  return { clusterId: former, epoch: Number(epoch), zxid: Number(zxid) }
}

/**
 * True if `clusterId` is a revival of the member's ensemble, and has all decided txns of that
 * member.
 */
export function continues(clusterId: string, member: Position): boolean {
  const survivor = revivalOf(clusterId, member.clusterId)
  return survivor !== undefined && comparePositions(member, survivor) <= 0
}

/** Positive if `a` has the more recent history. */
export function comparePositions(a: Position, b: Position): number {
  return compareHistories(
    { currentEpoch: a.epoch, lastZxid: a.zxid },
    { currentEpoch: b.epoch, lastZxid: b.zxid },
  )
}
