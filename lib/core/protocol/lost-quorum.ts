/**
 * The words of `waitingFor` for an ensemble in which too few databases have a vote. Only a leader
 * gives a vote back, so this state cannot end by itself.
 */

const VERDICT = 'No leader can be elected'
const LOST = 'its data is lost'

/**
 * The member with the newest log has the newest list of voters too. `recover` refuses if a majority
 * of that list is left, so the advice is safe at a member that has missed a change.
 */
export const RECOVERY: string =
  '. If their files still exist, as on a volume that is not mounted, start them with those files. ' +
  'Otherwise stop all members, and run `vivarium recover` on the one for which `vivarium inspect` shows the newest log, or restore a newer backup. ' +
  'Writes that only the lost voters had are then missing'

/**
 * Returns sentences that continue `waitingFor`; '' if the other voters can still be a majority.
 *
 * @param lost The voters whose databases have no vote.
 * @param unreachable The voters about which nothing is known.
 */
export function lostQuorumOf(
  voters: readonly number[],
  lost: readonly number[],
  unreachable: readonly number[],
): string {
  if (lost.length === 0 || voters.length - lost.length > voters.length / 2) return ''
  const verdict = `. ${VERDICT}, because ${lost.length} of ${voters.length} voters have lost their data (${lost.join(', ')})`
  if (unreachable.length === 0) return verdict + RECOVERY
  return `${verdict}. A voter without a link may have the newest data, so start it first. If it is gone for good, see "Recovering from a lost quorum" in docs/running/backup.md`
}

export function isQuorumLost(waitingFor: string): boolean {
  return waitingFor.includes(VERDICT)
}

/** Names a voter whose database has no vote. */
export function votelessText(id: number, canBeRefilled: boolean): string {
  return `replica ${id} (${LOST}${canBeRefilled ? ': it has no vote until a leader refills it' : ''})`
}

/** True if the text names a voter whose database has no vote. */
export function namesLostData(waitingFor: string): boolean {
  return waitingFor.includes(LOST)
}
