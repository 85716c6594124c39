/** Reads jobs for `counts`, `get` and `list`. */
import { decodeValue } from '../../app/api/value-text.js'
import { dateOf } from '../common/date.js'
import { inSlices } from '../common/slices.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { LazyList, nextTurn } from './lazy-list.js'
import type { CompletedItem, ListedItem, QueueCounts, QueueState } from './listed-item.js'
import { parseNote } from './stored/notes.js'
import type { Note } from './stored/notes.js'
import type { Contents, OpenQueue } from './stored/open-queue.js'
import { isHidden } from './table/job-records.js'
import type { JobTable } from './table/job-table.js'
import type { Job, Segment } from './table/job.js'
import { labelOf, progressOf } from './working/attempt.js'
import { isGone, orphansOf } from './working/owners.js'

/**
 * Each page of a listing costs a round trip. The first is short, because many callers want only the
 * beginning, and each further one is twice as long.
 */
const PAGE_SIZE_MIN = 50
const PAGE_SIZE_MAX = 1000
/**
 * A client must download a page within the timeout. But with a lower limit, a list whose order
 * mixes large segments downloads each of them many times.
 */
const PAGE_BYTES_MAX = 16 * 1024 * 1024

export type ListedState = QueueState | 'completed'
export type Listed = ListedItem | CompletedItem

/** A job as of one moment. */
export interface Found {
  readonly job: Job
  readonly version: string
  readonly state: ListedState
  /** The keys for sorting. They are copies, because the job may move between two slices. */
  readonly time: number
  readonly turn: number
}

type Order = (left: Found, right: Found) => number

const byTime: Order = (left, right) => left.time - right.time || left.turn - right.turn
const byPlace: Order = (left, right) =>
  left.job.priority - right.job.priority || byTime(left, right)

/** The table has the ended jobs in their order. */
const ORDERS: Partial<Record<ListedState, Order>> = {
  waiting: byPlace,
  running: byPlace,
  delayed: byTime,
}

/** Counts at one moment. That is a later one if many jobs have just become due. */
export async function countsOf(queue: OpenQueue, table: JobTable): Promise<QueueCounts> {
  const { session, copy, log } = queue
  if (!copy.order.advance(copy.now())) {
    await nextTurn(session)
    await copy.catchUp()
    return countsOf(queue, copy.read())
  }
  const { jobs, running, dead, completed } = table
  const isListed = ({ run }: Job): boolean => run!.isCancelled !== true
  const orphans = orphansOf(log, table).filter(isListed).length
  const delayed = copy.order.delayedCount
  return {
    waiting: jobs.size - running.size - dead.size - completed.size - delayed + orphans,
    running: [...running].filter(isListed).length - orphans,
    delayed,
    dead: dead.size,
  }
}

/** @returns `undefined` for a cancelled or hidden job. */
export function stateOf(
  job: Job,
  now: number,
  isOwnerGone: (owner: string) => boolean,
): ListedState | undefined {
  const { state, run, dueAt } = job
  if (isHidden(job)) return undefined
  if (run === undefined) return state === 'waiting' && dueAt > now ? 'delayed' : state
  if (run.isCancelled) return undefined
  return isOwnerGone(run.owner) ? 'waiting' : 'running'
}

/** @returns `undefined` for a cancelled or hidden job. */
export function foundOf({ log }: OpenQueue, job: Job, now: number): Found | undefined {
  const state = stateOf(job, now, (owner) => isGone(log, owner))
  const time = state === 'delayed' ? job.dueAt : job.queuedAt
  return state && { job, version: job.version, state, time, turn: job.turn }
}

/** Selects jobs by what the table has, so that the contents of the others need not be read. */
export type JobFilter = (job: Job) => boolean

/** Delayed and ended jobs are ordered by their time, and others by their place. */
export async function scan(
  queue: OpenQueue,
  table: JobTable,
  state: ListedState,
  isWanted?: JobFilter,
): Promise<LazyList<Found>> {
  const now = queue.copy.now()
  const all = state === 'waiting' || state === 'delayed' ? table.jobs.values() : table[state]
  const list = new LazyList(queue.session, ORDERS[state])
  await inSlices(queue.session, Array.from(all), (job) => {
    if (isWanted?.(job) === false) return
    const found = table.has(job) ? foundOf(queue, job, now) : undefined
    if (found?.state === state) list.add(found)
  })
  return list
}

/**
 * Yields the jobs of a list with their contents, and skips those that have left their state.
 *
 * @param open Called for each page, because the queue may close while the caller waits.
 * @param limits These apply to each page.
 */
export async function* fetchPages(
  open: () => OpenQueue,
  all: LazyList<Found>,
  offset: number,
  limits: TimeoutOptions | undefined,
): AsyncGenerator<[Found, Listed]> {
  let size = PAGE_SIZE_MIN
  for (let at = offset; at < all.length; size = Math.min(2 * size, PAGE_SIZE_MAX)) {
    let page = withinPage(await all.slice(at, at + size), ({ job }) => job)
    at += page.length
    const queue = open()
    const items = await queue.fetch((table) => {
      page = page.map((found) => foundAgain(queue, table, found))
      return fetchListed(queue, page)
    }, limits)
    for (const [index, listed] of items.entries()) if (listed) yield [page[index]!, listed]
  }
}

/** A job that has been replaced, or has failed, is still listed if it is in the same state. */
function foundAgain(queue: OpenQueue, table: JobTable, found: Found): Found {
  const job = table.jobs.get(found.job.number)
  const again = job?.createdAt === found.job.createdAt && foundOf(queue, job, queue.copy.now())
  return again && again.state === found.state ? again : found
}

/** A job gets `undefined` if it is gone, or has changed since it was found. */
export async function fetchListed(
  queue: OpenQueue,
  list: readonly Found[],
): Promise<(Listed | undefined)[]> {
  const { table } = queue.copy
  const current = list.flatMap(({ job: { number }, version, state }) => {
    const job = table.jobs.get(number)
    return job?.version === version ? { job, state, fields: fieldsOf(queue, job, state) } : []
  })
  const contents = await queue.fetchContents(
    current.map(({ job }) => job),
    true,
  )
  const byNumber = new Map(
    current.map(({ job, fields }, at) => [
      job.number,
      contents[at] && listedOf(fields, contents[at]),
    ]),
  )
  return list.map(({ job }) => byNumber.get(job.number))
}

/** Returns the job's name as a property, which a job without one lacks. */
export function nameOf({ options }: Job): { readonly name: string } | undefined {
  return options?.name === undefined ? undefined : { name: options.name }
}

export function errorOf(state: ListedState, { error }: Note): string | undefined {
  return error ?? (state === 'dead' ? 'the state was full, so the error was not stored' : undefined)
}

type Fields = Omit<Listed, 'value' | 'data' | 'error' | 'stack'> & { readonly changedAt: Date }

function fieldsOf({ path, copy }: OpenQueue, job: Job, state: ListedState): Fields {
  const { id, key, priority, failures } = job
  const run = state === 'running' ? job.run : undefined
  const progress = run && progressOf(job)
  const changedAt = dateOf(job.changedAt)
  return {
    path: labelOf(path, job.number),
    ...nameOf(job),
    id,
    key,
    priority,
    state,
    attempts: failures + Number(state === 'completed'),
    createdAt: dateOf(job.createdAt),
    dueAt: state === 'delayed' ? dateOf(job.dueAt - copy.table.shiftMs) : undefined,
    startedAt: run && dateOf(run.startedAt),
    failedAt: failures > 0 && state !== 'completed' ? changedAt : undefined,
    ...(progress !== undefined && { progress: decodeValue(progress) }),
    changedAt,
  }
}

function listedOf({ changedAt, ...fields }: Fields, contents: Contents): Listed {
  const data = Buffer.from(contents.value)
  const note = parseNote(contents.note)
  const { stack, result, progress, startedAt = 0 } = note
  const listed = { ...fields, value: data, data, error: errorOf(fields.state, note), stack }
  if (fields.state !== 'completed') return { ...listed, state: fields.state }
  return {
    ...listed,
    state: 'completed',
    result: result === undefined ? undefined : decodeValue(result),
    ...(progress !== undefined && { progress: decodeValue(progress) }),
    startedAt: dateOf(startedAt),
    completedAt: changedAt,
  }
}

/** Returns the first of these jobs, and at least one, whose contents may be in memory at once. */
export function withinPage<T>(items: readonly T[], jobOf: (item: T) => Job): T[] {
  const segments = new Set<Segment>()
  let bytes = 0
  const count = items.findIndex((item, at) => {
    const { value, note } = jobOf(item)
    for (const slice of [value, note]) {
      if (typeof slice !== 'object' || segments.has(slice.segment)) continue
      // A segment is read whole, unless it is split into chunks.
      if (slice.segment.chunkBytes === 0) segments.add(slice.segment)
      bytes += slice.segment.chunkBytes === 0 ? slice.segment.bytes : slice.bytes
    }
    return at > 0 && bytes > PAGE_BYTES_MAX
  })
  return items.slice(0, count < 0 ? undefined : count)
}
