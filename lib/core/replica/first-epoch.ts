/**
 * Chooses the epoch with which a restored or recovered ensemble begins. Its zxids are fencing
 * tokens, so they should be greater than all that its predecessors have used.
 * docs/running/backup.md says when that holds.
 */
import {
  COUNTER_MAX,
  EPOCH_MAX,
  HOURLY_EPOCH_MIN,
  HOURLY_EPOCH_MS,
  clockZxid,
  epochOf,
} from '../protocol/zxid.js'
import type { Epoch, Zxid } from '../protocol/zxid.js'

/**
 * The elections that an ensemble may have had since its last known epoch. Each election uses one
 * epoch.
 */
const ELECTIONS = 1000
const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
/**
 * One more epoch is skipped for each minute of the state's age (each hour from `HOURLY_EPOCH_MIN`
 * on), up to this age.
 */
const AGE_MS_MAX = 365 * DAY_MS
/**
 * A recovery begins after every restore of a backup that is at most this much older than the
 * survivor's state.
 */
const BACKUP_AGE_MS = 30 * DAY_MS
/**
 * An ensemble may have held this many elections that its archive does not show. A revival skips
 * 100.
 */
export const UNSEEN_EPOCHS = { orderly: 10, crashed: 200 } as const
/**
 * Replaces `UNSEEN_EPOCHS` for a service in a restore loop, whose ensembles live too briefly for
 * many elections.
 */
const UNSEEN_EPOCHS_IN_LOOP = { orderly: 1, crashed: 5 }
/**
 * A service counts as being in a restore loop from this generation of its archive on, while its
 * epochs are ahead of the clock.
 */
const LOOP_GENERATION_MIN = 1000
/**
 * For a restore loop, the last restore must also be this recent. Kubernetes pauses for up to five
 * minutes between the starts of a crash loop.
 */
const LOOP_RESTORE_AGE_MS_MAX = 10 * MINUTE_MS

export interface Predecessors {
  /** The newest epoch of the backup or the survivor. */
  readonly epoch: Epoch
  /** The time since the backup, or since the survivor's last txn. */
  readonly ageMs: number
  readonly isRecovery: boolean
  /** The greatest token that the operator has seen, at most `TOKEN_MAX`. */
  readonly afterToken: Zxid | undefined
}

export function firstEpoch(before: Predecessors): Epoch {
  const { epoch, isRecovery, afterToken } = before
  const ageMs = Math.max(0, before.ageMs) + (isRecovery ? BACKUP_AGE_MS : 0)
  const epochMs = epoch < HOURLY_EPOCH_MIN ? MINUTE_MS : HOURLY_EPOCH_MS
  const elapsed = Math.floor(Math.min(ageMs, AGE_MS_MAX) / epochMs)
  const byAge = epoch + elapsed + (isRecovery ? 2 : 1) * ELECTIONS
  // A guess takes at most half of the remaining epochs, so that the ensemble can always hold
  // elections.
  const limit = epoch + Math.ceil((EPOCH_MAX - 1 - epoch) / 2)
  return Math.max(Math.min(byAge, limit), epochOf(afterToken ?? 0) + ELECTIONS)
}

/** What an archive shows of the ensembles that have saved to it. */
export interface Archived {
  /** The greatest epoch of all files and claims. */
  readonly epoch: Epoch
  readonly generation: number
  readonly hasEndedInOrder: boolean
  /**
   * When the founders claimed that generation, in ms since 1970; `undefined` if the claim does not
   * record the time.
   */
  readonly restoredAt: number | undefined
}

/**
 * The epoch of an ensemble that restores itself from its archive. It is at least that of the clock.
 */
export function epochAfterArchive(
  { epoch, generation, hasEndedInOrder, restoredAt }: Archived,
  wall: number,
): Epoch {
  const byClock = epochOf(clockZxid(wall, COUNTER_MAX))
  const isRecent = Math.abs(wall - (restoredAt ?? Infinity)) <= LOOP_RESTORE_AGE_MS_MAX
  const isLoop = generation >= LOOP_GENERATION_MIN && epoch > byClock && isRecent
  const unseen = isLoop ? UNSEEN_EPOCHS_IN_LOOP : UNSEEN_EPOCHS
  const byArchive = epoch + (hasEndedInOrder ? unseen.orderly : unseen.crashed)
  return Math.min(Math.max(byArchive, byClock), EPOCH_MAX - 1)
}
