/**
 * Deletes the databases that stopped workers have left in observers' slots, if a running replica of
 * the directory has all their txns. docs/internals/directories.md has the rule.
 */
import { readdirSync, statSync } from 'node:fs'
import { Log } from '../api/log.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { DatabaseSummary } from '../../core/replica/start-rule.js'
import { instanceIdsOf } from '../../shell/directory/instance-file.js'
import { LISTED_IDS, databasePathOf, lockPathOf } from '../../shell/directory/slots.js'
import { rmSync } from '../../shell/platform/files.js'
import { isThere, removeDatabase, walPathOf } from '../../shell/storage/database-file.js'
import { summaryOf } from '../../shell/storage/database-summary.js'
import { ackedGenerationPathOf } from '../../shell/storage/generation.js'
import { SlotLock } from '../../shell/storage/slot-lock.js'
import { performance, setTimeout } from '../../shell/time/real-time.js'
import { openLiveState } from './live-state.js'
import type { LiveStatus } from './live-state.js'

const log = new Log('slots')

/** How long to wait for an answer, and for the adoption of a voter that has just exited. */
const WAIT_MS = 5000
const PAUSE_MS = 50

/**
 * Call it after workers have exited for good. Never rejects: in doubt, the files stay.
 *
 * @param since  When the reload or scaling began, in ms since 1970. A database that has not been
 *   written since then is not a leftover of it, and stays.
 */
export async function removeSpareDatabases(dir: string, since: number): Promise<void> {
  try {
    const end = performance.now() + WAIT_MS
    while (!(await tryToRemove(dir, since)) && performance.now() < end)
      await new Promise<void>((resolve) => setTimeout(resolve, PAUSE_MS))
  } catch (error) {
    log.failure(error, 'the spare databases of %s cannot be removed', dir)
  }
}

/** Returns false if a later attempt may delete more, because a handover has not finished. */
async function tryToRemove(dir: string, since: number): Promise<boolean> {
  const live = await openLiveState(dir, undefined, { timeout: WAIT_MS })
  if (live === undefined) return true
  const running = await live.statuses().finally(() => live.close())
  const isMain = (id: number): boolean => running.some((status) => isMainSlot(dir, id, status))
  const stored = readdirSync(dir)
    .flatMap((name) => /^(\d+)\.db$/.exec(name)?.[1] ?? [])
    .map(Number)
  const stopped = stored
    .filter((id) => !isMain(id) && ![...running, ...live.silent()].some((each) => each.id === id))
    .filter((id) => wasWrittenSince(databasePathOf(dir, id), since))
  if (stopped.length === 0) return true
  const mains = running.filter(({ id, state }) => state && isMain(id) && stored.includes(id))
  if (mains.length === 0) return false
  const hasKept = stopped.map((id) => removeIfSpare(dir, id, mains)).includes(false)
  // A voter that was just adopted applies the end of its log only once there is a leader.
  return !hasKept || mains.some(({ established }) => established)
}

/** True for the slot of a voter, of a listed member, or the main slot of an instance. */
function isMainSlot(dir: string, id: number, { voters, ensemble }: LiveStatus): boolean {
  if (voters.includes(id)) return true
  if (ensemble.kind === 'instance') return id === instanceIdsOf(dir).id
  return ensemble.kind === 'listed' && id < LISTED_IDS
}

function wasWrittenSince(path: string, since: number): boolean {
  return [path, walPathOf(path)].filter(isThere).some((file) => statSync(file).mtimeMs >= since)
}

/** The lock file and the pid file stay, because they may have to prove the exit (slot-death.ts). */
function removeIfSpare(dir: string, id: number, mains: readonly LiveStatus[]): boolean {
  const path = databasePathOf(dir, id)
  const lock = new SlotLock(lockPathOf(dir, id))
  if (!lock.tryAcquire()) return false
  try {
    const summary = summaryOf(path)
    const isSpare =
      summary !== undefined &&
      mains.some(({ clusterId, state }) => isCoveredBy(summary, clusterId, state?.zxid))
    log.debug('%s ends at %s, and is %s', path, summary?.last, isSpare ? 'deleted' : 'kept')
    if (!isSpare) return false
    removeDatabase(path)
    rmSync(ackedGenerationPathOf(path), { force: true })
    return true
  } finally {
    lock.release()
  }
}

/** True if a database adds nothing to a replica of that cluster that has applied `zxid`. */
export function isCoveredBy(summary: DatabaseSummary, clusterId: string, zxid: Zxid = 0): boolean {
  if (summary.hasVote || summary.mismatch !== undefined) return false
  return summary.last === 0 || (summary.clusterId === clusterId && summary.last <= zxid)
}
