/** Reads all that is known of an item, for `get` and `list`. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { fetchStat, fetchZnode } from '../../common/reads.js'
import { fetchDeadLetter } from './dead-letter.js'
import { findItem } from '../index/name-lookups.js'
import { fetchRider } from '../znodes/queue-folders.js'
import { LOCKS, RETRIES, failuresOf, parseObject, pathIn, textsIn } from '../znodes/queue-format.js'
import type { Failure } from '../znodes/queue-format.js'
import { fetchLetters, locate } from '../index/queue-survey.js'
import type { Found, QueueState } from '../index/queue-survey.js'

export interface ListedItem<T = Buffer> {
  /** For a `Queue` it is `data`. */
  readonly value: T
  readonly data: Buffer
  readonly path: string
  /** An id or key of more than 64 bytes is missing if 0.3.0 has put the item. */
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  readonly state: QueueState
  /** The number of attempts that have failed. */
  readonly attempts: number
  /** The time of the `put`. Without an id and a key, an item counts as new at the end of its delay, and after `requeue`. */
  readonly createdAt: Date | undefined
  /** For a delayed item: the end of its delay. */
  readonly dueAt: Date | undefined
  /** For a running item: the beginning of this attempt. */
  readonly startedAt: Date | undefined
  readonly failedAt: Date | undefined
  /** The message of the last error, and the beginning of its stack. A long or nearly full queue keeps less of them. */
  readonly error: string | undefined
  readonly stack: string | undefined
}

/** @returns `undefined` if the item is gone. */
export async function fetchDetails(
  session: Coordinator,
  queue: string,
  { item, path, state, dueAt }: Found,
): Promise<ListedItem | undefined> {
  const common = { path, priority: item.priority, state, dueAt: dateIf(state === 'delayed', dueAt) }
  if (state === 'dead') {
    const letter = await fetchDeadLetter(session, queue, path)
    if (letter === undefined) return undefined
    const { data, id, key, attempts, createdAt, time, error, stack } = letter
    const times = { createdAt, startedAt: undefined, failedAt: time }
    return { value: data, data, id, key, ...common, attempts, ...times, error, stack }
  }
  const [found, { rider, tag }, note, lock] = await Promise.all([
    fetchZnode(session, path),
    fetchRider(session, queue, item),
    fetchZnode(session, pathIn(queue, RETRIES, item.name)),
    state === 'running' ? fetchStat(session, pathIn(queue, LOCKS, item.name)) : null,
  ])
  if (found === undefined) return undefined
  const { data, stat } = found
  const { id, key } = textsIn(item, rider)
  const attempts = failuresOf(item, stat.version, rider)
  const { error, stack } = parseObject<Failure>(attempts > 0 ? note?.data : undefined)
  const times = {
    createdAt: dateOf(tag?.ctime ?? stat.ctime),
    startedAt: dateIf(true, lock?.ctime),
    failedAt: dateIf(attempts > 0, stat.mtime),
  }
  return { value: data, data, id, key, ...common, attempts, ...times, error, stack }
}

/** Returns the item with that id, or else its newest dead letter. */
export async function fetchById(
  session: Coordinator,
  queue: string,
  idTag: string,
): Promise<ListedItem | undefined> {
  for (;;) {
    const item = await findItem(session, queue, idTag)
    const found = item
      ? await locate(session, queue, item)
      : (await fetchLetters(session, queue, idTag)).at(-1)
    if (found === undefined) return undefined
    const details = await fetchDetails(session, queue, found)
    if (details !== undefined) return details
    await session.patient.sync(queue)
  }
}

function dateIf(applies: boolean, time: number | undefined): Date | undefined {
  return applies && time !== undefined ? dateOf(time) : undefined
}
