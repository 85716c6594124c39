/**
 * Tells from a path alone which queue a znode belongs to. Programs may have znodes of their own in
 * folders with the same names, so the tests are stricter than those of the queue.
 */
import { nameOf, parentOf } from '../core/protocol/path.js'
import { COMPLETED, PROGRESS, parseCompletedName } from '../recipes/queue/znodes/outcome-format.js'
import { itemOf, parseItemName } from '../recipes/queue/znodes/queue-format.js'

/** The name of a completed job starts with its id or a time in ms, unlike a version such as 1.2. */
const ID_OR_TIME = /^(?:id=|\d{12})/

/** @returns `undefined` unless the path is that of a completed job. */
export function queueOfCompleted(path: string): string | undefined {
  return queueAbove(
    path,
    COMPLETED,
    (name) => ID_OR_TIME.test(name) && parseCompletedName(name) !== undefined,
  )
}

/** @returns `undefined` unless the path is that of an attempt's progress. */
export function queueOfProgress(path: string): string | undefined {
  return queueAbove(
    path,
    PROGRESS,
    (name) => name.includes('@') && parseItemName(itemOf(name)) !== undefined,
  )
}

function queueAbove(
  path: string,
  folder: string,
  fits: (name: string) => boolean,
): string | undefined {
  // This quick test excludes most znodes of a scan.
  if (!path.endsWith(folder, path.lastIndexOf('/'))) return undefined
  const parent = parentOf(path)
  return nameOf(parent) === folder && fits(nameOf(path)) ? parentOf(parent) : undefined
}
