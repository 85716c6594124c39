/**
 * Changes one item by its id, without holding its lock: `cancel`, `runNow`, and a `put` with
 * `replace`. Each change reads the item's znodes, writes them in a conditional multi, and starts
 * again if another process was faster. znodes/queue-format.ts describes those znodes: markers,
 * delivery records, backoff overrides and parking locks.
 */
import { codeOf } from '../../../core/base/kind.js'
import { parentOf } from '../../../core/protocol/path.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { badArguments } from '../../../app/api/arguments.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { fetchStat, fetchZnode } from '../../common/reads.js'
import { abortable } from '../../common/requests.js'
import { fetchNamesOf, findItem } from '../index/name-lookups.js'
import { forgetDelay } from '../index/delay-scheduler.js'
import { estimateSkewMs } from '../index/leader-clock.js'
import {
  createFolder,
  fetchMetadata,
  multiInFolders,
  multiInReserve,
} from '../znodes/queue-folders.js'
import { traceCrashes } from '../znodes/crash-trace.js'
import {
  LOCKS,
  DELIVERIES,
  NO_HISTORY,
  RACE_CODES,
  RESERVED_FAILURES,
  RETRIES,
  TEMPORARY_ITEMS,
  isParkingLock,
  itemCreation,
  itemPath,
  pathIn,
  metadataText,
  markerPathsOf,
  unlockedCheck,
  overrideName,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import type { Target } from '../producing/call-order.js'
import type { NewItem } from '../producing/put-pipeline.js'
import { multiOverQuota } from '../index/full-quota.js'
import { locate } from '../index/item-scan.js'
import { deleteEarlierResults, fetchEarlierResults } from './earlier-results.js'
import { log, logJob } from '../queue-log.js'

/**
 * `runNow` may use the reserve of a full tree only while `RETRIES` has fewer children than this.
 */
const RESERVED_OVERRIDES = RESERVED_FAILURES + 100

/**
 * Applies a change to the item with that id, and retries it after each lost race.
 *
 * @param isSynced True if the session has just had a response from the leader, so that the first
 *   read needs no `sync`.
 * @returns `undefined` if the queue has no such item.
 */
export async function changeById<T>(
  target: Target,
  idMarker: string,
  change: (target: Target, item: ItemName) => Promise<T>,
  isSynced = false,
): Promise<T | undefined> {
  const { session, queue, signal } = target
  for (; ; isSynced = false) {
    if (!isSynced) await session.patient.sync(queue, { signal })
    const item = await abortable(findItem(session, queue, idMarker), signal)
    try {
      return item && (await change(target, item))
    } catch (error) {
      if (!RACE_CODES.includes(codeOf(error))) throw error
    }
  }
}

/** @returns false if the item is running. */
export async function cancelItem(
  { session, queue, signal }: Target,
  item: ItemName,
): Promise<boolean> {
  const ops = await abortable(removalOf(session, queue, item), signal)
  if (ops === undefined) return false
  await abortable(traceRemoval(session, queue, [item.name]), signal)
  await multiOverQuota({ session, queue, item }, ops, signal)
  logJob({ session, queue, item }, 'was cancelled')
  await forgetRemoved(session, queue, [item.name])
  return true
}

/** Call it before items are removed, because any index then deletes their delivery records. */
export async function traceRemoval(
  session: Coordinator,
  queue: string,
  names: readonly string[],
): Promise<void> {
  traceCrashes(session, await fetchNamesOf(session, queue, DELIVERIES, names))
}

/**
 * Cleans up after removed items: forgets their delays, and deletes their delivery records and retry
 * znodes. Never rejects.
 */
export async function forgetRemoved(
  session: Coordinator,
  queue: string,
  names: readonly string[],
): Promise<void> {
  for (const name of names) forgetDelay(session.current, queue, name)
  const sweep = async (folder: typeof DELIVERIES | typeof RETRIES): Promise<void> => {
    const own = await fetchNamesOf(session, queue, folder, names)
    await Promise.all(own.map((name) => deleteOwn(session, pathIn(queue, folder, name))))
  }
  for (const result of await Promise.allSettled([sweep(DELIVERIES), sweep(RETRIES)]))
    if (result.status === 'rejected')
      ignore(result.reason, 'delete the records of a removed job', INTERRUPTED)
}

/**
 * Returns the operations that remove an item, which fail if a consumer locks it first; `undefined`
 * if the item is running. First deletes the results of earlier jobs with its id.
 */
export async function removalOf(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<Op[] | undefined> {
  const lock = pathIn(queue, LOCKS, item.name)
  const others = [...markerPathsOf(queue, item), pathIn(queue, RETRIES, item.name)]
  const [earlier, [folderStat, stat, ...stats]] = await Promise.all([
    fetchEarlierResults(session, queue, item),
    Promise.all([parentOf(lock), lock, ...others].map((one) => fetchStat(session, one))),
  ])
  if (stat && !isParkingLock(stat)) return undefined
  if (earlier.length > 0) await deleteEarlierResults(session, queue, item)
  const paths = [itemPath(queue, item), ...others.filter((_, at) => stats[at])]
  const deletions = paths.map((path) => op.delete(path))
  if (stat) return [...deletions, op.delete(lock, stat.version)]
  if (item.delayMs > 0) return deletions
  // Create the folder first: each refused write costs a client a round trip, even if many were sent
  // together. Under a full quota, `multiOverQuota` creates it.
  if (!folderStat)
    await Promise.all(createFolder(session, parentOf(lock), item.isTemporary)).catch(
      (error: unknown) => {
        if (codeOf(error) !== 'QUOTA_EXCEEDED') throw error
      },
    )
  return [...deletions, ...unlockedCheck(queue, item)]
}

/** Implements `runNow`. Resolves with false unless the item was delayed or awaited a retry. */
export async function endDelay(
  { session, queue, signal }: Target,
  item: ItemName,
): Promise<boolean> {
  const located = await abortable(locate(session, queue, item), signal)
  const { state, path, czxid, version, dueAt } = located
  // A failed item counts as waiting while no consumer runs, but the next consumer would wait for
  // its retry.
  const mayWait = state === 'delayed' || located.isRetryUnknown
  if (state === 'running' || (!mayWait && dueAt === undefined)) return false
  const override = pathIn(queue, RETRIES, overrideName(item.name, version, 0))
  const found = await fetchZnode(session, item.delayMs > 0 ? path : override, signal)
  const unlocking = item.delayMs > 0 ? [] : await parkingLockDeletion(session, queue, item)
  const ops =
    item.delayMs > 0
      ? [
          checkSameZnode(path, czxid),
          op.delete(path),
          itemCreation(session, queue, item, found?.data ?? '', `${czxid}.0`),
        ]
      : [op.check(path, version), ...(found ? [] : [op.create(override, '')]), ...unlocking]
  if (ops.length === 1) return false
  // An override remains until its item has run. So only a few overrides may use the reserve of a
  // full tree.
  const retryZnodes = (await fetchStat(session, parentOf(override)))?.numChildren ?? 0
  const writing =
    item.delayMs > 0 || retryZnodes < RESERVED_OVERRIDES
      ? multiInReserve(session, queue, ops, item.isTemporary, signal)
      : multiInFolders(session, ops, item.isTemporary, signal)
  // Without space, the override takes the place of the old one. Otherwise that stays, because a
  // consumer may be about to delete it with its item.
  const [, made] = await writing.catch(async (error: unknown) => {
    if (codeOf(error) !== 'QUOTA_EXCEEDED') throw error
    const old = (await fetchNamesOf(session, queue, RETRIES, [item.name]))
      .map((name) => pathIn(queue, RETRIES, name))
      .filter((one) => one !== override && !one.endsWith(item.name))
    if (old.length === 0) throw error
    const deletions = old.map((one) => op.delete(one))
    return multiOverQuota({ session, queue, item }, [...ops, ...deletions], signal)
  })
  forgetDelay(session.current, queue, item.name)
  logJob({ session, queue, item }, 'was made due by runNow()')
  // Only the leader's clock tells whether the retry was due already.
  const wasDue = made?.kind === 'create' && made.stat.ctime >= (dueAt ?? Infinity)
  return !wasDue || unlocking.length > 0
}

async function parkingLockDeletion(
  session: Coordinator,
  queue: string,
  { name }: ItemName,
): Promise<Op[]> {
  const lock = pathIn(queue, LOCKS, name)
  const stat = await fetchStat(session, lock)
  return stat && isParkingLock(stat) ? [op.delete(lock, stat.version)] : []
}

/**
 * Gives the new data and job metadata to the existing item whose id has just caused the put to be
 * rejected.
 *
 * @returns The item's path; `undefined` if the item is gone.
 */
export async function replaceItem(
  session: Coordinator,
  queue: string,
  fresh: NewItem,
): Promise<string | undefined> {
  const [idMarker, signal] = [fresh.idMarker!, fresh.signal]
  const replace = async (target: Target, item: ItemName): Promise<string> => {
    checkReplaceable(item, fresh)
    const ops = await abortable(replacementOf(target, item, fresh), signal)
    const made = (await multiInFolders(session, ops, item.isTemporary, signal)).at(-1)
    forgetDelay(session.current, queue, item.name)
    if (log.isEnabled) logJob({ session, queue, item }, 'was replaced')
    return item.delayMs > 0 && made?.kind === 'create' ? made.path : itemPath(queue, item)
  }
  const path = await changeById({ session, queue, signal }, idMarker, replace, true)
  if (path !== undefined) return path
  // The item has just finished. Or it was deleted by hand, and its orphaned id marker would reject
  // the put forever.
  const marker = pathIn(queue, TEMPORARY_ITEMS, idMarker)
  const stat = await fetchStat(session, marker)
  if (stat && !(await findItem(session, queue, idMarker)))
    await deleteOwn(session, marker, stat.czxid)
  return undefined
}

/** The priority and the key are part of an item's name, which a replacement keeps. */
function checkReplaceable(item: ItemName, { hasPriority, priority, keyPrefix }: NewItem): void {
  if (hasPriority && priority !== item.priority) {
    throw badArguments(
      `option 'replace' cannot change the priority of a job from ${item.priority} to ${priority}`,
    )
  }
  if (keyPrefix !== undefined && item.keyMarker?.startsWith(keyPrefix) !== true)
    throw badArguments("option 'replace' cannot change the key of a job, or give it one")
}

/**
 * Returns the operations of a replacement. A delayed item is deleted and created anew, because a
 * process that is ending the delay would copy the old data that it has read. Any other item is
 * written in place. If it is running, its consumer's result then fails the check of the marker's
 * version, and the item stays.
 */
async function replacementOf(
  { session, queue }: Target,
  item: ItemName,
  fresh: NewItem,
): Promise<Op[]> {
  const [path, lock] = [itemPath(queue, item), pathIn(queue, LOCKS, item.name)]
  const [stat, lockStat, { metadata, marker }, deliveryNames, skewMs] = await Promise.all([
    fetchStat(session, path),
    fetchStat(session, lock),
    fetchMetadata(session, queue, item),
    fetchNamesOf(session, queue, DELIVERIES, [item.name]),
    item.delayMs > 0 && !fresh.hasDelay ? estimateSkewMs(session, queue) : 0,
  ])
  if (stat === null || marker === undefined)
    throw new ZooKeeperError('NO_NODE', `no znode ${path}`, { path })
  const metadataWrite = (replaced?: string): Op =>
    op.setData(
      marker.path,
      metadataText({ ...fresh.metadata, key: metadata.key, replaced }),
      marker.version,
    )
  if (item.delayMs > 0) {
    const restMs =
      fresh.hasDelay || metadata.requeued
        ? fresh.delayMs
        : Math.max(stat.ctime + item.delayMs - Math.floor(session.clock.wall() + skewMs), 0)
    return [
      op.delete(path),
      metadataWrite(),
      itemCreation(
        session,
        queue,
        { ...item, ...NO_HISTORY },
        fresh.data,
        `${stat.czxid}.0`,
        restMs,
      ),
    ]
  }
  const override = overrideName(item.name, stat.version + 1, fresh.delayMs)
  const running = `${item.name}@${lockStat?.ephemeralOwner}`
  traceCrashes(
    session,
    deliveryNames.filter((name) => name !== running),
  )
  // Reset the crash count.
  const stale = deliveryNames.map((name) => pathIn(queue, DELIVERIES, name))
  const oldOverride = metadata.replaced && pathIn(queue, RETRIES, metadata.replaced)
  if (oldOverride && (await fetchStat(session, oldOverride))) stale.push(oldOverride)
  // A persistent lock has parked the item because its old data was too large.
  if (lockStat && Number(lockStat.ephemeralOwner) === 0) stale.push(lock)
  return [
    op.setData(path, fresh.data ?? '', stat.version),
    metadataWrite(override),
    ...(lockStat ? [checkSameZnode(lock, lockStat.czxid)] : unlockedCheck(queue, item)),
    ...stale.map((one) => op.delete(one)),
    op.create(pathIn(queue, RETRIES, override), ''),
  ]
}
