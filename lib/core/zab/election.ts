/**
 * Pure functions of fast leader election: the order of votes, and when the votes elect a leader.
 * Safety does not depend on the election: a leader that lacks decided txns finds that out in
 * discovery, and resigns.
 */
import type { MemberState, Vote } from './message.js'

/**
 * Positive if `a` is the better candidate. Compares epochs, then zxids, then ids, so no two
 * candidates are equal (ZOOKEEPER-1419).
 */
export function compareVotes(a: Vote, b: Vote): number {
  if (a.epoch !== b.epoch) return a.epoch - b.epoch
  if (a.zxid !== b.zxid) return a.zxid - b.zxid
  return a.leader - b.leader
}

/**
 * Positive if history `a` is more recent than `b`. Compares the adopted epochs, then the last
 * zxids.
 */
export function compareHistories(
  a: { readonly currentEpoch: number; readonly lastZxid: number },
  b: { readonly currentEpoch: number; readonly lastZxid: number },
): number {
  if (a.currentEpoch !== b.currentEpoch) return a.currentEpoch - b.currentEpoch
  return a.lastZxid - b.lastZxid
}

/** The smallest number of voters such that any two sets of that size overlap. */
export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1
}

/**
 * The greatest value that at least `quorum` of the values reach; `undefined` if there are fewer
 * values than that.
 */
export function reachedByQuorum(values: readonly number[], quorum: number): number | undefined {
  let reached: number | undefined
  for (const value of values) {
    let count = 0
    for (const other of values) if (other >= value) count += 1
    if (count >= quorum && (reached === undefined || value > reached)) reached = value
  }
  return reached
}

/** A member's latest vote in this round. */
export interface Ballot {
  readonly vote: Vote
  readonly state: MemberState
  /**
   * True if the database that cast the ballot has the right to vote, as far as this member knows.
   */
  readonly voter: boolean
  /**
   * True if the database that cast the ballot is empty. Empty databases may vote to form a new
   * cluster.
   */
  readonly empty: boolean
}

/**
 * True if these ballots elect the candidate of `vote`. It needs a majority of the voters, counting
 * only databases with the right to vote. To form a new cluster it needs all voters, with empty
 * databases. In both cases the candidate must vote for itself.
 */
export function elects(
  vote: Vote,
  ballots: ReadonlyMap<number, Ballot>,
  voterIds: readonly number[],
): boolean {
  const supporters = voterIds.filter((id) => ballots.get(id)?.vote.leader === vote.leader)
  if (!supporters.includes(vote.leader)) return false
  const voting = supporters.filter((id) => ballots.get(id)?.voter === true)
  if (voting.length >= majorityOf(voterIds.length) && voting.includes(vote.leader)) return true
  return (
    supporters.length === voterIds.length &&
    supporters.every((id) => ballots.get(id)?.empty === true)
  )
}
