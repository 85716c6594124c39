/**
 * Chooses the epoch with which a restored or recovered ensemble begins. Its zxids are fencing tokens, so they should be
 * greater than all that its predecessors have used. docs/running/backup.md says when that holds.
 */
import { EPOCH_MAX, TOKEN_MAX, epochOf } from '../protocol/zxid.js'
import type { Epoch, Zxid } from '../protocol/zxid.js'

/** The elections that an ensemble may have had since its last known epoch. Each election uses one epoch. */
const ELECTIONS = 1000
const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
/** One more epoch is skipped for each minute of the state's age, up to this age. */
const AGE_MS_MAX = 365 * DAY_MS
/** A recovery begins after every restore of a backup that is at most this much older than the survivor's state. */
const BACKUP_AGE_MS = 30 * DAY_MS

export interface Predecessors {
  /** The newest epoch of the backup or the survivor. */
  readonly epoch: Epoch
  /** The time since the backup, or since the survivor's last txn. */
  readonly ageMs: number
  readonly isRecovery: boolean
  /** The greatest epoch with which a known earlier restore or recovery of this data began; 0 if there is none. */
  readonly earlierEpoch: Epoch
  /** The greatest token that the operator has seen, at most `TOKEN_MAX`. */
  readonly afterToken: Zxid | undefined
}

export function firstEpoch(before: Predecessors): Epoch {
  const { epoch, isRecovery, earlierEpoch, afterToken } = before
  const ageMs = Math.max(0, before.ageMs) + (isRecovery ? BACKUP_AGE_MS : 0)
  const minutes = Math.floor(Math.min(ageMs, AGE_MS_MAX) / MINUTE_MS)
  const byAge = epoch + minutes + (isRecovery ? 2 : 1) * ELECTIONS
  // A guess takes at most half of the remaining epochs, so that the ensemble can always hold elections.
  const limit = epoch + Math.ceil((EPOCH_MAX - 1 - epoch) / 2)
  // These epochs were certainly used, so only the reserve above `TOKEN_MAX` limits them.
  const used = Math.max(Math.min(earlierEpoch, epochOf(TOKEN_MAX)), epochOf(afterToken ?? 0))
  return Math.max(Math.min(byAge, limit), used + ELECTIONS)
}
