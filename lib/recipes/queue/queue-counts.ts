/** Counts a queue's items by their states. */
import { joinPath } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { fetchChildren, fetchListings } from '../common/reads.js'
import { inSlices } from '../common/slices.js'
import { forEachItem, forEachItemIn, withFacts } from './queue-folders.js'
import {
  DEAD_LETTERS,
  ITEMS,
  LOCKS,
  RETRIES,
  TEMPORARY_ITEMS,
  dueAtOf,
  itemPath,
  parseNotice,
  pathIn,
  stateOf,
} from './queue-format.js'
import type { ItemName } from './queue-format.js'

export interface QueueCounts {
  /** The items that are due and not running, also those behind another of their key. */
  readonly waiting: number
  readonly running: number
  /** The items whose `delay` is not over, and those that await a retry. */
  readonly delayed: number
  /** The dead letters. */
  readonly dead: number
}

const FOLDERS = [LOCKS, DEAD_LETTERS, ITEMS, TEMPORARY_ITEMS]

/** A client lists the names, and then reads the stat of each lock, and of each item with a delay or a note. */
export async function fetchCounts(session: Coordinator, queue: string): Promise<QueueCounts> {
  const folders = FOLDERS.map((folder) => joinPath(queue, folder))
  const [[locks, dead = [], ...listings], retries] = await Promise.all([
    fetchListings(session, folders),
    fetchChildren(session, joinPath(queue, RETRIES)),
  ])
  const now = session.clock.wall()
  const [locked, noted] = [new Set(locks), new Set<string>()]
  let retryDelayMs = 0
  await inSlices(session, retries, (name) => {
    retryDelayMs = Math.max(retryDelayMs, parseNotice(name) ?? 0)
    if (!session.hasWholeTree) noted.add(name)
  })
  const counts = { waiting: 0, running: 0, delayed: 0, dead: dead.length }
  // If a znode has gone since the listing, that lock's item was running, and that delay is over.
  await forEachItemIn(session, listings, (item) => {
    if (locked.has(item.name)) {
      return withFacts(session, pathIn(queue, LOCKS, item.name), (lock) => {
        counts[stateOf(lock ?? { version: 0 }, undefined, now)] += 1
      })
    }
    const mayAwaitRetry = retryDelayMs > 0 && (session.hasWholeTree || noted.has(item.name))
    if (item.delayMs === 0 && !mayAwaitRetry) return void (counts.waiting += 1)
    return withFacts(session, itemPath(queue, item), (facts) => {
      counts[stateOf(undefined, facts && dueAtOf(item, facts, retryDelayMs), now)] += 1
    })
  })
  return counts
}

/** Returns the time since the oldest item became due; `undefined` if no item is due. */
export async function fetchOldestAgeMs(
  session: Coordinator,
  queue: string,
): Promise<number | undefined> {
  // The number in a name tells the age only among the lasting items, and among the temporary ones with one zxid.
  const oldest = new Map<string, { readonly item: ItemName; readonly number: number }>()
  await forEachItem(session, queue, (item) => {
    const [, zxid = '', count] = item.isTemporary ? /(\d+)\.(\d+)$/.exec(item.name)! : []
    const [group, number] = [item.delayMs > 0 ? item.name : zxid, item.sequence ?? Number(count)]
    if (number < (oldest.get(group)?.number ?? Infinity)) oldest.set(group, { item, number })
  })
  const now = session.clock.wall()
  let ageMs = -Infinity
  await inSlices(session, oldest.values(), ({ item }) =>
    withFacts(session, itemPath(queue, item), (facts) => {
      if (facts) ageMs = Math.max(ageMs, Math.max(now - facts.ctime, 0) - item.delayMs)
    }),
  )
  return ageMs < 0 ? undefined : ageMs
}
