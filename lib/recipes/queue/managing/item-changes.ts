/** Changes one item from outside: `cancel`, `runNow`, and a `put` that replaces. */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, parentOf } from '../../../core/protocol/path.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { leave } from '../../common/entry.js'
import { fetchChildren, fetchStat, fetchZnode } from '../../common/reads.js'
import { abortable } from '../../common/requests.js'
import { withReserve } from '../../common/reserve.js'
import { SLICE_SIZE } from '../../common/slices.js'
import { findItem } from '../index/item-ids.js'
import { forgetDelay } from '../index/queue-delays.js'
import { createFolder, fetchRider, multiInFolders } from '../znodes/queue-folders.js'
import {
  LOCKS,
  MARKS,
  RETRIES,
  TEMPORARY_ITEMS,
  isKept,
  itemCreation,
  itemOf,
  itemPath,
  pathIn,
  riderText,
  tagPathsOf,
  unlockedCheck,
  waitName,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import { putItem } from '../putting/queue-puts.js'
import type { NewItem } from '../putting/queue-puts.js'
import { locate } from '../index/queue-survey.js'
import { RACES } from '../taking/queue-taking.js'

const RESERVED_WAITS = 100

export interface Target {
  readonly session: Coordinator
  readonly queue: string
  readonly signal: AbortSignal | undefined
}

/**
 * Applies a change to the item with that id, and repeats it after each race.
 *
 * @returns `undefined` if the queue has no such item.
 */
export async function changeById<T>(
  target: Target,
  idTag: string,
  change: (target: Target, item: ItemName) => Promise<T>,
): Promise<T | undefined> {
  const { session, queue, signal } = target
  for (;;) {
    await session.patient.sync(queue, { signal })
    const item = await abortable(findItem(session, queue, idTag), signal)
    try {
      return item && (await change(target, item))
    } catch (error) {
      if (!RACES.includes(codeOf(error))) throw error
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
  await multiInFolders(session, ops, item.isTemporary, signal)
  await forgetRemoved(session, queue, [item.name])
  return true
}

/** Deletes the marks and waits of removed items. Those in a long folder are left to the next taker. Never rejects. */
export async function forgetRemoved(
  session: Coordinator,
  queue: string,
  names: readonly string[],
): Promise<void> {
  const removed = new Set(names)
  for (const name of names) forgetDelay(session.current, queue, name)
  const sweep = async (folder: string): Promise<void> => {
    const size = (await fetchStat(session, folder))?.numChildren ?? 0
    if (size === 0 || size > names.length * SLICE_SIZE) return
    const own = (await fetchChildren(session, folder)).filter((name) => removed.has(itemOf(name)))
    await Promise.all(own.map((name) => leave(session, joinPath(folder, name))))
  }
  await Promise.allSettled([MARKS, RETRIES].map((folder) => sweep(joinPath(queue, folder))))
}

/** @returns `undefined` if the item is running. */
export async function removalOf(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<Op[] | undefined> {
  const lock = pathIn(queue, LOCKS, item.name)
  const others = [...tagPathsOf(queue, item), pathIn(queue, RETRIES, item.name)]
  const [folderStat, stat, ...stats] = await Promise.all(
    [parentOf(lock), lock, ...others].map((one) => fetchStat(session, one)),
  )
  const paths = [itemPath(queue, item), ...others.filter((_, at) => stats[at])]
  const deletions = paths.map((path) => op.delete(path))
  if (stat) return isKept(stat) ? [...deletions, op.delete(lock, stat.version)] : undefined
  if (item.delayMs > 0) return deletions
  // Each refused write of a client costs a round trip, also if many were sent together.
  if (!folderStat) await Promise.all(createFolder(session, parentOf(lock), item.isTemporary))
  return [...deletions, ...unlockedCheck(queue, item)]
}

/** @returns false unless the item is delayed, or awaits a retry. */
export async function endDelay(
  { session, queue, signal }: Target,
  item: ItemName,
): Promise<boolean> {
  const { state, path, czxid, version } = await abortable(locate(session, queue, item), signal)
  // A failed item counts as waiting while no consumer runs, but the next consumer would wait for its retry.
  if (state === 'running' || (state === 'waiting' && item.delayMs === 0 && version === 0))
    return false
  const wait = pathIn(queue, RETRIES, waitName(item.name, version, 0))
  const found = await fetchZnode(session, item.delayMs > 0 ? path : wait, signal)
  if (item.delayMs === 0 && found !== undefined) return false
  const ops =
    item.delayMs > 0
      ? [
          checkSameZnode(path, czxid),
          op.delete(path),
          itemCreation(session, queue, item, found?.data ?? '', `${czxid}.0`),
        ]
      : [
          op.check(path, version),
          op.create(wait, ''),
          ...(await keptLockDeletion(session, queue, item)),
        ]
  const send = (reserving: readonly Op[]): Promise<unknown> =>
    multiInFolders(session, [...ops, ...reserving], item.isTemporary, signal)
  // Waits stay, so only a few may use the reserve.
  const waits = (await fetchStat(session, parentOf(wait)))?.numChildren ?? 0
  await (item.delayMs > 0 || waits < RESERVED_WAITS ? withReserve(queue, send) : send([]))
  forgetDelay(session.current, queue, item.name)
  return true
}

async function keptLockDeletion(
  session: Coordinator,
  queue: string,
  { name }: ItemName,
): Promise<Op[]> {
  const lock = pathIn(queue, LOCKS, name)
  const stat = await fetchStat(session, lock)
  return stat && isKept(stat) ? [op.delete(lock, stat.version)] : []
}

/**
 * Puts the item, or gives its data and rider to the one with its id. Resolves with the path.
 *
 * @param hasDelay If false, a delayed item keeps its time.
 */
export async function putOrReplace(
  target: Target,
  fresh: NewItem,
  hasDelay: boolean,
): Promise<string> {
  const { session, queue, signal } = target
  const idTag = fresh.idTag!
  const replace = async (_: Target, item: ItemName): Promise<string> => {
    const ops = await abortable(replacementOf(target, item, fresh, hasDelay), signal)
    const made = (await multiInFolders(session, ops, item.isTemporary, signal)).at(-1)
    forgetDelay(session.current, queue, item.name)
    return item.delayMs > 0 && made?.kind === 'create' ? made.path : itemPath(queue, item)
  }
  for (;;) {
    const path =
      (await putItem(session, queue, fresh)) ?? (await changeById(target, idTag, replace))
    if (path !== undefined) return path
    // The item has just ended. Or somebody has deleted it by hand, and its tag would refuse the put for ever.
    const tag = pathIn(queue, TEMPORARY_ITEMS, idTag)
    const stat = await fetchStat(session, tag)
    if (stat && !(await findItem(session, queue, idTag))) await leave(session, tag, stat.czxid)
  }
}

/**
 * A delayed item is made anew, because the end of a delay copies the data that it has read before. Any other item is written in
 * place. The result of its holder then fails at the tag's version, and the item stays.
 */
async function replacementOf(
  { session, queue }: Target,
  item: ItemName,
  fresh: NewItem,
  hasDelay: boolean,
): Promise<Op[]> {
  const [path, lock] = [itemPath(queue, item), pathIn(queue, LOCKS, item.name)]
  const [stat, lockStat, { rider, tag }, allMarks] = await Promise.all([
    fetchStat(session, path),
    fetchStat(session, lock),
    fetchRider(session, queue, item),
    fetchChildren(session, joinPath(queue, MARKS)),
  ])
  if (stat === null || tag === undefined)
    throw new ZooKeeperError('NO_NODE', `no znode ${path}`, { path })
  const tagging = (replaced?: string): Op =>
    op.setData(tag.path, riderText({ ...fresh.rider, key: rider.key, replaced }), tag.version)
  if (item.delayMs > 0) {
    const restMs = hasDelay
      ? fresh.delayMs
      : Math.max(stat.ctime + item.delayMs - Math.floor(session.clock.wall()), 0)
    return [
      op.delete(path),
      tagging(),
      itemCreation(session, queue, item, fresh.data, `${stat.czxid}.0`, restMs),
    ]
  }
  const wait = waitName(item.name, stat.version + 1, fresh.delayMs)
  // The deaths count from zero. A holder of 0.3.0 does not check the tag, but its result fails without its mark.
  const marks = allMarks
    .filter((name) => itemOf(name) === item.name)
    .map((name) => pathIn(queue, MARKS, name))
  const stale =
    rider.replaced === undefined ? marks : [...marks, pathIn(queue, RETRIES, rider.replaced)]
  const stats = await Promise.all(stale.map((one) => fetchStat(session, one)))
  return [
    op.setData(path, fresh.data ?? '', stat.version),
    tagging(wait),
    ...(lockStat ? [checkSameZnode(lock, lockStat.czxid)] : unlockedCheck(queue, item)),
    ...stale.filter((_, at) => stats[at]).map((one) => op.delete(one)),
    op.create(pathIn(queue, RETRIES, wait), ''),
  ]
}
