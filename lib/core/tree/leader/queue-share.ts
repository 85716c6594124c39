/**
 * Limits each job queue to a *share* of the state, so that no backlog takes the space of other data
 * or of other queues: the more a queue holds, the more of the state it must leave free. The leader
 * decides, because only it knows the writes that are in flight, and a client knows no sizes.
 *
 * Only multis are checked. A queue adds jobs in multis, whereas an import creates single znodes,
 * and may fill the whole state.
 */
import { JOB_FOLDERS, jobZnodeAt } from '../../protocol/job-znodes.js'
import type { JobZnode } from '../../protocol/job-znodes.js'
import type { StateSize } from '../size.js'
import type { Growth } from '../state-size.js'
import type { OperationTxn } from '../txn.js'
import type { Overlay } from './overlay.js'

/**
 * A queue that takes the part `x` of the limit leaves this factor times the fourth root of `x`
 * free. So one queue gets two thirds, and a short queue fits into a state that is nine tenths full.
 * With a factor times `x`, a few full queues would leave almost nothing to other data.
 */
const JOB_FACTOR = 0.38
/** The errors of failed jobs may take more, so that a full queue still stores some. */
const FAILURE_FACTOR = 0.28

/** The operation that is refused, and the size of the state up to which its queue may grow. */
interface Excess {
  readonly index: number
  readonly limitBytes: number
}

/**
 * Checks a multi that the overlay has applied, but whose growth it has not counted yet.
 *
 * @param growths The growth by each operation.
 */
export function excessOfQueue(
  overlay: Overlay,
  operations: readonly OperationTxn[],
  growths: readonly StateSize[],
  growth: Growth,
  wall: number,
): Excess | undefined {
  if (growth.bytes <= 0) return undefined
  const { proposedSize, tree } = overlay
  const { bytes, limitBytes } = proposedSize.after(growth)
  if (bytes <= (1 - JOB_FACTOR) * limitBytes) return undefined
  const addition = additionBy(operations, growths)
  if (addition === undefined) return undefined
  const { queue, isJob, isRetry, index } = addition
  // Workers ask for the state's reserve only for a few retry delays, which must then be stored.
  if (isRetry && growth.isTemporary === true) return undefined
  const resultBytes = tree.results.unprotectedBytes(wall) - proposedSize.evictedBytes
  const usedBytes = bytes - Math.max(resultBytes, 0)
  // A full state has a reserve for some errors (state-size.ts).
  if (!isJob && usedBytes > limitBytes) return undefined
  let ownBytes = 0
  for (const folder of JOB_FOLDERS) ownBytes += overlay.get(`${queue}/${folder}`)?.childBytes ?? 0
  const factor = isJob ? JOB_FACTOR : FAILURE_FACTOR
  const share = 1 - factor * Math.sqrt(Math.sqrt(Math.min(Math.max(ownBytes, 0) / limitBytes, 1)))
  return usedBytes > share * limitBytes ? { index, limitBytes: share * limitBytes } : undefined
}

/** Finds a new or longer job, or else a new record of a failure. A job that moves is neither. */
function additionBy(
  operations: readonly OperationTxn[],
  growths: readonly StateSize[],
): (JobZnode & { readonly index: number }) | undefined {
  let [jobs, dataBytes] = [0, 0]
  let job, failure
  for (const [index, operation] of operations.entries()) {
    const znode = operation.kind === 'check' ? undefined : jobZnodeAt(operation.path)
    if (znode?.isJob === true) {
      jobs += Number(operation.kind === 'create') - Number(operation.kind === 'delete')
      dataBytes += growths[index]!.dataBytes
      if (operation.kind !== 'delete') job = { ...znode, index }
    } else if (znode && operation.kind === 'create') failure = { ...znode, index }
  }
  return jobs > 0 || dataBytes > 0 ? job : failure
}
