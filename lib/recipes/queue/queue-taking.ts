/** The two ways to take a claimed item: to delete it, and to lock it. Both end the claim when it is not needed any more. */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { failedOp } from '../common/multis.js'
import type { Stat } from '../common/persistent-watch.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import { leave } from '../common/entry.js'
import { multiInFolders, pathIn, tagDeletions } from './queue-folders.js'
import type { Claim } from './queue-index.js'
import { QueueItem } from './queue-item.js'
import { Mark } from './queue-mark.js'
import { abortable } from '../common/requests.js'
import { fetchZnode, withZnode } from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { historyIn } from './retries.js'
import { LOCKS } from '../common/znode-names.js'

/** The stat of an item's lock, and the item as it was read afterwards. */
interface Locked {
  readonly stat: Stat
  readonly found: Znode
}

/**
 * Reads the data before it sends the delete. After a lost connection, the read of a client could otherwise come too late.
 *
 * @param signal Ends only that read.
 * @returns The item's data; `undefined` if another process has taken the item.
 */
export async function deleteItem(claim: Claim, signal: AbortSignal): Promise<Buffer | undefined> {
  const { session, queue, item } = claim
  try {
    return await withZnode(session, item.path, signal, async (found) => {
      if (!claim.hasTurn()) return undefined
      if (found !== undefined)
        await session.patient.multi([
          checkSameZnode(item.path, found.stat.czxid),
          op.delete(item.path),
          ...tagDeletions(queue, item),
        ])
      claim.report(found !== undefined)
      return found?.data
    })
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
    claim.report(false)
    return undefined
  } finally {
    claim.giveBack()
  }
}

/**
 * An aborted call rejects at once, and leaves no lock and no mark behind.
 *
 * @param marking If given, a mark is set with the lock.
 * @returns `undefined` if another process has the item or has already processed it.
 */
export async function lockItem(
  claim: Claim,
  signal: AbortSignal | undefined,
  marking?: { readonly isAlone: boolean },
): Promise<QueueItem<Coordinator> | undefined> {
  const { session, queue, item } = claim
  let isTaken = false
  try {
    signal?.throwIfAborted()
    const lock = pathIn(queue, LOCKS, item.name)
    const mark = new Mark(session, queue, item.name)
    // `close` is an orderly end, also while the lock is on its way.
    const endJob = session.jobs.begin({
      name: `the item ${item.path}`,
      onClose: () => mark.remove(),
    })
    const undo = (made: Locked | undefined): void => {
      mark.remove()
      if (made !== undefined) leave(session, lock, made.stat.czxid).catch(() => undefined)
      endJob()
    }
    const locking = lockAndFetch(claim, lock, mark, marking)
    locking.catch(endJob)
    const made = await abortable(locking, signal, undo)
    claim.report(made !== undefined)
    if (made === undefined) {
      endJob()
      return undefined
    }
    isTaken = true
    const { stat, found } = made
    const history = historyIn(found.stat, stat.ctime)
    const { czxid } = found.stat
    return new QueueItem(
      { claim, lock, token: stat.czxid, mark, czxid, stored: found.data, ...history },
      endJob,
    )
  } finally {
    if (!isTaken) claim.giveBack()
  }
}

/** Locks the item and then reads it, so that only the winner of a race reads. Removes the lock and the mark if that fails.  */
async function lockAndFetch(
  claim: Claim,
  lock: string,
  mark: Mark,
  marking: { readonly isAlone: boolean } | undefined,
): Promise<Locked | undefined> {
  const { session, item } = claim
  const locked = await createLock(claim, lock, mark, marking)
  if (locked === undefined) return undefined
  let fetched: Znode | undefined
  try {
    const found = await fetchZnode(session, item.path)
    // An item that is newer than the lock belongs to a queue that was deleted and made anew.
    const isSame = found !== undefined && found.stat.czxid < locked.stat.czxid
    fetched = isSame && claim.hasTurn() ? found : undefined
    return fetched && { stat: locked.stat, found: fetched }
  } finally {
    if (fetched === undefined) {
      mark.remove()
      leave(session, lock, locked.stat.czxid).catch(() => undefined)
    }
  }
}

/** @returns `undefined` if the item was taken or locked by another process. */
async function createLock(
  { session, item }: Claim,
  lock: string,
  mark: Mark,
  marking: { readonly isAlone: boolean } | undefined,
): Promise<{ readonly stat: Stat } | undefined> {
  const locking = [op.check(item.path), op.create(lock, '', { ephemeral: true })]
  const ops = marking === undefined ? locking : [...locking, mark.set(marking.isAlone)]
  try {
    const [, made] = await multiInFolders(session, ops, item.isTemporary)
    return made?.kind === 'create' ? made : undefined
  } catch (error) {
    mark.forget()
    const isTaken = codeOf(error) === 'NO_NODE' || codeOf(error) === 'NODE_EXISTS'
    if (isTaken && failedOp(locking, error) !== undefined) return undefined
    throw error
  }
}
