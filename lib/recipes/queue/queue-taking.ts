/** The two ways to take a claimed item: to delete it, and to lock it. Both end the claim when it is not needed any more. */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from '../common/persistent-watch.js'
import { op } from '../../app/api/op.js'
import { leave } from '../common/entry.js'
import { failedOp, multiInFolders, pathIn } from './queue-folders.js'
import type { Claim } from './queue-index.js'
import { QueueItem } from './queue-item.js'
import { Mark } from './queue-mark.js'
import { abortable } from '../common/requests.js'
import { fetchZnode } from '../common/server-reads.js'
import type { Znode } from '../common/server-reads.js'
import { historyIn, historyOf } from './retries.js'
import { LOCKS } from '../common/znode-names.js'

/** The stat of an item's lock. A client reads the item only when it has got the lock. */
interface Locked {
  readonly stat: Stat
  readonly fetched?: Znode | undefined
}

/**
 * A client awaits the data before it sends the delete. After a lost connection, a read could otherwise come too late.
 *
 * @param signal Ends only that read.
 * @returns The item's data; `undefined` if another process has taken the item.
 */
export async function deleteItem(claim: Claim, signal: AbortSignal): Promise<Buffer | undefined> {
  const { session, item } = claim
  try {
    const data = session.hasWholeTree
      ? read(claim)
      : (await fetchZnode(session, item.path, signal))?.data
    if (data !== undefined) await claim.session.patient.delete(claim.item.path)
    claim.report(data !== undefined)
    return data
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
    const data = session.hasWholeTree ? read(claim) : null
    if (data === undefined) return undefined
    const lock = pathIn(queue, LOCKS, item.name)
    const mark = new Mark(session, queue, item.name)
    // `close` is an orderly end, also while the lock is on its way.
    const endJob = session.jobs.begin({
      name: `the item ${item.path}`,
      onClose: () => mark.remove(),
    })
    const undo = (made: Locked | undefined): void => {
      mark.remove()
      if (made !== undefined) leave(session, lock).catch(() => undefined)
      endJob()
    }
    const locking = (data === null ? lockAndFetch : createLock)(claim, lock, mark, marking)
    locking.catch(endJob)
    const made = await abortable(locking, signal, undo)
    claim.report(made !== undefined)
    if (made === undefined) {
      endJob()
      return undefined
    }
    isTaken = true
    const { stat, fetched } = made
    const history = fetched
      ? historyIn(fetched.stat, stat.ctime)
      : historyOf(session, item.path, stat.ctime)
    const place = { claim, lock, token: stat.czxid, mark, ...history, stored: fetched?.data }
    return new QueueItem(data ?? Buffer.from(fetched!.data), place, endJob)
  } finally {
    if (!isTaken) claim.giveBack()
  }
}

/** Like `createLock`, for a client. It removes the lock and the mark if it cannot read the item. */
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
    fetched = await fetchZnode(session, item.path)
    return fetched && { ...locked, fetched }
  } finally {
    if (fetched === undefined) {
      mark.remove()
      leave(session, lock).catch(() => undefined)
    }
  }
}

/** @returns `undefined` if the item was taken or locked by another process. */
async function createLock(
  { session, item }: Claim,
  lock: string,
  mark: Mark,
  marking: { readonly isAlone: boolean } | undefined,
): Promise<Locked | undefined> {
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

/** @returns `undefined` if another process has taken the item. */
function read({ session, item }: Claim): Buffer | undefined {
  try {
    return session.local.getDataSync(item.path).data
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return undefined
    throw session.endReason ?? error
  }
}
