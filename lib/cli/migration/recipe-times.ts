/**
 * Recipes such as queues and stores derive state from the timestamps and zxids of their znodes,
 * which `vivarium import` cannot set. This file tells `export` and `import` what depends on them:
 *
 * - The order of a queue's items, dead letters and completed jobs is preserved as the order of the
 *   exported lines.
 * - The end of an item's delay or of a queue's timed pause is preserved as the field `due`
 *   (import-delays.ts).
 * - The expiry of a key is preserved in a checkpoint (export-keys.ts).
 * - `timesLostIn` describes the times that no import can preserve, and `timesMissingIn` those that
 *   a file lacks.
 */
import { queueOfCompleted } from '../../admin/queue-paths.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { COMPLETED } from '../../recipes/old-queue/znodes/outcome-format.js'
import {
  DEAD_LETTERS,
  ITEM_PREFIX,
  LOCKS,
  PAUSED_FOR,
  TEMPORARY_ITEMS,
  folderOf,
  isMarker,
  parseItemName,
  pauseEndOf,
} from '../../recipes/old-queue/znodes/queue-format.js'
import type { ItemName } from '../../recipes/old-queue/znodes/queue-format.js'
import { decodeCommands } from '../../recipes/store/key-commands.js'
import type { StoredCommands } from '../../recipes/store/key-commands.js'
import { parseZnodeName } from '../../recipes/log/log-znodes.js'
import type { CommandBatch, Part } from '../../recipes/log/log-znodes.js'
import type { WireStat } from '../../shell/jute/records.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { ImportZnode } from './import-scan.js'

interface Znode {
  readonly path: string
  readonly stat: WireStat
}

/** @returns `undefined` unless the path is that of a queue's item. */
export function itemAt(path: string): ItemName | undefined {
  const item = parseItemName(nameOf(path))
  return item && nameOf(parentOf(path)) === folderOf(item) ? item : undefined
}

/** Returns when a delayed item is due, in ms since 1970; `undefined` for any other znode. */
export function dueOf({ path, stat }: Znode): number | undefined {
  const delayMs = itemAt(path)?.delayMs ?? 0
  return delayMs === 0 ? undefined : Number(stat.ctime) + delayMs
}

export function isTimedPause(path: string): boolean {
  return path.endsWith(`/${LOCKS}/${PAUSED_FOR}`)
}

/**
 * Returns when a timed pause ends, in ms since 1970; `undefined` for any other znode, or if
 * hand-written data gives no valid time.
 */
export function pauseDueOf({ path, stat }: Znode, data = ''): number | undefined {
  const due = isTimedPause(path) ? pauseEndOf(Buffer.from(data), Number(stat.mtime)) : -1
  return Number.isSafeInteger(due) && due >= 0 ? due : undefined
}

/**
 * Sorts siblings into the order in which an import must create them: a queue's znodes by creation,
 * and then its delayed items by due time. Other znodes keep their order.
 */
export function inQueueOrder<T extends Znode>(siblings: readonly T[]): T[] {
  const ranked = siblings.map((znode) => {
    const due = dueOf(znode) ?? 0
    return {
      znode,
      due,
      zxid:
        due > 0 || isOrderedByCreation(znode.path) || isCompleted(znode.path)
          ? Number(znode.stat.czxid)
          : 0,
    }
  })
  return ranked.sort((a, b) => a.due - b.due || a.zxid - b.zxid).map(({ znode }) => znode)
}

/**
 * True if a queue orders this znode by creation: a dead letter, or an item or an index entry (of an
 * id or key) below `temporary`.
 */
export function isOrderedByCreation(path: string): boolean {
  if (nameOf(parentOf(path)) !== TEMPORARY_ITEMS) return isDeadLetter(path)
  return isMarker(nameOf(path)) || itemAt(path) !== undefined
}

/**
 * Returns a queue's folders of completed jobs and of dead letters if it has both kinds, and
 * otherwise nothing. A reused id means the job that was created last in either folder, so their
 * children are exported and imported as one sequence.
 */
export function endedFoldersAmong<T extends { readonly path: string }>(
  siblings: readonly T[],
  childPathsOf: (folder: T) => readonly string[],
): T[] {
  const folders = siblings.filter(
    (one) =>
      [COMPLETED, DEAD_LETTERS].includes(nameOf(one.path)) &&
      childPathsOf(one).some((path) => isCompleted(path) || isDeadLetter(path)),
  )
  return folders.length === 2 ? folders : []
}

function isCompleted(path: string): boolean {
  return queueOfCompleted(path) !== undefined
}

function isDeadLetter(path: string): boolean {
  return nameOf(path).startsWith(ITEM_PREFIX) && nameOf(parentOf(path)) === DEAD_LETTERS
}

/**
 * True for the name of a znode that holds keys of a store or a rate limiter, as opposed to its
 * compaction lock.
 */
export function hasKeys(name: string): boolean {
  const parsed = parseZnodeName(name)
  return parsed !== undefined && parsed.kind !== 'queue' && parsed.role !== 'lock'
}

/**
 * Describes what a queue loses because the newly created children of this znode get new timestamps.
 */
export function timesLostIn(znode: ImportZnode): Set<string> {
  return new Set(createdIn(znode).flatMap((child) => timeLostBy(child) ?? []))
}

/** Describes what a recipe loses because the file lacks it. A complete export has all of this. */
export function timesMissingIn(znode: ImportZnode): Set<string> {
  const created = createdIn(znode)
  const losses = new Set(created.flatMap((child) => timeMissingIn(child) ?? []))
  if (isOutOfOrder(created)) losses.add('the order of its items, because the file lacks it')
  const hasBatches = created
    .map(({ path }) => nameOf(path))
    .some((name) => hasKeys(name) && parseZnodeName(name)?.role === 'batch')
  if (hasBatches && znode.children.some(hasExpiry)) {
    losses.add(
      'the times of its latest writes, because the file lacks them: their ttl or interval begins again, so expired keys and values can return',
    )
  }
  return losses
}

function createdIn({ children }: ImportZnode): ImportZnode[] {
  return children.filter(({ found }) => found === undefined)
}

function timeLostBy({ path, wanted: { version = 0 } }: ImportZnode): string | undefined {
  if (itemAt(path)?.delayMs === 0 && version > 0)
    return 'the times of its failures: the delay before each retry begins again'
  if (isDeadLetter(path)) return 'the times of its dead letters: they get the time of the import'
  if (isCompleted(path))
    return 'the times at which its jobs were completed: they get the time of the import'
  return undefined
}

function timeMissingIn({ path, wanted: { due } }: ImportZnode): string | undefined {
  if (due !== undefined) return undefined
  if ((itemAt(path)?.delayMs ?? 0) > 0)
    return 'the times of its delayed items: without "due", each delay begins again'
  if (isTimedPause(path)) return 'the end of its timed pause: without "due", the pause begins again'
  return undefined
}

/**
 * Detects an export of format 1 whose items and index entries are sorted by name instead of by
 * creation. Their names end in `<zxid>.<count>`, and in such a file the counts of one producer do
 * not always ascend.
 */
function isOutOfOrder(siblings: readonly ImportZnode[]): boolean {
  const counts = new Map<string, number>()
  return siblings.some(({ path }) => {
    const [, zxid, count] = /(\d+)\.(\d+),?$/.exec(path) ?? []
    if (zxid === undefined || !isOrderedByCreation(path) || (itemAt(path)?.delayMs ?? 0) > 0)
      return false
    const goesBack = Number(count) < (counts.get(zxid) ?? 0)
    counts.set(zxid, Number(count))
    return goesBack
  })
}

/** True for a batch or a checkpoint of a store or a rate limiter in which something expires. */
function hasExpiry({ path, wanted }: ImportZnode): boolean {
  if (!hasKeys(nameOf(path))) return false
  try {
    const content = JSON.parse(new TextDecoder().decode(wanted.data)) as
      | CommandBatch<StoredCommands>
      | Part
    if ('items' in content)
      return content.items.some((item) => !('results' in item) && item[3] !== null)
    return decodeCommands(content.commands).some(
      (command) =>
        command.kind === 'touch' ||
        command.kind === 'take' ||
        ('ttlMs' in command && command.ttlMs > 0),
    )
  } catch (error) {
    ignore(error, 'parse the keys of a store', 'SyntaxError', 'TypeError', 'BAD_DATA')
    return false
  }
}
