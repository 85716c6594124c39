/**
 * Applies the rule of blame.ts to a job that a worker has taken after a crash, before its function
 * is called.
 *
 * If the crash may make a dead letter while other jobs are under suspicion too, the verdict stays
 * *open*: the job waits until the sessions that have died with it have expired, and healthy jobs
 * have had time to finish. The worker that takes it next decides.
 */
import { dateOf } from '../../common/date.js'
import { logJob } from '../stored/debug-log.js'
import { failureNote } from '../stored/notes.js'
import { bytesOf } from './attempt.js'
import type { Attempt } from './attempt.js'
import { afterCrash } from './blame.js'
import { maySucceedLate } from './late-results.js'
import { countsCrash } from './owners.js'
import { Suspects } from './suspects.js'

/** A verdict stays open for this long, or for two session timeouts. */
const OPEN_MS_MIN = 60_000

/** What the program must learn of a job that has not run. */
export interface Verdict {
  readonly error: Error
  readonly isDead: boolean
}

/**
 * False if the job may run at once.
 *
 * @param deaths With 1, a job is given up whatever has caused its crash.
 */
export function needsVerdict({ job: { crash, crashes } }: Attempt, deaths: number): boolean {
  if (crash === undefined || crash.stage === 'closed') return false
  return deaths === 1 || (crashes > 1 && deaths < Infinity)
}

/**
 * Ends the attempt with a backoff or a dead letter. Resolves with `undefined` if the job was lost,
 * cancelled or replaced meanwhile.
 */
export async function judge(attempt: Attempt, deaths: number): Promise<Verdict | undefined> {
  const { job, run, holder } = attempt
  const { crashes: count, createdAt, number } = job
  const { stage, survivals, startedAt } = job.crash!
  const reason = reasonOf(count, survivals)
  const isPending = maySucceedLate(attempt)
  const isAlone = deaths === 1 || stage === 'alone'
  const hasOtherSuspects =
    !isAlone &&
    (count < deaths || isPending || (await hasOthers(attempt, startedAt, stage === 'new')))
  if (!attempt.isHeld) return undefined
  const seed = `${holder.session.scope.toTreePath(holder.queue.path)} ${number} ${createdAt}`
  const next = afterCrash({ count, hasOtherSuspects, seed }, deaths)
  const note = failureNote(reason)
  if (next === 'dead') {
    logJob(holder.queue, job, 'is given up: %s', reason)
    return (await attempt.bury(note)) ? { error: new Error(reason), isDead: true } : undefined
  }

  const isOpen = count >= deaths && (stage === 'new' || isPending)
  const waitMs = isOpen ? Math.max(OPEN_MS_MIN, 2 * holder.session.timeout) : Math.ceil(next)
  const until = isOpen ? 'until the other suspects have had time to finish' : `for ${waitMs} ms`
  logJob(holder.queue, job, 'backs off %s: %s', until, reason)
  const write = attempt.end(['backOff', bytesOf(note), number, run.id, waitMs, isOpen], note)
  if ((await write.result) !== true) return undefined
  const { jobs, shiftMs } = holder.queue.copy.table
  const dueAt = dateOf((jobs.get(number) ?? job).dueAt - shiftMs).toJSON()
  return { error: new Error(`${reason}, so it waits until ${dueAt}`), isDead: false }
}

async function hasOthers(
  { job, run, holder: { session, queue } }: Attempt,
  startedAt: number,
  isFresh: boolean,
): Promise<boolean> {
  const isForeign = (other = run): boolean => other.owner !== run.owner && countsCrash(other)
  if (isFresh && [...queue.copy.table.running].some((other) => isForeign(other.run))) return true
  return new Suspects(session, queue.path).hasOthers(job, startedAt, isFresh)
}

function reasonOf(count: number, survivals: number): string {
  if (survivals === 0)
    return `${count === 1 ? '1 process has' : `${count} processes have`} died while processing this item`
  const sessions = count === 1 ? '1 session has' : `${count} sessions have`
  return `${sessions} expired while processing this item. In ${survivals} of these cases the process is known to have lived on: it was blocked or cut off for longer than 'sessionTimeout'`
}
