/**
 * Reads a checkpoint in slices, so that the event loop can run in between. log-znodes.ts has the
 * format, and compaction.ts writes checkpoints.
 */
import { asLogData, checkpointPath, readLogZnode } from './log-znodes.js'
import type { CheckpointHead, LogRef, Part } from './log-znodes.js'

/** One slice of a load handles about this many rows, which takes a few ms. */
export const SLICE_ROWS = 1000
/** Parsing this many bytes counts as much work as handling one row. */
export const PARSED_BYTES = 256

/** Gets the contents of a checkpoint, and throws if they have another format. */
export interface CheckpointTarget {
  onHead(head: CheckpointHead): void
  onItems(items: Part['items']): void
}

/** Each step yields the amount of work that it has done, in rows. */
export function* readCheckpoint(
  log: LogRef,
  position: number,
  target: CheckpointTarget,
): Generator<number, void> {
  const { session } = log
  const parts = readLogZnode(session, checkpointPath(log, position), (head: CheckpointHead) => {
    if (![head.time, head.shiftMs].every(Number.isFinite)) throw new TypeError('it has no time')
    target.onHead(head)
    return Array.from({ length: head.parts }, (_, index) => index)
  })
  for (const index of [...parts, undefined]) {
    const path = checkpointPath(log, position, index)
    // `deleteRecursive` may have deleted the part before the head.
    if (session.local.existsSync(path) === null) continue
    const [items, bytes] = readLogZnode(session, path, (part: Part, _, length) => {
      return [[...part.items], length] as const
    })
    yield bytes / PARSED_BYTES
    for (let at = 0; at < items.length; at += SLICE_ROWS) {
      const slice = items.slice(at, at + SLICE_ROWS)
      asLogData(path, () => target.onItems(slice))
      yield slice.length
    }
  }
}
