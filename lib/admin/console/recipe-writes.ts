/**
 * The console's write routes for queues, rate limiters and schedules. They call the recipes' own
 * code instead of editing znodes.
 */
import type { IncomingMessage } from 'node:http'
import { badArguments } from '../../app/api/arguments.js'
import type { Session } from '../../app/session/session.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { perPath } from '../../recipes/common/per-path.js'
import { removeSchedule, requestRun } from '../../recipes/jobs/schedule-state.js'
import { changeEach, removeCommand, retryCommand } from '../../recipes/queue/bulk-changes.js'
import { changeLetter } from '../../recipes/queue/dead-letter.js'
import type { Found } from '../../recipes/queue/listing.js'
import { Queue } from '../../recipes/queue/queue.js'
import type { OpenQueue } from '../../recipes/queue/stored/open-queue.js'
import type { Command } from '../../recipes/queue/table/commands.js'
import { freeIfOrphan } from '../../recipes/queue/working/owners.js'
import { json } from '../answer.js'
import type { Answer } from '../answer.js'
import { findUsage, openLimit } from '../limit-keys.js'
import { localTableOf } from '../queue-figures.js'
import { candidatesOf } from '../shown-text.js'
import { chosenJobs, shownErrorsOf } from './deletion-report.js'
import { Query } from './query.js'
import { forEachError, openQueue } from './queue-jobs.js'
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
 * Pauses or resumes a queue, retries its dead letters, or deletes its items in one state. Four
 * parameters can restrict the last two actions to what the operator saw: `name` (of the jobs),
 * `until` (a time), `group` (error-groups.ts) and `shown` (deletion-report.ts).
 */
export async function writeQueue(session: Session, request: IncomingMessage): Promise<Answer> {
  const query = new Query(request.url ?? '', [
    'path',
    'action',
    'state',
    'name',
    'group',
    'until',
    'shown',
  ])
  const path = query.required('path')
  const action = query.choice('action', ['pause', 'resume', 'retryAll', 'clear'])
  if (action === 'pause' || action === 'resume') {
    await withWriteTimeout((signal) => new Queue(session, path)[action]({ signal }))
    return json({ path })
  }
  const state =
    action === 'clear'
      ? query.choice('state', ['waiting', 'delayed', 'dead', 'completed'])
      : query.choice('state', ['dead'], 'dead')
  const isShown = query.integer('shown', 0, 0, 1) === 1 ? await shownErrorsOf(request) : undefined
  const queue = openQueue(session, path)
  // A script may act right after a write through another process.
  await withWriteTimeout((signal) => queue.read(() => undefined, { signal }))
  let jobs = await chosenJobs(queue, state, query)
  if (isShown !== undefined && state !== 'completed') {
    const shown: Found[] = []
    await forEachError(queue, jobs, (found, error) => isShown(error) && shown.push(found))
    jobs = shown
  }
  const commandOf = (found: Found): Command =>
    action === 'clear' ? removeCommand(found, state) : retryCommand(found)
  const progress = new Progress()
  const onProgress = (done: number, total: number): void =>
    void Object.assign(progress, { done, total })
  const forget = perPath(session, Progress).set(path, progress)
  const changing = changeEach(queue, jobs, { timeout: WAIT_MS, onProgress }, commandOf)
  return json({ path, count: await changing.finally(forget) } satisfies BulkReport)
}

/**
 * POST makes a delayed item due now, and DELETE removes an item. DELETE also takes a completed job,
 * and with `running=1` a running one. Neither changes an item that has another version, as it has
 * after a failure.
 */
export async function writeItem(
  session: Session,
  { method, url = '' }: IncomingMessage,
): Promise<Answer> {
  const query = new Query(url, ['path', 'version', 'running'])
  const evenIfRunning = query.integer('running', 0, 0, 1) === 1
  const { path, queue, target } = listedJobOf(session, query, `a queue's item`)
  const job = (await localTableOf(queue)).jobs.get(target[0])
  if (job === undefined || job.run?.isCancelled)
    throw new ZooKeeperError('NO_NODE', `the item ${path} is gone`, { path })
  let command: Command = ['cancel', target, evenIfRunning]
  if (method === 'POST') command = ['runNow', target]
  else if (job.state === 'completed') command = ['remove', ...target, 'completed']
  else if (job.version === target[1]) freeIfOrphan(queue, job)
  const result = await withWriteTimeout(
    (signal) => queue.writes.submit(command, undefined, { signal }).result,
  )
  return json({ path, isChanged: result === true } satisfies ChangeReport)
}

/** POST puts a dead letter back into its queue, and DELETE drops it. */
export async function writeDeadLetter(
  session: Session,
  { method, url = '' }: IncomingMessage,
): Promise<Answer> {
  const query = new Query(url, ['path', 'version'])
  const { path, queue, target } = listedJobOf(session, query, 'a dead letter')
  // A write would create the znodes of a queue that has none.
  if (!(await localTableOf(queue)).jobs.has(target[0]))
    throw new ZooKeeperError('NO_NODE', `the dead letter ${path} is gone`, { path })
  await withWriteTimeout(() => changeLetter(queue, target, method === 'POST' ? 'retry' : 'remove'))
  return json({ path })
}

/** The numbers start again in an empty queue, so only the version tells a job from a later one. */
function listedJobOf(
  session: Session,
  query: Query,
  noun: string,
): { path: string; queue: OpenQueue; target: readonly [number: number, version: string] } {
  const path = query.required('path')
  const [, queue, number] = /^(\/.*)#(\d+)$/s.exec(path) ?? []
  if (queue === undefined) throw badArguments(`${JSON.stringify(path)} is not the path of ${noun}`)
  const target = [Number(number), query.required('version')] as const
  return { path, queue: openQueue(session, queue), target }
}

export async function resetLimit(session: Session, { url = '' }: IncomingMessage): Promise<Answer> {
  const query = new Query(url, ['path', 'key'])
  const [path, key] = [query.required('path'), query.required('key')]
  await withWriteTimeout(async (signal) => {
    const limit = await openLimit(session, path, { signal })
    await limit?.reset(findUsage(limit, candidatesOf(key)).key, { signal })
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
