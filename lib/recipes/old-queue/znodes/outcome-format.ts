/**
 * The storage format of completed jobs, progress and cancellation. Only a program that uses these
 * features gets their znodes.
 */
import { ignore } from '../../../app/api/ignored-errors.js'
import { decodeValue, isTypedText } from '../../../app/api/value-text.js'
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

/**
 * The field of a JSON record that holds a value which is not plain JSON, as a string with its text
 * (value-text.ts). A plain value is the field `progress` or `result` itself.
 */
const TYPED_FIELD = { progress: 'typedProgress', result: 'typedResult' } as const

/** The fields in which a record stores progress. At most one is set. */
export interface StoredProgress {
  readonly progress?: unknown
  readonly typedProgress?: unknown
}

/** The first line of a completed job's znode, as JSON. The job's data follows that line. */
export interface Completion extends StoredProgress {
  /**
   * A line begins with this field and `createdAt`, or else has `createdAt` just before `startedAt`.
   * The leader recognizes both forms, and evicts such jobs (core/tree/kept-results.ts).
   */
  readonly evict?: boolean | undefined
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly priority: number
  /** Includes the successful attempt. */
  readonly attempts: number
  readonly createdAt: number
  readonly startedAt: number
  readonly result?: unknown
  readonly typedResult?: unknown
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

/** Returns `"name":value`, for a JSON record. `text` is a result of `encodeValue`. */
export function valueFieldText(name: keyof typeof TYPED_FIELD, text: string): string {
  return isTypedText(text) ? `"${TYPED_FIELD[name]}":${JSON.stringify(text)}` : `"${name}":${text}`
}

/** @returns `undefined` if the record has no such value, or an invalid one. */
export function valueIn(record: Partial<Completion>, name: keyof typeof TYPED_FIELD): unknown {
  const text = record[TYPED_FIELD[name]]
  try {
    return typeof text === 'string' ? decodeValue(text) : record[name]
  } catch (error) {
    ignore(error, 'parse a value in the record of a job', 'SyntaxError')
    return undefined
  }
}

/** @param resultText Passed as text, so that a large result is serialized only once. */
export function completionLine(fields: Omit<Completion, 'result'>, resultText?: string): Buffer {
  const result = resultText === undefined ? '' : `,${valueFieldText('result', resultText)}`
  return Buffer.from(`${JSON.stringify(fields).slice(0, -1)}${result}}\n`)
}

export function parseCompletion(stored: Buffer): Partial<Completion> & { readonly data: Buffer } {
  const end = stored.indexOf('\n') + 1
  const fields = parseObject<Completion>(stored.subarray(0, end))
  const result = valueIn(fields, 'result')
  const isInvalid =
    fields.attempts === undefined || ('typedResult' in fields && result === undefined)
  const error = isInvalid ? 'its record is invalid' : fields.error
  return {
    ...fields,
    progress: valueIn(fields, 'progress'),
    result,
    error,
    data: stored.subarray(end),
  }
}

/** The name has the czxid of the lock, so a late write can never show up in another attempt. */
export function progressPath(queue: string, item: string, lockZxid: number): string {
  return pathIn(queue, PROGRESS, `${item}@${lockZxid}`)
}

export async function fetchIsCancelled(session: Coordinator, lock: string): Promise<boolean> {
  return (await fetchZnode(session, lock))?.data.toString() === CANCELLED
}
