/**
 * Parses the znodes of a queue in the *old format*, in which each job is a znode, called an *item*.
 * docs/internals/formats.md says what they become. All paths here are relative to the queue, and
 * `<item>` is an item's name, such as `item-0-0000000007`.
 *
 * An unfinished job has its data in `items/<item>`, or in `temporary/<item>` if it was put with the
 * option `temporary`. Neither is an ephemeral. Each failure and each replacement has written the
 * data again, so the znode's version counts them. An item may have these further znodes:
 *
 * - `temporary/id=<id>,` and `temporary/key=<key>,<zxid>.<count>,` are its *markers*: its entries
 *   in the indexes of ids and keys. The items of one key run in the order of their markers' czxids.
 *   The data of an item's first marker is its `Metadata`.
 * - `locks/<item>` is an ephemeral while the job runs. A persistent lock with a version above 0
 *   *parks* the job: it does not run until `runNow`. That lock's data is the reason.
 * - `begun/<item>@<session>` is a *delivery record*. Each persistent one counts as a crash. If the
 *   lock has a will (core/protocol/will.ts), the leader creates the record when the session
 *   expires.
 * - `retries/<item>` has the last `Failure`.
 * - `retries/<item>@<version>-<ms>` is a backoff, which applies while the item has that version.
 *   The job is due `<ms>` after the item's `mtime`. For version 0, `<ms>` is the due time itself.
 *
 * A finished job is no longer an item:
 *
 * - `dead/<item>-<number>` is a dead letter, and its child `failure` has a `Failure`. Without that
 *   child, `<number>` counts the attempts.
 * - `completed/[id=<id>,]<ctime>.<czxid>` has one line with a `Completion`, and then the job's
 *   data.
 *
 * The queue is paused while `locks/paused` exists. `locks/paused-for` pauses it for the number of
 * ms in its data, counted from its `mtime`.
 *
 * `progress/<item>@<zxid>`, `temporary/anchor-…` and `retries/delay-…` are ephemerals of producers
 * and consumers. They are only recognized, and nothing is taken from them.
 */
import { nameOf, parentOf } from '../../../core/protocol/path.js'
import { ignore } from '../../../app/api/ignored-errors.js'
import { decodeName } from '../../../app/api/names.js'
import type { JobOptions } from '../table/job.js'

export const JOB_FOLDERS = ['items', 'temporary', 'dead', 'completed'] as const
/** A lock comes before the record that replaces it, so that a listing misses no crash. */
export const RECORD_FOLDERS = ['locks', 'begun', 'retries', 'progress'] as const
export const FOLDERS: readonly Folder[] = [...JOB_FOLDERS, ...RECORD_FOLDERS]
export const PAUSED = 'paused'
export const PAUSED_FOR = 'paused-for'
export const FAILURE = 'failure'

export type JobFolder = (typeof JOB_FOLDERS)[number]
export type RecordFolder = (typeof RECORD_FOLDERS)[number]
export type Folder = JobFolder | RecordFolder

/**
 * `item-<priority>-[after-<delay>-][t<time of the put>-][f<failures>-][c<crashes>-]<markers>` and
 * then a sequence number, or `<zxid>.<count>` in `temporary`. The time is in base 36.
 */
const ITEM =
  /^item-(\d{1,4})-(?:after-(\d+)-)?(?:t([\da-z]{1,10})-)?(?:f(\d+)-)?(?:c(\d+)-)?(id=[^,@]+,)?(key=[^,@]+,\d+\.\d+,)?(?:(-?\d{10,})|\d+\.\d+)$/
/** An *anchor* is a producer's ephemeral that keeps the folder `temporary` from being deleted. */
const MARKER_OR_ANCHOR = /^(?:id=[^,@]+,|key=[^,@]+,\d+\.\d+,|anchor(?:--?\d+){2,})$/
/** A consumer's ephemeral, whose name has its option `retryDelay`. */
const REGISTRATION = /^delay-[\d.]+(?:--?\d+){2,}$/
/** Requires an id or a time in ms, so that a program's own znode such as `1.2` does not match. */
const COMPLETED = /^(?:id=[^,@]+,\d+|\d{12,})\.\d+$/

export interface ItemName {
  readonly priority: number
  /** The item is due this long after its znode was created. */
  readonly delayMs: number
  /** These three are from the znodes that the job had before a delay or a `requeue` moved it. */
  readonly createdAt: number | undefined
  readonly failures: number
  readonly crashes: number
  readonly idMarker: string | undefined
  readonly keyMarker: string | undefined
  /** `undefined` in `temporary`. */
  readonly sequence: number | undefined
}

export interface Metadata extends JobOptions {
  /** These two are set only if the marker's name has a hash. */
  readonly id?: string
  readonly key?: string
  /** The name of the backoff that the last replacement has stored. Failures count from there. */
  readonly replaced?: string
  /** True if the delay comes from `requeue`. */
  readonly requeued?: true
}

export interface Failure {
  readonly error?: string
  readonly stack?: string
  readonly attempts?: number
  /** True if the item backs off after crashes. */
  readonly isCrash?: true
  /** Only a dead letter has these two. */
  readonly createdAt?: number
  readonly rider?: Metadata
}

export interface Completion {
  readonly id?: string
  readonly key?: string
  readonly priority?: number
  readonly attempts?: number
  readonly createdAt?: number
  readonly startedAt?: number
  readonly result?: unknown
  readonly progress?: unknown
  /** These two have the text of a value that is not plain JSON (value-text.ts). */
  readonly typedResult?: string
  readonly typedProgress?: string
  readonly error?: string
}

export function parseItem(name: string): ItemName | undefined {
  const match = ITEM.exec(name)
  if (match === null) return undefined
  const [, priority, delayMs = 0, time, failures = 0, crashes = 0, idMarker, keyMarker] = match
  const number = match[8] === undefined ? undefined : Number(match[8])
  return {
    priority: Number(priority),
    delayMs: Number(delayMs),
    createdAt: time === undefined ? undefined : Number.parseInt(time, 36),
    failures: Number(failures),
    crashes: Number(crashes),
    idMarker,
    keyMarker,
    // After its last number, Apache ZooKeeper gives negative ones.
    sequence: number !== undefined && number < 0 ? number >>> 0 : number,
  }
}

export function parseDeadLetter(name: string): { item: ItemName; number: number } | undefined {
  const [, start = '', number] = /^(.*)-(\d+)$/s.exec(name) ?? []
  const item = parseItem(start)
  return item && { item, number: Number(number) }
}

/** Returns the name of the item to which a child of one of the `RECORD_FOLDERS` belongs. */
export function itemOf(record: string): string {
  return record.split('@', 1)[0]!
}

/** Returns the version and the ms in the name of a stored backoff. */
export function parseBackoff(name: string): [version: number, ms: number] | undefined {
  const match = /@(\d+)-(\d+)$/.exec(name)
  return match === null ? undefined : [Number(match[1]), Number(match[2])]
}

/** Tells what the folder's child is; `undefined` if it is no znode of a queue. */
export function roleOf(folder: string, name: string): 'job' | 'pause' | 'record' | undefined {
  if (folder === 'dead') return parseDeadLetter(name) && 'job'
  if (folder === 'completed') return COMPLETED.test(name) ? 'job' : undefined
  if (folder === 'temporary' && MARKER_OR_ANCHOR.test(name)) return 'record'
  if (folder === 'items' || folder === 'temporary') return ITEM.test(name) ? 'job' : undefined
  if (folder === 'locks' && (name === PAUSED || name === PAUSED_FOR)) return 'pause'
  if (folder === 'retries' && REGISTRATION.test(name)) return 'record'
  const isRecord = RECORD_FOLDERS.some((one) => one === folder) && ITEM.test(itemOf(name))
  return isRecord ? 'record' : undefined
}

/** Returns the queue of which this znode is a job. */
export function queueOfOldJob(path: string): string | undefined {
  const folder = parentOf(path)
  return roleOf(nameOf(folder), nameOf(path)) === 'job' ? parentOf(folder) : undefined
}

/**
 * Returns the id or key of a marker. A name has only the hash (`%h…`) of one above 64 bytes, which
 * stands in for it if the metadata lacks it. An id that begins with `%n` only carries metadata.
 */
export function textOfMarker(marker: string | undefined, stored?: string): string | undefined {
  if (marker === undefined || marker.startsWith('id=%n')) return undefined
  const name = marker.slice(marker.indexOf('=') + 1, marker.indexOf(','))
  try {
    if (!name.startsWith('%h'))
      return decodeName(name.replaceAll('%2C', ',').replaceAll('%40', '@'))
  } catch (error) {
    ignore(error, 'decode the id or key of a job', 'BAD_ARGUMENTS')
  }
  return stored ?? name
}

/** Missing or invalid JSON, as after a manual edit, counts as an empty object. */
export function parseObject<T extends object>(data: Buffer | undefined): Partial<T> {
  try {
    return data === undefined || data.length === 0 ? {} : { ...(JSON.parse(String(data)) as T) }
  } catch (error) {
    ignore(error, 'parse a record of a job', 'SyntaxError')
    return {}
  }
}
