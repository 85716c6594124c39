/**
 * Detects from the zxids in an archive's file names that another *history* (sequence of committed
 * txns) with the same cluster id has written there. That happens when this member runs on a copy of
 * a directory, such as a disk snapshot. ownership.ts uses these checks.
 */
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import type { ArchivedFile } from './listing.js'
import type { LeadershipStart } from './archive-env.js'

/** What a member's log shows of the leaderships before the present one. */
export interface Ancestry {
  readonly epoch: Epoch
  /**
   * The last zxid of each recent epoch, ascending. Nothing is known about the zxids before the
   * first entry.
   */
  readonly epochEnds: readonly Zxid[]
}

/** True if `zxid` is from an earlier epoch, and this history certainly does not contain it. */
export function lacks({ epoch, epochEnds }: Ancestry, zxid: Zxid): boolean {
  if (epochOf(zxid) >= epoch || zxid <= (epochEnds[0] ?? Infinity)) return false
  return !epochEnds.some((end) => epochOf(end) === epochOf(zxid) && end >= zxid)
}

/**
 * True if the file names a txn after `base`, which this leader would have had at its start if the
 * file came from the same history. A heartbeat names a committed txn, and the leader's own `ended`
 * file names the end of its log. The `ended` file of another voter proves nothing, because that
 * voter's log may end with txns that were never committed.
 */
export function isBeyond(
  { leader, base }: LeadershipStart,
  { kind, zxid, voter }: ArchivedFile,
): boolean {
  return zxid > base && (kind === 'alive' || (kind === 'ended' && voter === leader))
}
