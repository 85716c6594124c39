/** Tells from the names in an archive that a history with the same cluster id has written there, such as the original of a disk snapshot. */
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import type { ArchivedFile } from './listing.js'
import type { Beginning } from './surroundings.js'

/** What a member's log shows of the leaderships before the present one. */
export interface Ancestry {
  readonly epoch: Epoch
  /** The last zxid of each recent epoch, ascending. Nothing is known before the first. */
  readonly epochEnds: readonly Zxid[]
}

/** True if this history has certainly not passed through that zxid of an earlier epoch. */
export function lacks({ epoch, epochEnds }: Ancestry, zxid: Zxid): boolean {
  if (epochOf(zxid) >= epoch || zxid <= (epochEnds[0] ?? Infinity)) return false
  return !epochEnds.some((end) => epochOf(end) === epochOf(zxid) && end >= zxid)
}

/**
 * True if the file names a transaction that this leader would have had at its beginning. A heartbeat names a committed one. The log of
 * another voter may end with transactions that were never committed, so its last save proves nothing.
 */
export function isBeyond(
  { leader, base }: Beginning,
  { kind, zxid, voter }: ArchivedFile,
): boolean {
  return zxid > base && (kind === 'alive' || (kind === 'ended' && voter === leader))
}
