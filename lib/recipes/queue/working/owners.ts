/**
 * The *owner* of a running job is a session that takes jobs. It has an ephemeral among the znodes
 * of the log, so a process sees both at one point in time. No name is used twice, and the ephemeral
 * is created before the owner's first job is taken. So a running job without it, an *orphan*, has
 * lost its owner for good, and any worker may log that as a crash.
 */
import { joinPath } from '../../../core/protocol/path.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED, ignore, ignoring, isOneOf } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { withParent } from '../../common/parents.js'
import { peekStat } from '../../common/reads.js'
import { withReserve } from '../../common/reserve.js'
import { sleep } from '../../common/wait-for.js'
import { UNREADABLE } from '../../log/log-copy.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { OWNER_PREFIX, OpenQueue } from '../stored/open-queue.js'
import type { Command } from '../table/commands.js'
import type { JobTable } from '../table/job-table.js'
import type { Job, Run } from '../table/job.js'
import { Suspects, markOf, ownerPrefixOf } from './suspects.js'

/** Begins the names of the owners of `take` and `takeLocked`, whose crashes do not count. */
const MANUAL = 'take-'
/** The pause after an ACL has refused the deletion of an owner. */
const RETRY_MS = 2000

export function ownerPath({ path }: ReadableLog, owner: string): string {
  return joinPath(path, OWNER_PREFIX + owner)
}

/**
 * Resolves with the name of a new owner.
 *
 * @param session A session that does not resume.
 */
export async function createOwner(
  session: Coordinator,
  queue: OpenQueue,
  isConsumer: boolean,
): Promise<string> {
  const { log, path } = queue
  const name = ownerPrefixOf(session) + session.uniqueId()[1].toString(36)
  const owner = isConsumer ? name : MANUAL + name
  const creation = op.create(ownerPath(log, owner), '', { ephemeral: true })
  const outcomes = await Promise.allSettled([
    withParent(session, log.path, () =>
      withReserve('quota', log.path, (reserving) =>
        session.patient.multi([creation, ...reserving]),
      ),
    ),
    isConsumer && new Suspects(session, path).register(owner),
  ])
  const failure = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failure === undefined) return owner
  // Either znode may exist, even after its request has failed.
  void tryDelete(session, queue, owner)
  throw failure.reason
}

/** Call this when the owner's end will be no crash of any job. */
export function forgetOwner(session: Coordinator, queue: string, owner: string): void {
  if (!owner.startsWith(MANUAL) && session.endReason === undefined)
    new Suspects(session, queue).unregister(owner)
}

/** Resolves with false if an ACL has refused the deletion. */
async function tryDelete(session: Coordinator, queue: OpenQueue, owner: string): Promise<boolean> {
  forgetOwner(session, queue.path, owner)
  try {
    await deleteOwn(session, ownerPath(queue.log, owner))
    return true
  } catch (error) {
    ignore(error, 'delete the owner of jobs', 'NO_AUTH', INTERRUPTED)
    return !isOneOf(error, 'NO_AUTH')
  }
}

/** While an ACL keeps an owner with jobs from leaving, it tries again. No worker need be left. */
export function deleteOwner(session: Coordinator, queue: OpenQueue, owner: string): void {
  const hasJobs = ({ running }: JobTable): boolean =>
    [...running].some(({ run }) => run!.owner === owner)
  const leave = async (): Promise<void> => {
    for (let isDeleted = await tryDelete(session, queue, owner); !isDeleted;) {
      await sleep(session, RETRY_MS)
      // The former object may have closed.
      const open = OpenQueue.of(queue.session, queue.path)
      const isNeeded = await open
        .read(hasJobs)
        .catch(ignoring('find the jobs of an owner', UNREADABLE))
      if (isNeeded === false) return
      if (isNeeded === undefined) continue
      void open.writes.send(['leave', owner])
      isDeleted = await tryDelete(session, open, owner)
    }
  }
  withoutContext(leave).catch(ignoring('release the jobs of an owner', INTERRUPTED))
}

/** False unless this process sees that the owner is gone. */
export function isGone(log: ReadableLog, owner: string): boolean {
  return log.source.isExact && peekStat(log.session, ownerPath(log, owner)) === null
}

/** True if another session has an owner. Those of one session share their rests. */
export function hasRivals({ session, path, source }: ReadableLog): boolean {
  if (!source.isExact || !peekStat(session, path)) return false
  const { children } = session.local.getChildrenSync(path)
  const own = OWNER_PREFIX + ownerPrefixOf(session)
  return children.some((name) => name.startsWith(OWNER_PREFIX) && !name.startsWith(own))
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

/** True if the end of that run's owner counts as a crash. */
export function countsCrash({ owner, isExcused }: Run): boolean {
  return isExcused !== true && !owner.startsWith(MANUAL)
}

function expiryOf(number: number, run: Run): Command {
  return countsCrash(run) ? ['expire', number, run.id] : ['release', number, run.id, null]
}

/** Lets a call remove a job that is listed as waiting, although no worker has logged its crash. */
export function freeIfOrphan({ session, path, log, writes }: OpenQueue, job: Job): boolean {
  const { number, run } = job
  if (run === undefined || !isGone(log, run.owner)) return false
  if (countsCrash(run)) new Suspects(session, path).trace()
  void writes.send(expiryOf(number, run))
  return true
}

/** Frees the jobs of owners that are gone, after it has made them suspects. */
export class OrphanSweep {
  /** True while jobs are returning to their places. No later job should be taken meanwhile. */
  isFreeing = false
  readonly #onFreed: () => void
  readonly #session: Coordinator
  readonly #queue: OpenQueue
  /** `queue.ownersGone` as of the last sweep. */
  #swept: number
  #isRunning = false

  /** @param isConsumer True if it begins with the records that earlier owners have left. */
  constructor(session: Coordinator, queue: OpenQueue, isConsumer: boolean, onFreed: () => void) {
    this.#onFreed = onFreed
    this.#session = session
    this.#queue = queue
    this.#swept = isConsumer ? -1 : queue.ownersGone
  }

  /** True if an owner has gone since the last sweep began. */
  get isDue(): boolean {
    return this.#swept !== this.#queue.ownersGone && !this.#isRunning
  }

  /** Call this periodically, because a sweep can fail. */
  check(table: JobTable): void {
    if (this.#isRunning || !this.#queue.log.source.isExact) return
    this.isFreeing = orphansOf(this.#queue.log, table).length > 0
    if (this.isDue || this.isFreeing) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      do {
        this.#swept = this.#queue.ownersGone
        await this.#sweep()
      } while (this.#swept >= 0 && this.#swept !== this.#queue.ownersGone)
    } catch (error) {
      ignore(error, 'log the crashes of jobs', 'NO_AUTH', 'QUOTA_EXCEEDED', INTERRUPTED)
    }
    this.#isRunning = this.isFreeing = false
    this.#onFreed()
  }

  async #sweep(): Promise<void> {
    const { log, path, writes } = this.#queue
    const suspects = new Suspects(this.#session, path)
    const { owners, marks } = await suspects.list()
    const find = (table: JobTable) => {
      const gone = new Map<string, [Job, Run][]>()
      for (const owner of owners) if (isGone(log, owner)) gone.set(owner, [])
      for (const job of orphansOf(log, table)) {
        const run = job.run!
        if (!gone.has(run.owner)) gone.set(run.owner, [])
        gone.get(run.owner)!.push([job, run])
      }
      if (!log.source.isExact) this.#swept = -1
      return gone
    }
    const known = this.#queue.table
    if (known !== undefined && find(known).size === 0) return
    // Only a table that is newer than the listing tells which jobs an owner had.
    const freeing = Array.from(await this.#queue.read(find), async ([owner, runs]) => {
      const jobs = runs.flatMap(([job, run]) => (countsCrash(run) ? job : []))
      if (!owners.includes(owner)) {
        if (jobs.some((job) => !marks.has(markOf(job)))) suspects.trace()
      } else if (!(await suspects.replace(owner, jobs, marks))) return
      await Promise.all(runs.map(([job, run]) => writes.send(expiryOf(job.number, run))))
    })
    await Promise.all(freeing)
  }
}
