/**
 * Decides whether a leader can go on in its last epoch instead of using a new one.
 * docs/internals/replication.md has the argument for its safety, under "Epochs".
 */
import { counterOf, epochOf } from '../protocol/zxid.js'
import type { ZabMember } from './member.js'

/** Thrown if an election needs a new epoch, and the last one has been used. */
export class NoEpochLeftError extends Error {
  override readonly name = 'NoEpochLeftError'

  constructor() {
    super(
      'the ensemble has used its last epoch, so it cannot elect a leader. Its data is intact. End all members, ' +
        'and move the data into a new ensemble with `vivarium export --dir` and `vivarium import`. Fencing tokens then begin again with small numbers',
    )
  }
}

/**
 * True if no other member can have a txn of this member's current epoch that this member's log
 * lacks, and the epoch has zxids left.
 */
export function canKeepEpoch<T>({ history, options, voterIds }: ZabMember<T>): boolean {
  const { meta, lastZxid, registry } = history
  if (lastZxid === 0 || meta.acceptedEpoch !== meta.currentEpoch) return false
  if (epochOf(lastZxid) === meta.currentEpoch && counterOf(lastZxid) >= options.counterMax)
    return false
  // A database that has been granted a vote may have been sent the txn that makes it a voter, and
  // later ones.
  const holders = registry.snapshot(lastZxid).voters.map(({ replica }) => replica)
  return [...voterIds, ...holders].every((id) => id === options.id)
}
