/**
 * Reads an item's data, job metadata, last error and times from its various znodes, for `get` and
 * `list`.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { fetchStat, fetchZnode } from '../../common/reads.js'
import { fetchDeadLetter } from './dead-letter.js'
import { fetchMetadata } from '../znodes/queue-folders.js'
import {
  LOCKS,
  RETRIES,
  createdAtOf,
  failuresOf,
  mayHaveFailed,
  parseObject,
  pathIn,
  idAndKeyOf,
} from '../znodes/queue-format.js'
import type { Failure } from '../znodes/queue-format.js'
import type { ScannedItem, QueueState } from '../index/item-scan.js'
import { fetchProgress } from '../dequeuing/progress.js'
import { progressPath } from '../znodes/outcome-format.js'

/** A read-only snapshot of a queue item or a dead letter, as `get` and `list` return it. */
export interface ListedItem<T = Buffer> {
  /** The decoded payload. For a {@link Queue}, which does not decode, it is the same as `data`. */
  readonly value: T
  /** The payload as it is stored. */
  readonly data: Buffer
  /** The path of the znode of the item or dead letter. */
  readonly path: string
  /** The `id` option of `put`, if there was one. */
  readonly id: string | undefined
  /** The `key` option of `put`, if there was one. */
  readonly key: string | undefined
  /** The priority, from 0 to 9,999. Lower numbers are taken first. */
  readonly priority: number
  /**
   * The item's state. An item that backs off after crashes is `'delayed'`, and so is one that
   * awaits a retry while a consumer runs.
   */
  readonly state: QueueState
  /** The number of attempts that have failed. */
  readonly attempts: number
  /** The time of the `put`, or of the last retry as a dead letter. */
  readonly createdAt: Date | undefined
  /** For a delayed item: the end of its delay or of its backoff. */
  readonly dueAt: Date | undefined
  /** For a running item: the start of this attempt. */
  readonly startedAt: Date | undefined
  /**
   * The time of the last failure, if there was one. This field, `error` and `stack` can be missing
   * after a `requeue` with `delay` or `atEnd`.
   */
  readonly failedAt: Date | undefined
  /**
   * The text of the last error, or the reason for a backoff after crashes. If more than 1,000 items
   * have failed, it is truncated to 300 characters. It can be missing if the shared state is more
   * than three quarters full, or if a quota covers the queue.
   */
  readonly error: string | undefined
  /**
   * Up to 1,000 characters of the last error's stack trace. It is omitted if many items have failed
   * or space is short.
   */
  readonly stack: string | undefined
  /** The newest value that the running or successful attempt has passed to `item.progress`. */
  readonly progress?: unknown
}

/** @returns `undefined` if the item is gone. */
export async function fetchDetails(
  session: Coordinator,
  queue: string,
  { item, path, state, dueAt }: ScannedItem,
): Promise<ListedItem | undefined> {
  const common = { path, priority: item.priority, state, dueAt: dateIf(state === 'delayed', dueAt) }
  if (state === 'dead') {
    const letter = await fetchDeadLetter(session, queue, path)
    if (letter === undefined) return undefined
    const { data, id, key, attempts, createdAt, time, error, stack } = letter
    const times = { createdAt, startedAt: undefined, failedAt: time }
    return { value: data, data, id, key, ...common, attempts, ...times, error, stack }
  }
  const [found, { metadata, marker }, errorRecord, lock] = await Promise.all([
    fetchZnode(session, path),
    fetchMetadata(session, queue, item),
    fetchZnode(session, pathIn(queue, RETRIES, item.name)),
    state === 'running' ? fetchStat(session, pathIn(queue, LOCKS, item.name)) : null,
  ])
  if (found === undefined) return undefined
  // An id or key of more than 64 bytes is unknown if the metadata lacks it.
  const { data, stat } = found
  const { id, key } = idAndKeyOf(item, metadata)
  const attempts = failuresOf(item, stat.version, metadata)
  const failure = parseObject<Failure>(errorRecord?.data)
  // The record outlives a replacement, which writes the item.
  const isCrash = failure.isCrash === true && errorRecord!.stat.mzxid > stat.mzxid
  const { error, stack }: Partial<Failure> = attempts > 0 || isCrash ? failure : {}
  const times = {
    createdAt: dateOf(createdAtOf(item, marker ?? stat)),
    startedAt: dateIf(true, lock?.ctime),
    failedAt: dateIf(attempts > 0 && mayHaveFailed(item, stat), stat.mtime),
  }
  const progress =
    lock && (await fetchProgress(session, progressPath(queue, item.name, lock.czxid)))
  return { value: data, data, id, key, ...common, attempts, ...times, error, stack, ...progress }
}

function dateIf(applies: boolean, time: number | undefined): Date | undefined {
  return applies && time !== undefined ? dateOf(time) : undefined
}
