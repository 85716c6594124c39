/** Tells in which state a queue's items are, and counts them. */
import { joinPath } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { fetchListings, fetchStat } from '../common/reads.js'
import { DEAD_LETTERS, ITEMS, LOCKS, TEMPORARY_ITEMS } from '../common/znode-names.js'
import { folderOf, parseItemName } from '../common/znode-names.js'
import type { ItemName } from '../common/znode-names.js'
import { fetchItems, pathIn } from './queue-folders.js'
import { isKept } from './retries.js'

export interface QueueCounts {
  /** The items that are due and not running, also those behind another of their key. */
  readonly waiting: number
  readonly running: number
  /** The items whose `delay` is not over, and those that await a retry. */
  readonly delayed: number
  /** The dead letters. */
  readonly dead: number
}

export type ItemState = 'waiting' | 'running' | 'delayed'

/**
 * @param lock The stat of the item's lock, if it has one.
 * @param ageMs The age of the item's znode. It matters only for an item with a delay.
 */
export function stateOf(
  { delayMs }: ItemName,
  lock: { readonly version: number } | null | undefined,
  ageMs: number,
): ItemState {
  if (lock) return isKept(lock) ? 'delayed' : 'running'
  return delayMs > 0 && ageMs < delayMs ? 'delayed' : 'waiting'
}

/** A client lists the names, and then reads the stat of each lock and of each item with a delay. */
export async function fetchCounts(session: Coordinator, queue: string): Promise<QueueCounts> {
  const folders = [LOCKS, DEAD_LETTERS, ITEMS, TEMPORARY_ITEMS].map((one) => joinPath(queue, one))
  const [locks, dead, ...listings] = await fetchListings(session, folders)
  const locked = new Set(locks)
  const counts = { waiting: 0, running: 0, delayed: 0, dead: dead?.length ?? 0 }
  const now = session.clock.wall()
  const reads: Promise<unknown>[] = []
  const count = async (item: ItemName, folder: string): Promise<void> => {
    const stat = await fetchStat(session, pathIn(queue, folder, item.name))
    // A znode that has gone since the listing: that lock's item was running, and that delay is over.
    const lock = folder === LOCKS ? (stat ?? { version: 0 }) : undefined
    counts[stateOf(item, lock, now - (stat?.ctime ?? -Infinity))] += 1
  }
  for (const name of listings.flat()) {
    const item = parseItemName(name)
    if (item === undefined) continue
    if (locked.has(name)) reads.push(count(item, LOCKS))
    else if (item.delayMs > 0) reads.push(count(item, folderOf(item)))
    else counts.waiting += 1
  }
  await Promise.all(reads)
  return counts
}

/** Returns the time since the oldest item became due; `undefined` if no item is due. */
export async function fetchOldestAgeMs(
  session: Coordinator,
  queue: string,
): Promise<number | undefined> {
  // The number in a name tells the age only among the lasting items, and among the temporary ones with one zxid.
  const oldest = new Map<string, { readonly item: ItemName; readonly number: number }>()
  for (const item of await fetchItems(session, queue)) {
    const [, zxid = '', count] = item.isTemporary ? /(\d+)\.(\d+)$/.exec(item.name)! : []
    const [group, number] = [item.delayMs > 0 ? item.name : zxid, item.sequence ?? Number(count)]
    if (number < (oldest.get(group)?.number ?? Infinity)) oldest.set(group, { item, number })
  }
  const now = session.clock.wall()
  let ageMs = -Infinity
  const reads = Array.from(oldest.values(), async ({ item }) => {
    const stat = await fetchStat(session, pathIn(queue, folderOf(item), item.name))
    const ownMs = stat === null ? -Infinity : Math.max(now - stat.ctime, 0) - item.delayMs
    ageMs = Math.max(ageMs, ownMs)
  })
  await Promise.all(reads)
  return ageMs < 0 ? undefined : ageMs
}
