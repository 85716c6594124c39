/**
 * Determines the states of a queue's items, for `counts`, `list`, `get` and the bulk calls. No
 * state is stored: it follows from an item's name, its lock, its stat, and the names in the folder
 * `retries` (znodes/queue-format.ts). Each stat costs a client a read, so a client reads only the
 * stats that can change the result.
 */
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Listing } from '../../../app/session/calls/tree-access.js'
import { childrenOf, fetchChildren, fetchStat, peekStat } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import { fetchFolders, forEachItem, forEachItemIn } from '../znodes/queue-folders.js'
import {
  DEAD_LETTERS,
  ITEMS,
  ITEM_PREFIX,
  LOCKS,
  RETRIES,
  TEMPORARY_ITEMS,
  hasMissingErrors,
  itemOf,
  itemPath,
  mayHaveFailed,
  parseDeadLetter,
  rankOf,
  pathIn,
  stateOf,
} from '../znodes/queue-format.js'
import type { ItemStat, ItemName, ItemState } from '../znodes/queue-format.js'
import { CONSUMERS, fetchNamesOf } from './name-lookups.js'
import { knownIndex } from './queue-index.js'
import { RetryTimes } from '../znodes/backoff.js'

/** The number of a queue's items in each state. */
export interface QueueCounts {
  /**
   * The items that are due and not running, including those that wait for an earlier item of their
   * key.
   */
  readonly waiting: number
  /** The items that a consumer has locked. */
  readonly running: number
  /**
   * The items whose `delay` or whose backoff after crashes is not over and, while a consumer runs,
   * those that await a retry.
   */
  readonly delayed: number
  /** The dead letters: the items that have failed permanently. */
  readonly dead: number
}

/** The state of a queue item: `'waiting'`, `'running'`, `'delayed'` or `'dead'`. */
export type QueueState = keyof QueueCounts

/** An item or a dead letter, without its data. */
export interface ScannedItem {
  readonly item: ItemName
  readonly path: string
  readonly state: QueueState
  readonly version: number
  readonly dueAt: number | undefined
  /** The sort key among the items of one state. For a dead letter it is the creation time. */
  readonly order: number
  readonly czxid: number
}

type Visit = (item: ItemName, state: ItemState, stat?: ItemStat, dueAt?: number) => void

const FOLDERS = [LOCKS, DEAD_LETTERS, ITEMS, TEMPORARY_ITEMS]
/**
 * With more items than this, a client assumes that only the items with an error record or a backoff
 * override have failed, unless a consumer registration flags that error records are missing.
 */
const READS_MAX = 3000

/** Calls `visitAll`, with priority over the load of the session's index. */
function scan(...args: Parameters<typeof visitAll>): Promise<number> {
  const [session, queue] = args
  const visiting = visitAll(...args)
  return knownIndex(session.current, queue)?.prioritize(visiting) ?? visiting
}

/**
 * Visits all items, and resolves with the number of dead letters.
 *
 * @param detailed For the items in this state, `visit` always gets the stat.
 */
async function visitAll(
  session: Coordinator,
  queue: string,
  visit: Visit,
  detailed?: ItemState,
): Promise<number> {
  const [retries = [], lockNames = [], dead = [], ...listings] = await fetchNames(session, queue)
  const now = session.clock.wall()
  const locks = await fetchLocks(session, queue, lockNames)
  const [failed, times] = [new Set<string>(), new RetryTimes()]
  let readsAll = session.hasWholeTree || listings.every(({ length }) => length <= READS_MAX)
  await inSlices(session, retries, (name) => {
    times.add(name)
    if (readsAll) return undefined
    if (name.startsWith(ITEM_PREFIX)) return void failed.add(itemOf(name))
    const registration = pathIn(queue, RETRIES, name)
    return session.access.withStat(
      registration,
      (stat) => void (readsAll ||= hasMissingErrors(stat)),
    )
  })
  const reader = session.access.bulkReader()
  await forEachItemIn(session, listings, (item) => {
    const lock = locks.get(item.name)
    const mayWait = item.delayMs > 0 || (!times.isEmpty && (readsAll || failed.has(item.name)))
    const state = stateOf(lock, undefined, now)
    if (!mayWait && state !== detailed) return visit(item, state)
    return reader.withStat(itemPath(queue, item), (stat) => {
      const dueAt = stat && times.dueAtOf(item, stat)
      visit(item, stateOf(lock, dueAt, now), stat, dueAt)
    })
  })
  return dead.length
}

/**
 * Lists `RETRIES` and then `FOLDERS`. A client that consumes a long queue has cached the names long
 * before its index has loaded them, and uses that cache.
 */
async function fetchNames(session: Coordinator, queue: string): Promise<Listing[]> {
  const cached = (folder: string): Listing => childrenOf(session, joinPath(queue, folder))
  if (hasLongCache(session, queue)) {
    const dead = await fetchChildren(session, joinPath(queue, DEAD_LETTERS))
    if (hasLongCache(session, queue))
      return [RETRIES, ...FOLDERS].map((one) => (one === DEAD_LETTERS ? dead : cached(one)))
  }
  const requests = [[RETRIES], FOLDERS].map((some) => fetchFolders(session, queue, some))
  return (await Promise.all(requests)).flat()
}

/**
 * True if a client's index is still loading, and the client has cached all folders of a long queue.
 */
function hasLongCache(session: Coordinator, queue: string): boolean {
  if (knownIndex(session.current, queue)?.isUpToDate !== false) return false
  const stats = [RETRIES, LOCKS, ITEMS, TEMPORARY_ITEMS].map((folder) =>
    peekStat(session, joinPath(queue, folder)),
  )
  return !stats.includes(undefined) && stats.some((stat) => stat && stat.numChildren > READS_MAX)
}

/**
 * Reads the versions of the locks. A lock that was deleted since the listing counts as that of a
 * running item.
 */
async function fetchLocks(
  session: Coordinator,
  queue: string,
  names: Iterable<string>,
): Promise<Map<string, { version: number }>> {
  const locks = new Map<string, { version: number }>()
  const reader = session.access.bulkReader()
  await inSlices(session, names, (name) =>
    reader.withStat(
      pathIn(queue, LOCKS, name),
      (lock) => void locks.set(name, { version: lock?.version ?? 0 }),
    ),
  )
  return locks
}

/** Implements `counts`. A consumer of a long queue counts in its index, and so lists nothing. */
export async function fetchCounts(session: Coordinator, queue: string): Promise<QueueCounts> {
  const counts = { waiting: 0, running: 0, delayed: 0, dead: 0 }
  const index = knownIndex(session.current, queue)
  const isUsable = index?.isUpToDate === true
  const locked = isUsable && index.size > READS_MAX ? await index.tally(counts) : undefined
  if (locked === undefined)
    counts.dead = await scan(session, queue, (_, state) => (counts[state] += 1))
  else {
    const [dead, locks] = await Promise.all([
      fetchStat(session, joinPath(queue, DEAD_LETTERS)),
      fetchLocks(session, queue, locked),
    ])
    counts.dead = dead?.numChildren ?? 0
    for (const lock of locks.values()) counts[stateOf(lock, undefined, 0)] += 1
  }
  return counts
}

/**
 * Returns the items of one state: delayed ones by due time, dead ones from the oldest, and others
 * by priority and age.
 */
export async function fetchByState(
  session: Coordinator,
  queue: string,
  wanted: QueueState,
): Promise<ScannedItem[]> {
  if (wanted === 'dead') return scanDeadLetters(session, queue)
  const all: ScannedItem[] = []
  const visit: Visit = (item, state, stat, dueAt) => {
    if (state === wanted && stat !== undefined)
      all.push(scannedItemOf(queue, item, state, stat, dueAt))
  }
  await scan(session, queue, visit, wanted)
  return all.sort(compare)
}

/**
 * Returns the dead letters, the oldest first; if an id marker is given, only those with that id.
 */
export async function scanDeadLetters(
  session: Coordinator,
  queue: string,
  idMarker?: string,
): Promise<ScannedItem[]> {
  const names = await (idMarker === undefined
    ? fetchChildren(session, joinPath(queue, DEAD_LETTERS))
    : fetchNamesOf(session, queue, DEAD_LETTERS, [idMarker]))
  return readDeadLetters(session, queue, names)
}

/** Returns the oldest first. */
export async function readDeadLetters(
  session: Coordinator,
  queue: string,
  names: Iterable<string>,
): Promise<ScannedItem[]> {
  const all: ScannedItem[] = []
  const reader = session.access.bulkReader()
  await inSlices(session, names, (name) => {
    const path = pathIn(queue, DEAD_LETTERS, name)
    const item = parseDeadLetter(path)?.item
    if (item === undefined) return undefined
    return reader.withStat(path, (stat) => {
      if (stat === undefined) return
      const { version, ctime: order, czxid } = stat
      all.push({ item, path, state: 'dead', version, dueAt: undefined, order, czxid })
    })
  })
  return all.sort((left, right) => left.czxid - right.czxid)
}

/**
 * Determines the state of one item. An item that is gone counts as waiting. `isRetryUnknown` is
 * true if the item has failed, but has no backoff override, and no consumer has registered a retry
 * delay.
 */
export async function locate(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<ScannedItem & { readonly isRetryUnknown: boolean }> {
  const paths = [itemPath(queue, item), pathIn(queue, LOCKS, item.name), joinPath(queue, RETRIES)]
  const [stat, lock, retries] = await Promise.all(paths.map((path) => fetchStat(session, path)))
  const statOrDefault = stat ?? { czxid: 0, ctime: -Infinity, mtime: 0, version: 0 }
  const times = new RetryTimes()
  const hasFailed = mayHaveFailed(item, statOrDefault)
  const mayBackOff = hasFailed || (item.delayMs === 0 && !lock && Boolean(retries?.numChildren))
  const names = mayBackOff
    ? await fetchNamesOf(session, queue, RETRIES, [item.name, CONSUMERS])
    : []
  for (const name of names) times.add(name)
  const dueAt = times.dueAtOf(item, statOrDefault)
  const state = stateOf(lock ?? undefined, dueAt, session.clock.wall())
  const isRetryUnknown = hasFailed && times.waitMsOf(item.name, statOrDefault.version) === undefined
  return { ...scannedItemOf(queue, item, state, statOrDefault, dueAt), isRetryUnknown }
}

function scannedItemOf(
  queue: string,
  item: ItemName,
  state: ItemState,
  { version, czxid }: ItemStat,
  dueAt: number | undefined,
): ScannedItem {
  const order = state === 'delayed' ? (dueAt ?? 0) : rankOf(item)
  return { item, path: itemPath(queue, item), state, version, dueAt, order, czxid }
}

function compare(left: ScannedItem, right: ScannedItem): number {
  return left.order - right.order || left.czxid - right.czxid
}

/** Returns the time since the oldest item became due; `undefined` if no item is due. */
export async function fetchOldestAgeMs(
  session: Coordinator,
  queue: string,
): Promise<number | undefined> {
  // The number in a name orders by age only among the persistent items, and among the temporary
  // items with the same zxid.
  const oldest = new Map<string, { readonly item: ItemName; readonly number: number }>()
  await forEachItem(session, queue, (item) => {
    const [, zxid = '', count] = item.isTemporary ? /(\d+)\.(\d+)$/.exec(item.name)! : []
    const [group, number] = [item.delayMs > 0 ? item.name : zxid, item.sequence ?? Number(count)]
    if (number < (oldest.get(group)?.number ?? Infinity)) oldest.set(group, { item, number })
  })
  const now = session.clock.wall()
  let ageMs = -Infinity
  const reader = session.access.bulkReader()
  await inSlices(session, oldest.values(), ({ item }) =>
    reader.withStat(itemPath(queue, item), (stat) => {
      if (stat) ageMs = Math.max(ageMs, Math.max(now - stat.ctime, 0) - item.delayMs)
    }),
  )
  return ageMs < 0 ? undefined : ageMs
}
