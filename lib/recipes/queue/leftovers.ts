/**
 * Compacts the queues that no process uses any more. A process that exits right after a queue's
 * last job leaves the log and the values behind, and a queue for one user may never be used again.
 */
import { joinPath } from '../../core/protocol/path.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { INTERRUPTED, SESSION_ENDED, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { perPath } from '../common/per-path.js'
import { fetchChildren, fetchStat } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { parseZnodeName } from '../log/log-znodes.js'
import { OpenQueue } from './stored/open-queue.js'

/** The pause before each pass, and after each queue. */
const PASS_MS = 30_000
const QUEUE_MS = 30
/** A larger log has jobs, because its writer has compacted it while they ended. */
const LOG_BYTES_MAX = 8 * 1024 * 1024
const LOG_ZNODES_MAX = 5000

/** The `pzxid` of a log, and the number of passes that have found it. */
type Sighting = readonly [pzxid: number, passes: number]

/** Until the session ends, looks at the queues at the children of `parent`. */
export function sweepLeftovers(session: Coordinator, parent: string): void {
  withoutContext(() => sweep(session, parent)).catch(
    ignoring('wait for the next look at unused queues', SESSION_ENDED),
  )
}

async function sweep(session: Coordinator, parent: string): Promise<never> {
  const ignored = ignoring('look for unused queues', 'NO_AUTH', INTERRUPTED)
  for (let before = new Map<string, Sighting>(); ;) {
    await sleep(session, PASS_MS)
    const found = new Map<string, Sighting>()
    for (const name of (await fetchChildren(session, parent).catch(ignored)) ?? []) {
      const sighting = await visit(session, joinPath(parent, name), before.get(name)).catch(ignored)
      if (sighting !== undefined) found.set(name, sighting)
      await sleep(session, QUEUE_MS)
    }
    before = found
  }
}

/** Opens the queue once, if its log is unchanged since the last pass. It then compacts itself. */
async function visit(
  session: Coordinator,
  path: string,
  last: Sighting | undefined,
): Promise<Sighting | undefined> {
  if (session.draining || perPath(session, OpenQueue, 'namespace').get(path)) return undefined
  const log = joinPath(path, 'log')
  const stat = await fetchStat(session, log)
  if (stat === null || stat.numChildren > LOG_ZNODES_MAX) return undefined
  const passes = last?.[0] === stat.pzxid ? last[1] + 1 : 1
  if (passes === 2 && (await mayBeEmpty(session, log))) OpenQueue.of(session, path)
  return [stat.pzxid, passes]
}

async function mayBeEmpty(session: Coordinator, log: string): Promise<boolean> {
  const names = await fetchChildren(session, log)
  if (!names.some((name) => parseZnodeName(name)?.role === 'batch')) return false
  const stats = await Promise.all(names.map((name) => fetchStat(session, joinPath(log, name))))
  return stats.reduce((sum, stat) => sum + (stat?.dataLength ?? 0), 0) <= LOG_BYTES_MAX
}
