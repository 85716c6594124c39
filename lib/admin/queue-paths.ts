/**
 * Tells which queue a znode belongs to. Programs may have znodes of their own in
 * folders with the same names, so the tests are stricter than those of the queue.
 */
import { nameOf, parentOf } from '../core/protocol/path.js'
import {
  SCHEDULES,
  TIMERS,
  parseSchedule,
  parseTimer,
} from '../recipes/queue/schedules/schedule-format.js'
import {
  COMPLETED,
  PROGRESS,
  parseCompletedName,
} from '../recipes/old-queue/znodes/outcome-format.js'
import { itemOf, parseItemName } from '../recipes/old-queue/znodes/queue-format.js'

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

/** @returns `undefined` unless the path is that of a stored schedule's timer. */
export function queueOfTimer(path: string): string | undefined {
  return queueAbove(path, TIMERS, (name) => parseTimer(name) !== undefined)
}

/** Only its data tells a stored schedule from the record of a `schedule` in a namespace. */
export function queueOfSchedule(path: string, data: Uint8Array | undefined): string | undefined {
  return queueAbove(path, SCHEDULES, () => parseSchedule(Buffer.from(data ?? [])) !== undefined)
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
