/**
 * Decides whether the only voter keeps its last epoch at startup, instead of using up a new one. A
 * new epoch is the better choice while starts are rare: if the database is an old copy, the new
 * fencing tokens still exceed those that the original has issued in the same epoch.
 */
import { EPOCH_MAX, EPOCHS_LOW, epochOf } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { History } from '../zab/history.js'

/**
 * A voter that starts often takes a new epoch only after a pause of this length. So its epochs last
 * over 200 years.
 */
const PAUSE_MS = 3_600_000

/**
 * @param hasStartedOften True after `startsWithNewEpoch` openings of the database.
 * @param wall Now, ms since 1970.
 */
export function prefersLastEpoch(
  { meta, newest, lastZxid }: History<Txn>,
  hasStartedOften: boolean,
  wall: number,
): boolean {
  if (EPOCH_MAX - meta.currentEpoch <= EPOCHS_LOW) return true
  if (!hasStartedOften) return false
  // The previous run ended before its first txn.
  if (epochOf(lastZxid) < meta.currentEpoch) return true
  const ageMs = wall - (newest?.txn.time ?? -Infinity)
  // After a step of the clock backwards, the age is unknown.
  return ageMs >= 0 && ageMs < PAUSE_MS
}
