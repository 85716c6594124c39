/**
 * The console's write routes for queues, rate limiters and schedules. They call the recipes' own
 * code instead of editing znodes.
 */
import type { IncomingMessage } from 'node:http'
import { badArguments } from '../../app/api/arguments.js'
import type { Session } from '../../app/session/session.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { perPath } from '../../recipes/common/per-path.js'
import { removeSchedule, requestRun } from '../../recipes/jobs/schedule-state.js'
import type { BulkOptions } from '../../recipes/queue/bulk-changes.js'
import { cancelItem, endDelay } from '../../recipes/old-queue/management/item-changes.js'
import type { ListedItem } from '../../recipes/queue/listed-item.js'
import { cancelEvenIfRunning } from '../../recipes/old-queue/outcomes/cancellation.js'
import type { CompletedItem } from '../../recipes/queue/listed-item.js'
import { itemPath, parseItemName } from '../../recipes/old-queue/znodes/queue-format.js'
import { Queue } from '../../recipes/queue/queue.js'
import { json } from '../answer.js'
import type { Answer } from '../answer.js'
import { queueOfCompleted } from '../queue-paths.js'
import { shownErrorsOf } from './deletion-report.js'
import { groupPredicate } from './error-groups.js'
import { limitKeyOf, limiterAt } from './key-report.js'
import { Query } from './query.js'
import { WAIT_MS, withWriteTimeout } from './znode-writes.js'

export interface BulkReport {
  readonly path: string
  readonly count: number
}

export interface ChangeReport {
  readonly path: string
  readonly isChanged: boolean
}

export type RunReport = { readonly path: string } & Awaited<ReturnType<typeof requestRun>>

class Progress {
  done?: number
  total?: number
}

/**
 * Returns the progress of the latest `retryAll` or `clear` of the queue; an empty object if none is
 * running.
 */
export function progressOf(session: Session, query: Query): Progress {
  return perPath(session, Progress).get(query.required('path')) ?? {}
}

/**
 * Pauses or resumes a queue, retries its dead letters, or deletes its items in one state. Three
 * parameters can restrict the last two actions to what the operator saw: `until` (a zxid), `group`
 * (error-groups.ts) and `shown` (deletion-report.ts).
 */
export async function writeQueue(session: Session, request: IncomingMessage): Promise<Answer> {
  const query = new Query(request.url ?? '', ['path', 'action', 'state', 'group', 'until', 'shown'])
  const path = query.required('path')
  const queue = new Queue(session, path)
  const action = query.choice('action', ['pause', 'resume', 'retryAll', 'clear'])
  if (action === 'pause' || action === 'resume') {
    await withWriteTimeout((signal) => queue[action]({ signal }))
    return json({ path })
  }
  const state =
    action === 'clear'
      ? query.choice('state', ['waiting', 'delayed', 'dead', 'completed'])
      : query.choice('state', ['dead'], 'dead')
  const group = query.text('group')
  const until = query.integer('until', Infinity, 0, Number.MAX_SAFE_INTEGER)
  const isShown = query.integer('shown', 0, 0, 1) === 1 ? await shownErrorsOf(request) : () => true
  const isInGroup = await groupPredicate(session, path, group, until)
  const progress = new Progress()
  const options: BulkOptions<Buffer, ListedItem | CompletedItem> = {
    timeout: WAIT_MS,
    filter: (item) =>
      (session.existsSync(item.path)?.mzxid ?? 0) <= until &&
      isInGroup(item.error) &&
      (item.state === 'completed' || isShown(item.error)),
    onProgress: (done, total) => void Object.assign(progress, { done, total }),
  }
  const forget = perPath(session, Progress).set(path, progress)
  const changing =
    action === 'clear' ? queue.withResults().clear(state, options) : queue.retryAll(options)
  return json({ path, count: await changing.finally(forget) } satisfies BulkReport)
}

/**
 * POST makes a delayed item due now, and DELETE removes an item. Neither changes an item that was
 * written after the zxid `until`, as it is when it fails again. The item is identified by its path,
 * so it needs no id. DELETE also takes a completed job, and with `running=1` a running one.
 */
export async function writeItem(
  session: Session,
  { method, url = '' }: IncomingMessage,
): Promise<Answer> {
  const query = new Query(url, ['path', 'until', 'running'])
  const cancel = query.integer('running', 0, 0, 1) === 1 ? cancelEvenIfRunning : cancelItem
  const path = query.required('path')
  const until = query.integer('until', Infinity, 0, Number.MAX_SAFE_INTEGER)
  // This call throws if the path is invalid, or if the item is gone.
  const { stat } = session.getDataSync(path)
  if (method === 'DELETE' && queueOfCompleted(path) !== undefined) {
    await withWriteTimeout((signal) => session.delete(path, stat.version, { signal }))
    return json({ path, isChanged: true } satisfies ChangeReport)
  }
  const item = parseItemName(nameOf(path))
  const queue = parentOf(parentOf(path))
  if (item === undefined || itemPath(queue, item) !== path)
    throw badArguments(`${JSON.stringify(path)} is not the path of a queue's item`)
  if (stat.mzxid > until) return json({ path, isChanged: false } satisfies ChangeReport)
  const change = method === 'POST' ? endDelay : cancel
  return json({
    path,
    isChanged: await withWriteTimeout((signal) => change({ session, queue, signal }, item)),
  } satisfies ChangeReport)
}

export async function resetLimit(session: Session, { url = '' }: IncomingMessage): Promise<Answer> {
  const query = new Query(url, ['path', 'key'])
  const [path, key] = [query.required('path'), query.required('key')]
  await withWriteTimeout(async (signal) => {
    const limiter = limiterAt(session, path)
    await limiter?.reset(await limitKeyOf(limiter, key), { signal })
  })
  return json({ path })
}

/** POST runs a schedule now, and DELETE removes one that no process runs. */
export async function writeSchedule(
  session: Session,
  { method, url = '' }: IncomingMessage,
): Promise<Answer> {
  const path = new Query(url, ['path']).required('path')
  if (method === 'POST') {
    const result = await requestRun(session, path, { timeout: WAIT_MS })
    return json({ path, ...result } satisfies RunReport)
  }
  await withWriteTimeout((signal) => removeSchedule(session, path, signal))
  return json({ path })
}

export async function unschedule(session: Session, { url = '' }: IncomingMessage): Promise<Answer> {
  const query = new Query(url, ['path', 'id'])
  const [path, id] = [query.required('path'), query.required('id')]
  const queue = new Queue(session, path)
  return json({
    path,
    isChanged: await withWriteTimeout((signal) => queue.unschedule(id, { signal })),
  } satisfies ChangeReport)
}
