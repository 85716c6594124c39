/**
 * Tells which queue a znode belongs to. Programs may have znodes of their own in folders with the
 * same names, so the tests are stricter than those of the queue.
 */
import type { WholeState } from '../app/view/whole-state.js'
import { joinPath, nameOf, parentOf } from '../core/protocol/path.js'
import { parseUploadName, parseZnodeName } from '../recipes/log/log-znodes.js'
import { roleOf } from '../recipes/queue/migration/old-format.js'
import {
  SCHEDULES,
  TIMERS,
  parseSchedule,
  parseTimer,
} from '../recipes/queue/schedules/schedule-format.js'
import { queueOfWorker } from '../recipes/queue/stored/worker-format.js'

export const LOG = 'log'
const OWNER = /^owner-[\da-z-]+_[\da-z]+$/
const SEGMENT = /^segment-[\da-z-]+_[\da-z]+(?:\.\d+)?$/

/** A znode in which a queue keeps its jobs (docs/internals/queue.md). */
export interface QueuePart {
  readonly queue: string
  readonly role: 'batch' | 'checkpoint' | 'lock' | 'owner' | 'segment'
}

/** @returns `undefined` unless the znode shows that a queue exists. */
export function queueOf(path: string, data: Uint8Array | undefined): string | undefined {
  return (
    logPartOf(path)?.queue ??
    queueOfTimer(path) ??
    queueOfWorker(path) ??
    queueOfSchedule(path, data) ??
    queueToConvert(path)
  )
}

export function queuePartOf(znodes: WholeState['znodes'], path: string): QueuePart | undefined {
  if (!SEGMENT.test(nameOf(path))) return logPartOf(path)
  const queue = parentOf(path)
  return znodes.has(joinPath(queue, LOG)) ? { queue, role: 'segment' } : undefined
}

/** @returns `undefined` unless the path is that of a stored schedule's timer. */
export function queueOfTimer(path: string): string | undefined {
  return queueAbove(path, TIMERS, (name) => parseTimer(name) !== undefined)
}

/** Only its data tells a stored schedule from the record of a `schedule` in a namespace. */
export function queueOfSchedule(path: string, data: Uint8Array | undefined): string | undefined {
  return queueAbove(path, SCHEDULES, () => parseSchedule(Buffer.from(data ?? [])) !== undefined)
}

/**
 * Returns the queue if the znode has the format of an earlier release. Opening that queue deletes
 * the znode, so names that a program may use too, such as `locks/paused`, count only in `queues`.
 */
export function queueToConvert(path: string): string | undefined {
  if (!path.includes('/item-') && !path.includes('/queues/')) return undefined
  const [folder, name] = [parentOf(path), nameOf(path)]
  const role = roleOf(nameOf(folder), name)
  if (role === undefined || role === 'record') return undefined
  const queue = parentOf(folder)
  return name.startsWith('item-') || nameOf(parentOf(queue)) === 'queues' ? queue : undefined
}

function logPartOf(path: string): QueuePart | undefined {
  const queue = queueAbove(path, LOG, () => true)
  if (queue === undefined) return undefined
  if (OWNER.test(nameOf(path))) return { queue, role: 'owner' }
  // The znodes of an upload belong to its batch.
  if (parseUploadName(nameOf(path))?.kind === 'queue') return { queue, role: 'batch' }
  const name = parseZnodeName(nameOf(path))
  if (name?.kind !== 'queue') return undefined
  return { queue, role: name.role === 'head' || name.role === 'part' ? 'checkpoint' : name.role }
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
