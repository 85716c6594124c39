/**
 * Loads a checkpoint, which is a snapshot of all keys of a store or rate limiter, into an empty
 * table. The work is split into slices so that the event loop can run in between. key-znodes.ts has
 * the format, and key-compaction.ts writes checkpoints.
 */
import type { ReplyCache } from './key-replies.js'
import type { KeyCapacity } from './key-capacity.js'
import type { KeyTable } from './key-table.js'
import { asKeysData, checkpointPath, readKeysZnode } from './key-znodes.js'
import type { CheckpointHead, KeySetRef, Part } from './key-znodes.js'

/** One slice of a load handles about this many keys, which takes a few ms. */
export const SLICE_KEYS = 1000
/** Parsing this many bytes counts as much work as handling one key. */
export const PARSED_BYTES = 256

/** The members of a `KeyCopy` that loading a checkpoint fills. */
interface Target {
  readonly table: KeyTable
  readonly replies: ReplyCache
  readonly capacity: KeyCapacity
  /** The position of the checkpoint. */
  readonly base: number
}

/**
 * Loads the checkpoint step by step. Each step yields the amount of work that it has done, in keys.
 */
export function* readCheckpoint(keySet: KeySetRef, target: Target): Generator<number, void> {
  const { session } = keySet
  const { table, capacity, base } = target
  const head = readKeysZnode(session, checkpointPath(keySet, base), (found: CheckpointHead) => {
    if (![found.time, found.shiftMs].every(Number.isFinite)) throw new TypeError('it has no time')
    return found
  })
  table.time = head.time
  table.shiftMs = head.shiftMs
  const parts = Array.from({ length: head.parts }, (_, index) => index)
  for (const index of [...parts, undefined]) {
    const path = checkpointPath(keySet, base, index)
    // `deleteRecursive` may have deleted the part before the head.
    if (session.local.existsSync(path) === null) continue
    const [items, bytes] = readKeysZnode(session, path, (part: Part, _, length) => {
      return [[...part.items], length] as const
    })
    yield bytes / PARSED_BYTES
    for (let at = 0; at < items.length; at += SLICE_KEYS) {
      const slice = items.slice(at, at + SLICE_KEYS)
      capacity.checkGrowth(slice.length)
      asKeysData(path, () => loadItems(target, slice))
      capacity.count(table)
      yield slice.length
    }
  }
}

function loadItems({ table, replies }: Target, items: Part['items']): void {
  for (const item of items) {
    if ('results' in item) replies.set(item.position, item)
    else table.load(item[0], item[1], item[3] ?? Infinity, item[2])
  }
}
