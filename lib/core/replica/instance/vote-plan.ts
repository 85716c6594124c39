/** Chooses the next change of the voters of instances. docs/internals/discovery.md lists the rules in the same order. */
import { majorityOf } from '../../zab/election.js'

/** What the leader knows of one member, which may be itself. */
export interface Seat {
  readonly id: number
  /** True if it is in the list of voters. */
  readonly isListed: boolean
  readonly hasVote: boolean
  /** True if it follows, has caught up, and has told its standing. A listed member must also have its vote. */
  readonly isPresent: boolean
  /** 0 while it is present. */
  readonly missingMs: number
  /** False if it leaves, or is no main slot. */
  readonly wantsVote: boolean
  readonly zone: string
  readonly startedAt: number
}

export type PlannedChange = { readonly add: number } | { readonly remove: number }

/** After an election, a voter gets this long to follow again before its absence counts. */
export const MISSING_MS = 1000
/** A voter that restarts within this time keeps its vote. */
export const GONE_MS = 5000

export function planChange(
  seats: readonly Seat[],
  leader: number,
  size: number,
): PlannedChange | undefined {
  const voters = seats.filter(({ isListed }) => isListed)
  const staying = voters.filter(({ isPresent, wantsVote }) => isPresent && wantsVote)
  const crowdOf = ({ zone }: Seat): number => staying.filter((each) => each.zone === zone).length
  const leaderLast = (a: Seat, b: Seat): number => Number(a.id === leader) - Number(b.id === leader)
  const leaving = voters.filter((each) => each.isPresent && !each.wantsVote).sort(leaderLast)
  const missing = voters
    .filter(({ missingMs }) => missingMs >= MISSING_MS)
    .sort((a, b) => b.missingMs - a.missingMs)
  const [spare] = seats
    .filter(({ isListed, isPresent, wantsVote }) => !isListed && isPresent && wantsVote)
    .sort((a, b) => crowdOf(a) - crowdOf(b) || b.startedAt - a.startedAt || a.id - b.id)
  const crowded = staying.toSorted((a, b) => {
    return crowdOf(b) - crowdOf(a) || leaderLast(a, b) || a.startedAt - b.startedAt
  })
  const isWhole = staying.length === voters.length

  if (voters.length > size && staying.length > 0)
    return removalOf(isWhole ? crowded : [...missing, ...leaving], voters)
  const gone = missing.filter(({ missingMs }) => missingMs >= GONE_MS || leaving.length > 0)
  // The first request to add a member only grants its vote.
  if (spare !== undefined && gone.length > 0)
    return spare.hasVote ? removalOf(gone, voters) : { add: spare.id }
  if (spare !== undefined && voters.length - leaving.length < size) return { add: spare.id }
  if (leaving.length > 0)
    return staying.length === 0 ? undefined : removalOf([...leaving, ...missing], voters)
  // Three of three voters can lose one more, and three of four cannot.
  if (gone.length > 0 && voters.length % 2 === 0) return removalOf(gone, voters)
  const [fullest] = crowded
  const isUneven = spare && fullest && crowdOf(spare) + 1 < crowdOf(fullest)
  return isWhole && isUneven === true ? { add: spare.id } : undefined
}

/** Removes the first of the candidates without which a majority is still present. */
function removalOf(
  candidates: readonly Seat[],
  voters: readonly Seat[],
): PlannedChange | undefined {
  const found = candidates.find((candidate) => {
    const present = voters.filter((each) => each !== candidate && each.isPresent)
    return present.length >= majorityOf(voters.length - 1)
  })
  return found && { remove: found.id }
}
