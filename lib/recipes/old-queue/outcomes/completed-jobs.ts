/** Finds, reads and deletes the completed jobs that `keepCompleted` has stored. */
import { joinPath } from '../../../core/protocol/path.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { multisOf } from '../../common/multis.js'
import { fetchChildren, fetchZnode, unlessGone } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import { fetchNamesOf } from '../index/name-lookups.js'
import type { ListedItem } from '../management/item-details.js'
import { COMPLETED, parseCompletedName, parseCompletion } from '../znodes/outcome-format.js'
import { pathIn } from '../znodes/queue-format.js'

/** About what the state counts for a znode besides its path and data. */
const ZNODE_BYTES = 600

/** A job that a worker with `keepCompleted` has completed, as `get` and `list` return it. */
export interface CompletedItem<T = Buffer, Result = unknown> extends Omit<ListedItem<T>, 'state'> {
  /** Tells a completed job from the others that `get` returns. */
  readonly state: 'completed'
  /** What the job's function has returned. It is `undefined` if `error` is set. */
  readonly result: Result | undefined
  /** Why the result could not be stored, if that happened. */
  readonly error: string | undefined
  /** The number of attempts, including the successful one. */
  readonly attempts: number
  /** The start of the successful attempt. */
  readonly startedAt: Date
  /** The time of the completion. */
  readonly completedAt: Date
}

/** A completed job without its data. */
export interface ScannedCompletion {
  readonly state: 'completed'
  readonly path: string
  /** The time of the completion. */
  readonly order: number
  readonly czxid: number
  /** What the znode counts towards the size of the state. */
  readonly bytes: number
}

/** Returns the oldest first; if an id marker is given, only the jobs with that id. */
export async function scanCompleted(
  session: Coordinator,
  queue: string,
  idMarker?: string,
): Promise<ScannedCompletion[]> {
  const names = await (idMarker === undefined
    ? fetchChildren(session, joinPath(queue, COMPLETED))
    : fetchNamesOf(session, queue, COMPLETED, [idMarker]))
  return readCompleted(session, queue, names)
}

/** Returns the oldest first. */
export async function readCompleted(
  session: Coordinator,
  queue: string,
  names: Iterable<string>,
): Promise<ScannedCompletion[]> {
  const all: ScannedCompletion[] = []
  const reader = session.access.bulkReader()
  await inSlices(session, names, (name) => {
    if (parseCompletedName(name) === undefined) return undefined
    const path = pathIn(queue, COMPLETED, name)
    return reader.withStat(path, (stat) => {
      if (stat === undefined) return
      const bytes = ZNODE_BYTES + path.length + stat.dataLength
      all.push({ state: 'completed', path, order: stat.ctime, czxid: stat.czxid, bytes })
    })
  })
  return all.sort((left, right) => left.czxid - right.czxid)
}

/** @returns `undefined` if the job is not kept. */
export async function fetchCompleted(
  session: Coordinator,
  path: string,
): Promise<CompletedItem | undefined> {
  const found = await fetchZnode(session, path)
  if (found === undefined) return undefined
  const { ctime } = found.stat
  const stored = parseCompletion(found.data)
  const { data, id, key, priority = 0, attempts = 0, progress, result, error } = stored
  return {
    value: data,
    data,
    id,
    key,
    path,
    priority,
    state: 'completed',
    result,
    ...(progress !== undefined && { progress }),
    attempts,
    createdAt: dateOf(stored.createdAt ?? ctime),
    startedAt: dateOf(stored.startedAt ?? ctime),
    completedAt: dateOf(ctime),
    dueAt: undefined,
    failedAt: undefined,
    error,
    stack: undefined,
  }
}

/**
 * Deletes completed jobs with few requests, and resolves with their number. If another process has
 * deleted one job of a request, the others stay.
 */
export async function deleteCompleted(
  session: Coordinator,
  jobs: readonly ScannedCompletion[],
  signal?: AbortSignal,
): Promise<number> {
  const multis = multisOf(
    session,
    [],
    jobs.map(({ path }) => op.delete(path)),
  )
  const results = await Promise.all(
    Array.from(multis, (ops) => session.patient.multi(ops, { signal }).catch(unlessGone)),
  )
  return results.reduce((sum, each) => sum + (each?.length ?? 0), 0)
}
