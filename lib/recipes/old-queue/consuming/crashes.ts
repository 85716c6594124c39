/**
 * Applies the rule of ../blame.ts to a locked item whose earlier attempts have left delivery
 * records, before its job starts.
 *
 * The first consumer that locks the item after a crash writes a *note* into that crash's record,
 * and stores the backoff as an override. If the crash may make a dead letter while other jobs are
 * under suspicion too, the note is *open*: the item waits until the sessions that have died with it
 * have expired, and healthy jobs have had time to finish. The next consumer then decides.
 */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, nameOf, parentOf } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { fetchChildren, fetchStat, fetchZnode } from '../../common/reads.js'
import type { Znode } from '../../common/reads.js'
import { SLICE_SIZE, inSlices } from '../../common/slices.js'
import { afterCrash } from '../blame.js'
import type { LockedItem } from '../dequeuing/locked-item.js'
import { multiOverQuota } from '../index/full-quota.js'
import { QueueIndex } from '../index/queue-index.js'
import { backoffStartOf } from '../znodes/backoff.js'
import { CRASH_TRACE } from '../znodes/crash-trace.js'
import {
  ALONE,
  CEDED,
  DELIVERIES,
  ITEM_PREFIX,
  LOCKS,
  RETRIES,
  crashNoteOf,
  earlierCrashesOf,
  hasSurvived,
  itemOf,
  overrideName,
  pathIn,
} from '../znodes/queue-format.js'
import type { CrashNote } from '../znodes/queue-format.js'
import { errorRecordWrite } from './retries.js'

/** A note stays open for this long, or for two session timeouts. */
const OPEN_MS_MIN = 60_000
/** A queue without these folders has no sign of a crash. */
const TELLING_FOLDERS = [LOCKS, DELIVERIES].map((name) => `/${name}`)

export interface Verdict {
  readonly action: 'run' | 'wait' | 'bury'
  /** Set for a dead letter, and for a backoff that has just been stored. */
  readonly reason?: string
}

type CrashRecord = Znode & { readonly path: string }

/**
 * @param maySucceedLate True if an earlier attempt still runs here, and its success would count.
 */
export function judgeCrashes(
  locked: LockedItem,
  deaths: number,
  maySucceedLate: boolean,
): Promise<Verdict> {
  return judge(locked, deaths, maySucceedLate).catch((error: unknown) => {
    const refusals = ['QUOTA_EXCEEDED', 'NO_AUTH'] as const
    ignore(error, 'note a crash of a job', refusals, 'NO_NODE', 'NODE_EXISTS', INTERRUPTED)
    // Otherwise a queue that has no space for a backoff could never be emptied.
    return { action: refusals.some((code) => code === codeOf(error)) ? 'run' : 'wait' }
  })
}

async function judge(
  locked: LockedItem,
  deaths: number,
  maySucceedLate: boolean,
): Promise<Verdict> {
  const { claim, lockedAt, stat } = locked
  const records = await fetchRecords(claim.session, claim.crashRecords)
  const last = records.at(-1)
  if (last === undefined) return { action: 'run' }
  const note = crashNoteOf(last.data)
  const isEarly = note !== undefined && lockedAt < note.dueAt
  if (isEarly && (await isBackingOff(locked, note.dueAt))) return { action: 'wait' }
  if (note?.isOpen === false) return { action: 'run' }

  const count = earlierCrashesOf(claim.item, locked.metadata) + records.length
  const isAlone = String(last.data) === ALONE
  // The record of a first crash may be a will, which does not tell when the attempt began.
  const mayDecide = count >= Math.max(deaths, 2) && String(last.data) !== CEDED && !isEarly
  const hasOtherSuspects =
    !isAlone &&
    (!mayDecide || maySucceedLate || (await hasSuspects(locked, last.stat.czxid, !note)))
  const next = afterCrash({ count, lastAt: lockedAt, hasOtherSuspects, seed: stat.czxid }, deaths)
  const reason = reasonOf(count, records)
  if (next === 'dead') return { action: 'bury', reason }

  const isOpen = mayDecide && (note === undefined || maySucceedLate)
  const openMs = Math.max(OPEN_MS_MIN, 2 * claim.session.timeout)
  // Only `runNow` lets an item with an open note be locked early.
  const dueAt = isOpen ? lockedAt + openMs : isEarly ? 0 : next
  await storeNote(locked, last, { dueAt, isOpen, writes: (note?.writes ?? 0) + 1 }, reason)
  if (dueAt <= lockedAt) return { action: 'run' }
  return { action: 'wait', reason: `${reason}, so it waits until ${dateOf(dueAt).toJSON()}` }
}

/** Returns the records that still exist, the oldest first. */
async function fetchRecords(session: Coordinator, paths: string[]): Promise<CrashRecord[]> {
  const found = await Promise.all(paths.map((path) => fetchZnode(session, path)))
  return found
    .flatMap((record, at) => (record ? { ...record, path: paths[at]! } : []))
    .sort((left, right) => left.stat.czxid - right.stat.czxid)
}

function overridePathOf({ claim, stat }: LockedItem, dueAt: number): string {
  const name = overrideName(claim.item.name, stat.version, dueAt - backoffStartOf(stat))
  return pathIn(claim.queue, RETRIES, name)
}

/** A backoff leaves the item's version unchanged, so a client can lock before it knows of one. */
async function isBackingOff(locked: LockedItem, dueAt: number): Promise<boolean> {
  const { claim, stat, lockedAt } = locked
  const path = overridePathOf(locked, dueAt)
  const isUnknown = (await fetchStat(claim.session, path)) && !claim.overridePaths.includes(path)
  return isUnknown === true || !claim.index.retries.isDue(claim.entry, stat, lockedAt)
}

async function storeNote(
  locked: LockedItem,
  record: CrashRecord,
  note: CrashNote,
  reason: string,
): Promise<void> {
  const { claim, lock, lockZxid, lockedAt } = locked
  const check = checkSameZnode(lock, lockZxid)
  const ops = [check, op.setData(record.path, JSON.stringify(note))]
  if (note.dueAt <= lockedAt) return void (await multiOverQuota(claim, ops))
  const deletions = claim.overridePaths.map((old) => op.delete(old))
  const creation = op.create(overridePathOf(locked, note.dueAt), '')
  await multiOverQuota(claim, [...ops, ...deletions, creation])
  const writing = errorRecordWrite(locked, {
    error: reason,
    attempts: locked.failures,
    isCrash: true,
  })
  if (writing === undefined) return
  await claim.session.patient
    .multi([check, writing])
    .catch(ignoring('store why a job waits', 'QUOTA_EXCEEDED', 'NO_NODE', 'NODE_EXISTS'))
}

/**
 * True if another job may have caused the crash of the attempt that began at the zxid `since`.
 *
 * @param isFresh True if other sessions may have died too without having expired yet.
 */
async function hasSuspects(
  { claim }: LockedItem,
  since: number,
  isFresh: boolean,
): Promise<boolean> {
  const session = claim.session.whole
  const own = claim.session.scope.toTreePath(claim.queue)
  const isSuspect = async (queue: string): Promise<boolean> => {
    const isOther = (name: string): boolean =>
      name.startsWith(ITEM_PREFIX) && (queue !== own || itemOf(name) !== claim.item.name)
    const namesIn = async (folder: string): Promise<string[]> =>
      (await fetchChildren(session, joinPath(queue, folder))).filter(isOther)
    const holderOf = async (name: string): Promise<string> =>
      String((await fetchStat(session, pathIn(queue, LOCKS, name)))?.ephemeralOwner ?? 0)
    const hasCrashed = async (item: string, names: string[]): Promise<boolean> => {
      const paths = names.map((name) => pathIn(queue, DELIVERIES, name))
      const [holder, records] = await Promise.all([holderOf(item), fetchRecords(session, paths)])
      const last = records.findLast(({ path }) => nameOf(path) !== `${item}@${holder}`)
      return last !== undefined && (!crashNoteOf(last.data) || last.stat.mzxid > since)
    }

    const hasInterrupted = async (): Promise<boolean> => {
      const locks = await fetchStat(session, joinPath(queue, LOCKS))
      const changedZxid = (locks ?? (await fetchStat(session, queue)))?.pzxid ?? 0
      if (changedZxid < since) return false
      const deliveries = new Map<string, string[]>()
      for (const name of await namesIn(DELIVERIES))
        deliveries.set(itemOf(name), [...(deliveries.get(itemOf(name)) ?? []), name])
      return someOf([...deliveries], (entry) => hasCrashed(...entry))
    }
    const isForeign = async (lock: string): Promise<boolean> =>
      !['0', String(session.id)].includes(await holderOf(lock))

    if (await hasInterrupted()) return true
    // A session can expire between these reads, so the records are read again after the locks.
    return isFresh ? (await someOf(await namesIn(LOCKS), isForeign)) || hasInterrupted() : false
  }
  let isFound = await isSuspect(own)
  const visit = async (queue: string): Promise<void> => {
    if (isFound) return
    if (await isSuspect(queue).catch(ignoring('read another queue', 'NO_AUTH'))) isFound = true
  }
  if (!isFound) await inSlices(session, await fetchOtherQueues(session, own), visit)
  // The trace is read last, because it is written before the records are deleted.
  return isFound || ((await fetchStat(session, CRASH_TRACE))?.mzxid ?? 0) > since
}

/** Tests the values in batches that grow, and stops after the first batch with a match. */
async function someOf<T>(values: T[], test: (value: T) => Promise<boolean>): Promise<boolean> {
  for (let size = 1; values.length > 0; size = Math.min(2 * size, SLICE_SIZE))
    if ((await Promise.all(values.splice(0, size).map(test))).includes(true)) return true
  return false
}

/**
 * Returns the paths that may be queues. A client cannot search the whole tree, and knows only the
 * siblings of its queue and the queues that its session consumes.
 */
async function fetchOtherQueues(session: Coordinator, own: string): Promise<Set<string>> {
  const queues = new Set<string>()
  const paths = session.access.treePaths?.()
  if (paths !== undefined)
    await inSlices(session, paths, (path) => {
      if (TELLING_FOLDERS.some((folder) => path.endsWith(folder))) queues.add(parentOf(path))
    })
  else {
    const parent = own === '/' ? own : parentOf(own)
    const names = await fetchChildren(session, parent).catch(ignoring('list queues', 'NO_AUTH'))
    for (const name of names ?? []) queues.add(joinPath(parent, name))
    for (const index of session.context.tableOf(QueueIndex).values())
      queues.add(index.session.scope.toTreePath(index.queue))
  }
  queues.delete(own)
  return queues
}

function reasonOf(count: number, records: readonly CrashRecord[]): string {
  const survivors = records.filter(({ stat, data }) => hasSurvived(stat, data)).length
  if (survivors === 0)
    return `${count === 1 ? '1 process has' : `${count} processes have`} died while processing this item`
  const sessions = count === 1 ? '1 session has' : `${count} sessions have`
  return `${sessions} expired while processing this item. In ${survivors} of these cases the process is known to have lived on: it was blocked or cut off for longer than 'sessionTimeout'`
}
