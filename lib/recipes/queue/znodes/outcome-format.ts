/**
 * The storage format of completed jobs, progress and cancellation. Only a program that uses these
 * features gets their znodes.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchZnode } from '../../common/reads.js'
import { parseObject, pathIn } from './queue-format.js'
import type { ItemStat } from './queue-format.js'

/** Holds one znode for each completed job that is kept. It is deleted when it is empty. */
export const COMPLETED = 'completed'
/** Holds one ephemeral for each running attempt that has reported progress, as JSON. */
export const PROGRESS = 'progress'
/** The data of a lock whose item was cancelled while it ran. */
export const CANCELLED = 'cancelled'

const COMPLETED_NAME = /^(id=[^,@]+,)?\d+\.\d+$/

/**
 * Tells a job from others with its id. It is the creation of the job's first marker, which stays
 * through replacements and delays, or else that of the item. A czxid alone can repeat after an
 * import.
 */
export type JobIdentity = Pick<ItemStat, 'ctime' | 'czxid'>

/** The first line of a completed job's znode, as JSON. The job's data follows that line. */
export interface Completion {
  /**
   * A job may be evicted if its line begins with this field and `createdAt`
   * (core/tree/kept-results.ts).
   */
  readonly evict?: boolean | undefined
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly priority: number
  /** Includes the successful attempt. */
  readonly attempts: number
  readonly createdAt: number
  readonly startedAt: number
  readonly progress?: unknown
  readonly result?: unknown
  /** Why the result is missing. */
  readonly error?: string | undefined
}

/** A call that waits for a job can compute this path, and so needs no listing. */
export function completedPath(
  queue: string,
  idMarker: string | undefined,
  { ctime, czxid }: JobIdentity,
): string {
  return pathIn(queue, COMPLETED, `${idMarker ?? ''}${ctime}.${czxid}`)
}

/** @returns `undefined` if the name is not that of a completed job. */
export function parseCompletedName(name: string): { idMarker: string | undefined } | undefined {
  const match = COMPLETED_NAME.exec(name)
  return match === null ? undefined : { idMarker: match[1] }
}

/** @param resultJson Passed as text, so that a large result is serialized only once. */
export function completionLine(fields: Omit<Completion, 'result'>, resultJson?: string): Buffer {
  const result = resultJson === undefined ? '' : `,"result":${resultJson}`
  return Buffer.from(`${JSON.stringify(fields).slice(0, -1)}${result}}\n`)
}

export function parseCompletion(stored: Buffer): Partial<Completion> & { readonly data: Buffer } {
  const end = stored.indexOf('\n') + 1
  const fields = parseObject<Completion>(stored.subarray(0, end))
  const error = fields.attempts === undefined ? 'its record is invalid' : fields.error
  return { ...fields, error, data: stored.subarray(end) }
}

/** The name has the czxid of the lock, so a late write can never show up in another attempt. */
export function progressPath(queue: string, item: string, lockZxid: number): string {
  return pathIn(queue, PROGRESS, `${item}@${lockZxid}`)
}

export async function fetchIsCancelled(session: Coordinator, lock: string): Promise<boolean> {
  return (await fetchZnode(session, lock))?.data.toString() === CANCELLED
}
