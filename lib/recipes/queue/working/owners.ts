/**
 * The *owner* of a running job is a session that takes jobs. It has an ephemeral among the znodes
 * of the log, so a process sees both at one point in time. No name is used twice, and the ephemeral
 * is created before the owner's first job is taken. So a running job without it has lost its owner
 * for good, and any worker may log that as a crash.
 */
import { joinPath } from '../../../core/protocol/path.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { withParent } from '../../common/parents.js'
import { peekStat } from '../../common/reads.js'
import { withQuotaReserve } from '../../common/reserve.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { afterCrash } from './blame.js'
import type { OpenQueue } from '../stored/open-queue.js'
import type { Expire } from '../table/commands.js'
import type { JobTable } from '../table/job-table.js'
import type { Job } from '../table/job.js'

const PREFIX = 'owner-'

export function ownerPath({ path }: ReadableLog, owner: string): string {
  return joinPath(path, PREFIX + owner)
}

/**
 * Resolves with the name of a new owner.
 *
 * @param session A session that does not resume.
 */
export async function createOwner(session: Coordinator, log: ReadableLog): Promise<string> {
  const [id, number] = session.uniqueId()
  const owner = `${id.toString(36)}_${number.toString(36)}`
  const creation = op.create(ownerPath(log, owner), '', { ephemeral: true })
  await withParent(session, log.path, () =>
    withQuotaReserve(log.path, (reserving) => session.patient.multi([creation, ...reserving])),
  )
  return owner
}

/** False unless this process sees that the owner is gone. */
export function isGone(log: ReadableLog, owner: string): boolean {
  return log.source.isExact && peekStat(log.session, ownerPath(log, owner)) === null
}

/** True if the queue has several owners. */
export function hasRivals({ session, path, source }: ReadableLog): boolean {
  if (!source.isExact || !peekStat(session, path)) return false
  const { children } = session.local.getChildrenSync(path)
  return children.filter((name) => name.startsWith(PREFIX)).length > 1
}

/** Returns the running jobs whose owners are gone. */
export function orphansOf(log: ReadableLog, table: JobTable): Job[] {
  const known = new Map<string, boolean>()
  return [...table.running].filter(({ run }) => {
    const { owner } = run!
    if (!known.has(owner)) known.set(owner, isGone(log, owner))
    return known.get(owner)
  })
}

/**
 * Returns the command that counts the crash of an orphan, and its note. Any other job that has
 * crashed during this attempt may have been the cause. So may one that is running, because its
 * session may not have expired yet.
 */
export function expiryOf(table: JobTable, job: Job, deaths: number): [Expire, string | undefined] {
  const { id, startedAt } = job.run!
  const count = job.crashes + 1
  const hasOtherSuspects = deaths > 1 && (table.running.size > 1 || table.lastCrashAt > startedAt)
  const seed = job.createdAt + job.number
  const next = afterCrash({ count, lastAt: 0, hasOtherSuspects, seed }, deaths)
  const backoffMs = next === 'dead' ? 0 : Math.ceil(next)
  const dueAt = dateOf(table.time - table.shiftMs + backoffMs).toJSON()
  const error = `${crashReason(count)}, so it waits until about ${dueAt}`
  const note = backoffMs > 0 ? JSON.stringify({ error }) : undefined
  const bytes = note === undefined ? 0 : Buffer.byteLength(note)
  return [['expire', bytes, job.number, id, backoffMs, !hasOtherSuspects], note]
}

/** Lets a call remove a job that is listed as waiting, although no worker has logged its crash. */
export function freeIfOrphan({ log, writes }: OpenQueue, { number, run }: Job): boolean {
  if (run === undefined || !isGone(log, run.owner)) return false
  void writes.send(['expire', 0, number, run.id, 0, false])
  return true
}

export function crashReason(count: number): string {
  return `${count === 1 ? '1 process has' : `${count} processes have`} died while processing this item`
}
