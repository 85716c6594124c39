/** Computes how long a voting slot must be free before this process adopts it (adoption.ts). */

/** A restarted process usually takes its slot within this time. */
const RESTART_MS = 3000
/**
 * The delay while there is no quorum and writes are blocked. It is just long enough for a
 * replacement process to take the slot.
 */
const URGENT_MS = 100
/**
 * After this time without a leader, adoption becomes urgent even if a majority of the slots is
 * held. A process that holds a slot may be suspended, or its database may have no vote. The time is
 * longer than any election.
 */
const LEADERLESS_MS = 1000
/**
 * Extra delay for each vote that this process already has, so that processes with fewer votes adopt
 * first.
 */
const OWN_VOTE_MS = 150
const JITTER_MS = 100
/** Processes that start together get this time to take their own slots. */
const START_MS = 1000

export interface AdoptionConditions {
  /** The number of voters. */
  readonly size: number
  /** The number of free voting slots. */
  readonly free: number
  /**
   * The number of voters that this process runs, adopted or its own. A configured observer counts
   * as one.
   */
  readonly ownVotes: number
  /**
   * A number in [0, 1) that differs between processes. It decides which of several processes with
   * the same number of votes comes first.
   */
  readonly random: number
  /**
   * Time in ms since the leader was lost or, if later, since the last adoption; 0 while there is a
   * leader.
   */
  readonly leaderlessMs: number
  /**
   * True if the slot's previous process is expected to restart and take the slot within
   * `RESTART_MS`.
   */
  readonly isAwaited: boolean
  /**
   * True if a free slot belongs to the last leader of this process's replica, and this process is
   * not shutting down too.
   */
  readonly isSuccessor?: boolean | undefined
  /** Time in ms since this process has started its replica. Default: long ago. */
  readonly uptimeMs?: number | undefined
}

/**
 * Returns how long to wait before adopting a free slot. The delay is short if a quorum seems to be
 * missing: running processes hold no majority of the slots, or there has been no leader for
 * `LEADERLESS_MS`. Otherwise a process that already votes never adopts, because two voters in one
 * process fail together.
 */
export function adoptionDelayMs({
  size,
  free,
  ownVotes,
  random,
  leaderlessMs,
  isAwaited,
  isSuccessor = false,
  uptimeMs = Infinity,
}: AdoptionConditions): number {
  // All writes are blocked without the only voter, and this process has the state in memory. No new
  // process would be as quick.
  if (size === 1 && isSuccessor) return ownVotes * OWN_VOTE_MS
  if (uptimeMs < START_MS) return Infinity
  const staggerMs = ownVotes * OWN_VOTE_MS + random * JITTER_MS
  const mayBeQuorum = size - free >= Math.floor(size / 2) + 1
  if (!mayBeQuorum || leaderlessMs >= LEADERLESS_MS + staggerMs) return URGENT_MS + staggerMs
  if (ownVotes > 0) return Infinity
  return (isAwaited ? RESTART_MS : URGENT_MS) + staggerMs
}
