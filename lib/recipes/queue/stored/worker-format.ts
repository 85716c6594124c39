/**
 * The znodes that show the workers of `open`: an ephemeral `<session>-<number>` for each call of
 * `work`, below `/zookeeper/workers/<the queue's escaped path>`. They are not below the queue,
 * because programs and scripts notice that an empty queue's znode is deleted, and export that path.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { ignoring, READ_REFUSED } from '../../../app/api/ignored-errors.js'
import { nameOf, parentOf } from '../../../core/protocol/path.js'
import { WORKERS_PATH, isWorkerPath } from '../../../core/protocol/workers-path.js'
import { fetchChildren, fetchStat } from '../../common/reads.js'

/** Returns the parent of a queue's workers, as a path of `session.whole`. */
export function workersFolderOf({ scope }: Coordinator, queue: string): string {
  return `${WORKERS_PATH}/${scope.toTreePath(queue).replaceAll('%', '%25').replaceAll('/', '%2F')}`
}

/** Both paths are of the whole tree. @returns `undefined` unless the path is that of a worker. */
export function queueOfWorker(path: string): string | undefined {
  if (!isWorkerPath(path)) return undefined
  return nameOf(parentOf(path)).replaceAll('%2F', '/').replaceAll('%25', '%')
}

export async function countWorkers(session: Coordinator, queue: string): Promise<number> {
  const stat = await fetchStat(session.whole, workersFolderOf(session, queue)).catch(
    ignoring('count the workers of a queue', READ_REFUSED),
  )
  return stat?.numChildren ?? 0
}

/** Returns the names of the children of `parent`, and of the queues there that have a worker. */
export async function fetchQueueNames(
  session: Coordinator,
  parent: string,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const [stored, folders = []] = await Promise.all([
    fetchChildren(session, parent, signal),
    fetchChildren(session.whole, WORKERS_PATH, signal).catch(
      ignoring('list workers', READ_REFUSED),
    ),
  ])
  const prefix = `${nameOf(workersFolderOf(session, parent))}%2F`
  const names = new Set(stored)
  const others = folders
    .filter((folder) => folder.startsWith(prefix) && !folder.includes('%2F', prefix.length))
    .map((folder) => folder.slice(prefix.length).replaceAll('%25', '%'))
    .filter((name) => !names.has(name))
  // The folder outlives its last worker for a while.
  const counts = await Promise.all(others.map((name) => countWorkers(session, `${parent}/${name}`)))
  return [...stored, ...others.filter((_, at) => counts[at]! > 0)]
}
