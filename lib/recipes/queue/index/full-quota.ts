/**
 * Lets workers empty a queue whose hard quota is full, if the quota has a reserve. The leader
 * decides that, so workers ask without reading the quota. They ask only if no job could start or
 * end otherwise, because a usage above the limit also refuses puts, errors and results.
 */
import { codeOf, reasonOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Results } from '../../common/batches.js'
import { failedOp, rewrite } from '../../common/multis.js'
import { withParents } from '../../common/parents.js'
import { fetchStat } from '../../common/reads.js'
import { withQuotaReserve } from '../../common/reserve.js'
import { COMPLETED } from '../znodes/outcome-format.js'
import { foldersOf, multiInFolders } from '../znodes/queue-folders.js'
import type { Claim } from './claim.js'

/** Like `multiInReserve`, but the multi and its folders may also use a quota's reserve. */
export function multiOverQuota(
  { session, queue, item }: Pick<Claim, 'session' | 'queue' | 'item'>,
  ops: readonly Op[],
  signal?: AbortSignal,
): Promise<Results> {
  return withQuotaReserve(queue, (reserving) =>
    reserving.length === 0
      ? multiInFolders(session, ops, item.isTemporary, signal)
      : sendReserving(session, ops, reserving, signal),
  )
}

/**
 * Sends the multi that locks an item. It may use a quota's reserve if the queue has no other lock,
 * whose job would free space.
 *
 * @param isFirst False for the further items of a batch.
 * @param evicts True if the caller makes space by deleting completed jobs, which it then must try
 *   first. Otherwise they could take the whole quota from the producers.
 */
export async function sendLock(
  claim: Claim,
  ops: readonly Op[],
  isFirst: boolean,
  evicts: boolean,
): Promise<Results> {
  const { session, queue, index, item } = claim
  let refusal: unknown
  try {
    return await multiInFolders(session, ops, item.isTemporary)
  } catch (error) {
    if (codeOf(error) !== 'QUOTA_EXCEEDED' || !isFirst || index.hasLocks) throw error
    const completed = evicts ? await fetchStat(session, joinPath(queue, COMPLETED)) : null
    if (completed !== null && completed.numChildren > 0) throw error
    refusal = error
  }
  try {
    return await multiOverQuota(claim, ops)
  } catch (error) {
    if (codeOf(error) !== 'QUOTA_EXCEEDED') throw error
    await index.lookUpQuota()
    throw index.hasQuota && refusal instanceof ZooKeeperError ? withAdvice(queue, refusal) : refusal
  }
}

function withAdvice(queue: string, cause: ZooKeeperError): ZooKeeperError {
  const message = `no job of ${queue} can start, because there is no space for its lock. If a hard quota on the queue or an ancestor is full, raise it. If workers may exceed that quota, you can instead give it the option 'reserve: true' with setQuota. Apache ZooKeeper ignores that option, and hundreds of queues can use up a reserve. The refusal was: ${reasonOf(cause)}`
  const { code, path, index, results } = cause
  return new ZooKeeperError(code, message, { path, index, results, cause })
}

async function sendReserving(
  session: Coordinator,
  ops: readonly Op[],
  reserving: readonly Op[],
  signal: AbortSignal | undefined,
): Promise<Results> {
  const create = (folder: string): Promise<unknown> =>
    session.patient
      .multi([op.create(folder, '', implicitParentOptions()), ...reserving])
      .catch((error: unknown) => {
        if (codeOf(error) !== 'NODE_EXISTS') throw error
      })
  const results = await withParents(
    () => () => Promise.all(foldersOf(ops).map(create)),
    () => rewrite(session, [...ops, ...reserving], signal),
    signal,
    (error) => failedOp(ops, error)?.kind === 'create',
  )
  return results.slice(0, ops.length)
}
