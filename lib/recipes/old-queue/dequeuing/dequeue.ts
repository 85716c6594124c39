/**
 * Dequeues items, in two ways: `deleteItem` for at-most-once delivery, and `lockItems` for
 * at-least-once delivery.
 *
 * Both start from claims. A claim (index/claim.ts) only reserves an item within this session, so
 * another process can still win the race at the leader. Both release the claims that are no longer
 * needed.
 */
import { throwIfAborted } from '../../../app/api/abort.js'
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import type { Stat } from '../../../core/protocol/stat.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { sendBatch, withoutChecks } from '../../common/batches.js'
import type { Part, Results } from '../../common/batches.js'
import { failedOp } from '../../common/multis.js'
import { fetchZnode, textOf } from '../../common/reads.js'
import { abortable } from '../../common/requests.js'
import { createFolder, fetchMetadata } from '../znodes/queue-folders.js'
import { traceCrashes } from '../znodes/crash-trace.js'
import {
  ALONE,
  LOCKS,
  DELIVERIES,
  DELIVERY_WILL,
  RACE_CODES,
  failuresOf,
  lockCreation,
  deliveryPath,
  pathIn,
  markerDeletions,
} from '../znodes/queue-format.js'
import { sendLock } from '../index/full-quota.js'
import type { Claim } from '../index/claim.js'
import { excuse, unlock } from './locked-item.js'
import type { LockedItem } from './locked-item.js'
import { QueueItem } from './queue-item.js'
import { log, logJob } from '../queue-log.js'

/**
 * Deletes the item and returns its data. The data is read first, because after a lost connection a
 * client's read could otherwise arrive after the delete.
 *
 * @param signal Aborts only that read.
 * @returns `undefined` if another process has taken the item, or if the item must not be taken now.
 */
export async function deleteItem(claim: Claim, signal: AbortSignal): Promise<Buffer | undefined> {
  const { session, index, queue, item, path } = claim
  const begunAt = session.clock.mono()
  try {
    return await session.access.withZnode(path, signal, async (found) => {
      if (!claim.mayRun) return undefined
      traceCrashes(session, claim.crashRecords)
      if (found === undefined) void index.reread(claim.entry)
      else
        await session.patient.multi([
          checkSameZnode(path, found.stat.czxid),
          op.delete(path, found.stat.version),
          ...markerDeletions(queue, item),
          ...claim.retryPaths.map((one) => op.delete(one)),
        ])
      // Another process may have locked the item meanwhile and crashed, which leaves a delivery
      // record to clean up.
      index.records.checkOrphan(item.name)
      index.records.onUpdate()
      index.report(found !== undefined, begunAt)
      if (found !== undefined && log.isEnabled) logJob(claim, 'was removed by take()')
      return found?.data
    })
  } catch (error) {
    if (!RACE_CODES.includes(codeOf(error))) throw error
    index.report(false, begunAt)
    return undefined
  } finally {
    claim.release()
  }
}

/** @returns `undefined` if another process has the item or has already processed it. */
export async function lockItem(
  claim: Claim,
  signal: AbortSignal,
): Promise<QueueItem<Coordinator> | undefined> {
  if (signal.aborted) claim.release()
  throwIfAborted(signal)
  const [item] = await lockItems([claim], { wanted: 1, writes: [], signal })
  if (item !== undefined) claim.index.free.onRun(claim.entry)
  if (item !== undefined && log.isEnabled) logJob(claim, 'is locked by takeLocked()')
  return item
}

export interface LockPlan {
  /** The number of items to lock. Further claims are spares, in case other processes are faster. */
  readonly wanted: number
  /** The results of finished jobs. They are sent in the same request, before the locks. */
  readonly writes: readonly Part[]
  /**
   * If set, each lock gets a delivery record or a will, so that a crash is counted. `isAlone`: a
   * crash counts as caused by the item.
   */
  readonly tracking?: { readonly isAlone: boolean } | undefined
  /** True if the caller deletes completed jobs when no lock fits. */
  readonly evicts?: boolean
  /** An aborted call rejects at once, and leaves no lock and no delivery record behind. */
  readonly signal: AbortSignal
}

/**
 * Locks the first `plan.wanted` items that are still free at the leader. An error is thrown only if
 * no item was locked.
 *
 * @param claims At least one.
 */
export async function lockItems(
  claims: readonly Claim[],
  plan: LockPlan,
): Promise<QueueItem<Coordinator>[]> {
  const { session, index, queue, path } = claims[0]!
  const begunAt = session.clock.mono()
  for (const claim of claims.slice(0, plan.wanted)) claim.reserve()
  // The record of a will has no data.
  const allowsWills =
    plan.tracking?.isAlone === false &&
    isUnrestricted(session, queue, LOCKS) &&
    isUnrestricted(session, queue, DELIVERIES)
  const requests = claims.map((claim, at) => new LockRequest(claim, at, plan, allowsWills))
  // Closing the session must not count as a crash, even while the lock requests are in flight.
  const onClose = (): void => requests.forEach(excuse)
  const endJob = session.jobs.begin({ name: `the item ${path}`, onClose })
  const lockedItems = await abortable(requestLocks(requests, plan), plan.signal, (late) => {
    for (const locked of late) void unlock(locked).then(() => locked.claim.release())
    endJob()
  })
  const items = lockedItems.map((locked) => new QueueItem(locked))
  endJob()
  const failure =
    items.length === 0 ? requests.find((request) => request.failure)?.failure : undefined
  if (failure !== undefined) throw failure.error
  index.report(items.length > 0, begunAt)
  return items
}

/** Locks get data only if no quota counts it, and no quota or ACL defeats a will. */
function isUnrestricted({ access }: Coordinator, queue: string, folder: string): boolean {
  return access.acceptsWills?.(joinPath(queue, folder)) === true
}

/** Sends the lock requests, and reads the items that were won. Never rejects. */
async function requestLocks(
  requests: readonly LockRequest[],
  plan: LockPlan,
): Promise<LockedItem[]> {
  const { session, queue, item } = requests[0]!.claim
  const needsRecords =
    plan.tracking !== undefined && (!item.isTemporary || requests.some(({ hasWill }) => !hasWill))
  for (const name of needsRecords ? [LOCKS, DELIVERIES] : [LOCKS]) {
    const folder = joinPath(queue, name)
    if (session.access.has(folder) === false) void createFolder(session, folder, item.isTemporary)
  }
  const writesTokens = isUnrestricted(session, queue, LOCKS)
  await sendBatch(session, plan.writes, requests, plan.wanted, writesTokens)
  for (const request of requests) if (request.won === undefined) request.claim.release()
  const winners = requests.filter(({ won }) => won)
  // The locks of one txn share a czxid. A leader that writes no tokens leaves unused zxids before
  // that txn instead.
  const zxidOf = (czxid: number, at: number): number =>
    czxid - (winners.findLastIndex(({ won }) => won!.czxid === czxid) - at)
  const lockedItems = await Promise.all(
    winners.map((request, at) => request.read(zxidOf(request.won!.czxid, at))),
  )
  return lockedItems.filter((locked) => locked !== undefined)
}

/** The attempt to lock one item. */
class LockRequest implements Part {
  readonly claim: Claim
  readonly delivery: string | undefined
  readonly hasWill: boolean
  readonly ops: Op[]
  /** The stat of the lock, once it has been created. */
  won: Pick<Stat, 'czxid' | 'ctime' | 'dataLength'> | undefined
  failure: { readonly error: unknown } | undefined
  readonly #lock: string
  readonly #position: number
  readonly #plan: LockPlan

  constructor(claim: Claim, position: number, plan: LockPlan, allowsWill: boolean) {
    const { tracking } = plan
    const { session, queue, index, entry, path } = claim
    this.claim = claim
    this.#position = position
    this.#plan = plan
    this.#lock = pathIn(queue, LOCKS, entry.name)
    this.delivery = tracking && deliveryPath(session, queue, entry.name)
    this.hasWill = allowsWill && !index.records.deliveries.has(entry.name) && !claim.item.crashes
    const locking = lockCreation(this.#lock, this.hasWill ? DELIVERY_WILL : '')
    this.ops = [op.check(path, entry.retry?.version ?? 0), locking]
    if (tracking && !this.hasWill)
      this.ops.push(op.create(this.delivery!, tracking.isAlone ? ALONE : ''))
  }

  onApplied([made]: Results): void {
    if (made?.kind === 'create') this.won = made.stat
    this.claim.reserve()
  }

  sendAlone(): Promise<void> {
    return this.#send(this.ops)
  }

  async #send(ops: Op[]): Promise<void> {
    const { index, entry } = this.claim
    const { signal, evicts = false } = this.#plan
    if (!index.isOpen(entry) || signal.aborted) return
    try {
      this.onApplied(withoutChecks(await sendLock(this.claim, ops, this.#position === 0, evicts)))
    } catch (error) {
      const failed = failedOp(ops, error)
      // The item is not locked, so its record is from another ensemble's session with the same id,
      // as after an import.
      if (codeOf(error) === 'NODE_EXISTS' && failed !== undefined && failed === ops[2])
        return this.#send(ops.toSpliced(2, 0, op.delete(this.delivery!)))
      const isRace =
        RACE_CODES.includes(codeOf(error)) && failedOp(this.ops.slice(0, 2), error) !== undefined
      if (!isRace) this.#fail(error)
      else if (codeOf(error) !== 'NODE_EXISTS') await index.reread(entry)
    }
  }

  /**
   * Reads the item after its lock was won, so that the losers of a race read nothing. Unlocks the
   * item if it must not run now.
   *
   * @param zxid The token, unless the leader has written one into the lock.
   */
  async read(zxid: number): Promise<LockedItem | undefined> {
    const { claim, delivery, hasWill } = this
    const { czxid: lockZxid, ctime, dataLength } = this.won!
    const lock = this.#lock
    try {
      const { session, queue, item, index, entry } = claim
      const isWritten = dataLength > (hasWill ? DELIVERY_WILL.length : 0)
      const token = isWritten ? writtenToken(session, lock, lockZxid) : zxid
      const [{ metadata, marker }, found] = await Promise.all([
        fetchMetadata(session, queue, item),
        fetchZnode(session, claim.path),
      ])
      // An item that is newer than the lock was replaced, or belongs to a queue that was deleted
      // and made anew.
      if (
        found &&
        token !== undefined &&
        found.stat.mzxid <= lockZxid &&
        claim.mayRun &&
        index.retries.isDue(entry, found.stat, ctime)
      ) {
        const { stat, data: stored } = found
        const failures = failuresOf(item, stat.version, metadata)
        return {
          claim,
          lock,
          lockZxid,
          lockedAt: ctime,
          token,
          position: this.#position,
          delivery,
          hasWill,
          stat,
          failures,
          stored,
          metadata,
          marker,
        }
      }
      // With the version from before a replacement, a client's next attempt would fail too.
      if (found) index.learn(entry, found.stat)
    } catch (error) {
      this.#fail(error)
    }
    void unlock({ claim, lock, lockZxid, delivery, hasWill }).then(() => claim.release())
    return undefined
  }

  /** The caller gets the error only if its batch has locked no other item. */
  #fail(error: unknown): void {
    this.failure = { error }
    logJob(this.claim, 'could not be taken: %s', errorName(error))
  }
}

/** `undefined` if the lock was deleted or overwritten since, as by a cancellation. */
function writtenToken(session: Coordinator, lock: string, lockZxid: number): number | undefined {
  const found = textOf(session, lock)
  return found?.stat.mzxid === lockZxid ? Number.parseInt(found.data, 10) : undefined
}
