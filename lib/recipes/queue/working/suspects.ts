/**
 * The *suspects* of all queues: the jobs that a crash has interrupted, and that have not succeeded
 * since. They share one folder, so that a verdict needs no other queue's jobs. It has a child for
 * each queue, named by a hash, because an ACL may hide the queue's path. That child has:
 *
 * - `<owner>`: the *record* of a consuming owner (owners.ts), with the ephemeral `alive`. Without
 *   that, it stands for the owner's jobs until a worker of the queue logs their crash.
 * - `job-<number>-<createdAt>`: the *mark* of a suspect. Its data is the czxid of the last record
 *   that it has replaced.
 *
 * A write to the shared folder itself, the *trace*, stands for suspects that have no znode. A job
 * without a mark is never convicted, so a refused write spares jobs.
 */
import { nameOf, parentOf } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignore, ignoring, isOneOf } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import { shortName } from '../../../app/api/short-name.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { withParent } from '../../common/parents.js'
import type { Stat } from '../../common/persistent-watch.js'
import { fetchChildren, fetchStat, fetchZnode } from '../../common/reads.js'
import { withReserve } from '../../common/reserve.js'
import { inSlices } from '../../common/slices.js'
import type { Job } from '../table/job.js'

const CRASHES_PATH = '/zookeeper/crashes'
const MARK_PREFIX = 'job-'
/** More marks might not fit into one multi. */
const MARKS_MAX = 1000
/** Beyond this number of suspects, those that are older than `KEEP_MS` are deleted. */
const KEPT_COUNT = 100
const KEEP_MS = 86_400_000
const REFUSED = ['NO_AUTH', 'QUOTA_EXCEEDED'] as const

/** A record or a mark. */
interface Entry {
  readonly path: string
  readonly stat: Stat
}

/** What the queues of a session share. */
class Shared {
  scanning: Promise<Entry[]> | undefined
  hasPruned = false
}

/** The znodes of one queue. */
export class Suspects {
  readonly #session: Coordinator
  readonly #folder: string

  constructor(session: Coordinator, queue: string) {
    this.#session = session.whole
    this.#folder = `${CRASHES_PATH}/${shortName(session.scope.toTreePath(queue), 0)}`
  }

  /** Creates the record of an owner, unless that is refused. */
  async register(owner: string): Promise<void> {
    const [session, record] = [this.#session, `${this.#folder}/${owner}`]
    const ops = [op.create(record, ''), op.create(`${record}/alive`, '', { ephemeral: true })]
    try {
      await withParent(session, this.#folder, () => session.patient.multi(ops))
    } catch (error) {
      if (!isOneOf(error, REFUSED)) throw error
    }
    const shared = session.context.of(Shared)
    if (!shared.hasPruned)
      prune(session).catch(ignoring('delete old suspects', 'NO_NODE', REFUSED, INTERRUPTED))
    shared.hasPruned = true
  }

  unregister(owner: string): void {
    const record = `${this.#folder}/${owner}`
    this.#session.patient
      .multi([op.delete(`${record}/alive`), op.delete(record)])
      .catch(ignoring('delete the record of an owner', 'NO_NODE', REFUSED, INTERRUPTED))
  }

  /** Resolves with the names of the owners that have a record, and of the marks. */
  async list(): Promise<{ readonly owners: string[]; readonly marks: ReadonlySet<string> }> {
    const names = await fetchChildren(this.#session, this.#folder).catch((error: unknown) => {
      if (isOneOf(error, REFUSED)) return []
      throw error
    })
    return { owners: names.filter((name) => !isMark(name)), marks: new Set(names.filter(isMark)) }
  }

  /**
   * Replaces the record of an owner that is gone by the marks of its jobs.
   *
   * @param marks A result of `list`.
   * @returns false if another process has changed these znodes meanwhile.
   */
  async replace(owner: string, jobs: readonly Job[], marks: ReadonlySet<string>): Promise<boolean> {
    const [session, record] = [this.#session, `${this.#folder}/${owner}`]
    try {
      const stat = await fetchStat(session, record)
      if (stat === null) return false
      // Somebody has deleted the queue's log, or this process does not see the owner yet.
      if (stat.numChildren > 0) return true
      if (jobs.length > MARKS_MAX) this.trace()
      const writes = jobs.slice(0, MARKS_MAX).map((job) => {
        const [path, data] = [this.#pathOf(job), String(stat.czxid)]
        return marks.has(markOf(job)) ? op.setData(path, data) : op.create(path, data)
      })
      await withReserve('temporary', this.#folder, (reserving) =>
        session.patient.multi([...writes, op.delete(record), ...reserving]),
      )
    } catch (error) {
      if (isOneOf(error, 'NO_NODE', 'NODE_EXISTS')) return false
      if (!isOneOf(error, REFUSED)) throw error
      if (jobs.length > 0) this.trace()
    }
    return true
  }

  /** Sends its request at once, so a later write of the session need not wait for it. */
  trace(): void {
    this.#session.patient
      .setData(CRASHES_PATH, '')
      .catch(ignoring('write the trace of a crash', 'NO_NODE', REFUSED, INTERRUPTED))
  }

  /** Call this after the job's success. */
  clear(job: Job): void {
    this.#session.patient
      .delete(this.#pathOf(job))
      .catch(ignoring('delete the mark of a job', 'NO_NODE', REFUSED, INTERRUPTED))
  }

  /**
   * True unless it is certain that no other job has caused the job's last crash. Never rejects.
   *
   * @param isFresh True if other sessions may have died too, without having expired yet. The caller
   *   must then look for those of its own queue first.
   */
  async hasOthers(job: Job, startedAt: number, isFresh: boolean): Promise<boolean> {
    const [session, ownPath] = [this.#session, this.#pathOf(job)]
    try {
      const [own, entries] = await Promise.all([fetchZnode(session, ownPath), scan(session)])
      // This crash has left no mark, or the clock was set back.
      if (own === undefined || own.stat.mtime < startedAt) return true
      const isRecent = ({ mtime, mzxid }: Stat): boolean =>
        mtime >= startedAt || mzxid > own.stat.mzxid
      const isSuspect = ({ path, stat }: Entry): boolean => {
        if (isMark(nameOf(path))) return path !== ownPath && isRecent(stat)
        // The pzxid of a record tells when its session has ended.
        if (stat.numChildren === 0) return stat.pzxid > Number(String(own.data))
        const isOwn = nameOf(path).startsWith(ownerPrefixOf(session))
        return isFresh && !isOwn && parentOf(path) !== this.#folder
      }
      if (entries.some(isSuspect)) return true
      // The trace is read last, because it is written before a suspect is deleted.
      const trace = await fetchStat(session, CRASHES_PATH)
      return trace === null || (trace.version > 0 && isRecent(trace))
    } catch (error) {
      ignore(error, 'look for the suspects of a crash', REFUSED, INTERRUPTED)
      return true
    }
  }

  #pathOf(job: Job): string {
    return `${this.#folder}/${markOf(job)}`
  }
}

/** The beginning of the names of a session's consuming owners. */
export function ownerPrefixOf(session: Coordinator): string {
  return `${session.current.id.toString(36)}_`
}

/** Numbers start again in an empty queue. */
export function markOf({ number, createdAt }: Job): string {
  return `${MARK_PREFIX}${number}-${createdAt}`
}

function isMark(name: string): boolean {
  return name.startsWith(MARK_PREFIX)
}

/** Reads all records and marks. The jobs of one crash share these reads. */
function scan(session: Coordinator): Promise<Entry[]> {
  const shared = session.context.of(Shared)
  const readAll = async (): Promise<Entry[]> => {
    const entries: Entry[] = []
    await inSlices(session, await fetchChildren(session, CRASHES_PATH), async (name) => {
      for (const entry of await scanQueue(session, `${CRASHES_PATH}/${name}`)) entries.push(entry)
    })
    return entries
  }
  return (shared.scanning ??= readAll().finally(() => (shared.scanning = undefined)))
}

async function scanQueue(session: Coordinator, folder: string): Promise<Entry[]> {
  const entries: Entry[] = []
  let isWhole = true
  await inSlices(session, await fetchChildren(session, folder), async (name) => {
    const path = `${folder}/${name}`
    const stat = await fetchStat(session, path)
    if (stat !== null) entries.push({ path, stat })
    // Marks that the listing lacks may have replaced the record.
    else if (!isMark(name)) isWhole = false
  })
  return isWhole ? entries : scanQueue(session, folder)
}

/** Deletes old suspects: dead letters, removed jobs, and the owners of abandoned queues. */
async function prune(session: Coordinator): Promise<void> {
  if ((await session.getAllChildrenNumber(CRASHES_PATH)) <= KEPT_COUNT) return
  const zxidOf = ({ stat }: Entry): number => Math.max(stat.mzxid, stat.pzxid)
  const old = (await scan(session))
    .filter(({ stat }) => stat.numChildren === 0)
    .sort((left, right) => zxidOf(right) - zxidOf(left))
    .slice(KEPT_COUNT)
    .filter(({ stat }) => stat.mtime < session.clock.wall() - KEEP_MS)
  if (old.length > 0) await session.patient.setData(CRASHES_PATH, '')
  await inSlices(session, old, ({ path, stat }) =>
    session.patient
      .delete(path, stat.version)
      .catch(ignoring('delete a suspect', 'NO_NODE', 'BAD_VERSION', REFUSED, INTERRUPTED)),
  )
}
