/**
 * Warns in good time before an ensemble runs out of epochs. Their number is limited, and each
 * election uses one.
 */
import { EPOCH_MAX, EPOCHS_LOW, epochOf } from '../../core/protocol/zxid.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { warnOnce } from '../api/warning.js'

/**
 * The threshold for a single voter, which needs a new epoch only every 2³² txns. This many epochs
 * last for over a year at 100,000 writes a second.
 */
const EPOCHS_LOW_ALONE = 1000

export function warnOfFewEpochs(
  dir: string,
  {
    epoch,
    voters,
    isSettled,
    base,
  }: Pick<ReplicaStatus, 'epoch' | 'voters' | 'isSettled' | 'base'>,
): void {
  const left = EPOCH_MAX - 1 - epoch
  // Only instances report `isSettled`. An instance never counts as alone, because others may join
  // it, or it may be restored from its archive.
  const isAlone = voters.length === 1 && isSettled === undefined
  // After an interrupted addition of a second voter, the single voter cannot keep its epoch
  // (epoch-choice.ts).
  const hasNewEpoch = base !== undefined && epochOf(base) < epoch
  if (left >= (isAlone && !hasNewEpoch ? EPOCHS_LOW_ALONE : EPOCHS_LOW)) return
  const uses = isAlone
    ? 'It uses one for every 4 billion writes. If each start uses one too, the addition of a second voter was interrupted: add that voter, and remove it again.'
    : 'Each election uses one, so find out why its members restart often. With a single voter, a restart uses none.'
  warnOnce(
    `the ensemble of the replica in ${dir} is running out of epochs (${left} left), and stops when it needs more. ${uses} ` +
      'To get all epochs back, move the data into a new ensemble with `vivarium export` and `vivarium import`. Fencing tokens then begin again with small numbers',
    // A process that runs for long warns again whenever the number has halved.
    `epochs ${dir} ${Math.floor(Math.log2(left))}`,
  )
}
