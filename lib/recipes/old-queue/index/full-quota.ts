/**
 * Lets workers empty a queue whose hard quota is full. They ask for the quota's reserve only if no
 * job could start or end otherwise, because a usage above the limit also refuses puts, errors and
 * results.
 */
import { codeOf, reasonOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Results } from '../../common/batches.js'
import { rewrite } from '../../common/multis.js'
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
  const message = `no job of ${queue} can start, because there is no space for its lock. If a hard quota on the queue or an ancestor is full, raise it. Apache ZooKeeper does not let workers exceed a quota, and elsewhere hundreds of queues can use up its reserve. The refusal was: ${reasonOf(cause)}`
  const { code, path, index, results } = cause
  return new ZooKeeperError(code, message, { path, index, results, cause })
}

/**
 * Creates the missing folders in the same multi. Otherwise the folders of many queues could use up
 * the reserve, and leave no space for any lock.
 */
async function sendReserving(
  session: Coordinator,
  ops: readonly Op[],
  reserving: readonly Op[],
  signal: AbortSignal | undefined,
): Promise<Results> {
  const folders = [...new Set(foldersOf(ops))]
  for (;;) {
    const stats = await Promise.all(folders.map((folder) => fetchStat(session, folder)))
    const making = folders
      .filter((_, at) => stats[at] === null)
      .map((folder) => op.create(folder, '', implicitParentOptions()))
    const all = [...making, ...ops, ...reserving]
    try {
      return (await rewrite(session, all, signal)).slice(making.length, -reserving.length)
    } catch (error) {
      if (!(error instanceof ZooKeeperError) || error.index === undefined) throw error
      const { code, message, path } = error
      const index = error.index - making.length
      if (index < 0 ? code === 'NODE_EXISTS' : code === 'NO_NODE' && ops[index]?.kind === 'create')
        continue
      throw new ZooKeeperError(code, message, { path, index: Math.max(index, 0), cause: error })
    }
  }
}
