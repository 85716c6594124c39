/** Checks the znodes of a queue: they hold its jobs, and an empty queue has none. */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { childrenOf } from '../../../../lib/recipes/common/reads.js'
import { ReplicaSource } from '../../../../lib/recipes/log/replica-source.js'
import { JobCopy } from '../../../../lib/recipes/queue/stored/job-copy.js'
import type { JobTable } from '../../../../lib/recipes/queue/table/job-table.js'
import { contentsOf } from '../queue/contents.js'
import type { ChangeReader } from './changes.js'

/** Within this time, an empty queue deletes its znodes, and an unused one its watches. */
export const REST_MS = 45_000

/** True if the session is that of a replica, and has all batches. */
export function canLoad(
  { hasWholeTree, alive, scope }: Coordinator,
  { zxid }: ChangeReader,
): boolean {
  return hasWholeTree && alive && scope.state.lastZxid >= zxid
}

/** Loads the table as a new process would. */
export function loadedProblem(
  session: Coordinator,
  queue: string,
  replayed: JobTable,
): string | undefined {
  const log = { session, path: `${queue}/log`, kind: 'queue' } as const
  const copy = new JobCopy({ ...log, source: new ReplicaSource(log) })
  const [loaded, wanted] = [contentsOf(copy.read()), contentsOf(replayed)]
  copy.close()
  if (loaded === wanted) return undefined
  let at = 0
  while (loaded[at] === wanted[at]) at += 1
  const partOf = (text: string): string => text.slice(Math.max(at - 150, 0), at + 50)
  return `the loaded table has …${partOf(loaded)}…, but the replayed one …${partOf(wanted)}…`
}

/**
 * Names the znodes that an empty queue must not have. Apache ZooKeeper deletes an empty folder only
 * once a minute.
 */
export function strayIn(session: Coordinator, queue: string): string | undefined {
  const names = childrenOf(session, queue).flatMap((name) => {
    if (name.startsWith('segment-')) return name
    return name === 'rate' ? [] : childrenOf(session, `${queue}/${name}`)
  })
  return names.length > 0 ? `the empty queue has the znodes ${names.join(', ')}` : undefined
}
