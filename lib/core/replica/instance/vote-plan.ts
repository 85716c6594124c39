/**
 * Chooses the next change of the voters in an ensemble that uses `discover`. A *spare* is a
 * caught-up observer that could become a voter. docs/internals/discovery.md lists the rules in the
 * same order.
 */
import { majorityOf } from '../../zab/election.js'

/** What the leader knows of one member, which may be itself. */
export interface MemberInfo {
  readonly id: number
  /** True if the member is in the list of voters. */
  readonly isListed: boolean
  /**
   * True if the member's database has the right to vote. A new voter gets that right before it is
   * listed.
   */
  readonly hasVote: boolean
  /**
   * True if the member follows, has caught up, and has reported its standing. A listed member must
   * also have its vote.
   */
  readonly isPresent: boolean
  /** How long the member has not been present; 0 while it is present. */
  readonly missingMs: number
  /** False if the member is shutting down, or is not the main slot of its directory. */
  readonly wantsVote: boolean
  readonly zone: string
  readonly startedAt: number
  /** True if the member connected to this leader right after a restart with its data. */
  readonly hasRestarted: boolean
  /** True while the member has run too briefly to be trusted (arrivals.ts). */
  readonly isOnTrial: boolean
  readonly isSettled: boolean
  /** True if the member is a voter whose process is known to have exited. */
  readonly hasEnded: boolean
}

export type PlannedChange = { readonly add: number } | { readonly remove: number }

/** After an election, a voter gets this long to follow again before its absence counts. */
export const MISSING_MS = 1000
/** A missing voter that may still run keeps its vote for this long. */
export const GONE_MS = 5000

export function planChange(
  members: readonly MemberInfo[],
  leader: number,
  size: number,
): PlannedChange | undefined {
  const voters = members.filter(({ isListed }) => isListed)
  const staying = voters.filter(({ isPresent, wantsVote }) => isPresent && wantsVote)
  const votersInZone = ({ zone }: MemberInfo): number =>
    staying.filter((each) => each.zone === zone).length
  const leaderLast = (a: MemberInfo, b: MemberInfo): number =>
    Number(a.id === leader) - Number(b.id === leader)
  const leaving = voters.filter((each) => each.isPresent && !each.wantsVote).sort(leaderLast)
  const missing = voters
    .filter(({ hasEnded, missingMs }) => hasEnded || missingMs >= MISSING_MS)
    .sort((a, b) => b.missingMs - a.missingMs)
  const spares = members
    .filter(({ isListed, isPresent, wantsVote }) => !isListed && isPresent && wantsVote)
    .sort(
      (a, b) =>
        unstableLast(a, b) ||
        votersInZone(a) - votersInZone(b) ||
        b.startedAt - a.startedAt ||
        a.id - b.id,
    )
  const [spare] = spares
  const removalOrder = staying.toSorted((a, b) => {
    return (
      unstableLast(b, a) ||
      votersInZone(b) - votersInZone(a) ||
      leaderLast(a, b) ||
      a.startedAt - b.startedAt
    )
  })
  const areAllStaying = staying.length === voters.length

  if (voters.length > size && staying.length > 0)
    return removalOf(areAllStaying ? removalOrder : [...missing, ...leaving], voters)
  const gone = missing.filter(
    ({ hasEnded, missingMs }) => hasEnded || missingMs >= GONE_MS || leaving.length > 0,
  )
  // The first request to add a member only grants its vote.
  if (spare !== undefined && gone.length > 0)
    return spare.hasVote ? removalOf(gone, voters) : { add: spare.id }
  const added = spares.find((each) => leaving.length > 0 || isHarmless(each, voters, size))
  if (added !== undefined && voters.length - leaving.length < size) return { add: added.id }
  if (leaving.length > 0)
    return staying.length === 0 ? undefined : removalOf([...missing, ...leaving], voters)
  // Three live voters tolerate one more failure if the list has three, but not if it has four.
  if (gone.length > 0 && voters.length % 2 === 0) return removalOf(gone, voters)
  return areAllStaying ? improvementOf(removalOrder, added, votersInZone) : undefined
}

/** True if the member may be in a crash loop. */
export function isUnstable({ hasRestarted, isOnTrial }: MemberInfo): boolean {
  return hasRestarted && isOnTrial
}

function unstableLast(a: MemberInfo, b: MemberInfo): number {
  return Number(isUnstable(a)) - Number(isUnstable(b))
}

/** False if a vote for the spare would make the majority depend on instances that are on trial. */
function isHarmless(spare: MemberInfo, voters: readonly MemberInfo[], size: number): boolean {
  if (!spare.isOnTrial) return true
  const trusted = voters.filter(({ isPresent, isOnTrial }) => isPresent && !isOnTrial).length
  // Beyond `size`, the spare replaces another voter.
  if (voters.length >= size) {
    // Unstable voters may be healthy, so new instances get only a minority of their votes.
    const untried = voters.filter((each) => each.isOnTrial && !each.hasRestarted).length
    return (
      trusted > majorityOf(size) || (voters.some(isUnstable) && untried < size - majorityOf(size))
    )
  }
  // One more voter does not raise the majority of an even number.
  if (voters.length % 2 === 0 || [spare, ...voters].every(isUnstable)) return true
  return trusted >= majorityOf(voters.length + 1)
}

/**
 * Moves a vote away from an unstable voter, or to a zone with fewer voters.
 *
 * @param voters All are present and want their vote. They are sorted so that the first is the first
 *   to lose its vote.
 */
function improvementOf(
  voters: readonly MemberInfo[],
  spare: MemberInfo | undefined,
  votersInZone: (member: MemberInfo) => number,
): PlannedChange | undefined {
  const [worst] = voters
  if (worst === undefined) return undefined
  if (spare !== undefined && !isUnstable(spare)) {
    const isUneven = votersInZone(spare) + 1 < votersInZone(worst)
    if (isUneven || (isUnstable(worst) && !spare.hasRestarted)) return { add: spare.id }
  }
  // The platform deletes an unstable voter when its successor is ready. An even number of voters
  // may not tolerate that loss.
  const hasSuccessor = voters.some(({ hasRestarted, isSettled, isOnTrial }) => {
    return !hasRestarted && !isSettled && (voters.length > 2 || !isOnTrial)
  })
  const trusted = voters.filter(({ isOnTrial }) => !isOnTrial).length
  const isFragile = voters.length % 2 === 0 && trusted < majorityOf(voters.length)
  return isUnstable(worst) && hasSuccessor && isFragile ? { remove: worst.id } : undefined
}

/** Removes the first of the candidates without which a majority is still present. */
function removalOf(
  candidates: readonly MemberInfo[],
  voters: readonly MemberInfo[],
): PlannedChange | undefined {
  const found = candidates.find((candidate) => {
    const present = voters.filter((each) => each !== candidate && each.isPresent)
    return present.length >= majorityOf(voters.length - 1)
  })
  return found && { remove: found.id }
}
