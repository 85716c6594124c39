/**
 * Moves the jobs of a queue from the old format (old-format.ts) into its log. Each *step* is one
 * multi with a batch that adopts some jobs, their segment, and the deletion of their old znodes. So
 * neither a crash nor a second process can lose or double a job.
 *
 * All processes go through the jobs in the same order, and no lock is needed: a step fails if
 * another process was faster. The loser waits for as long as that process makes progress.
 */
import { codeOf } from '../../../core/base/kind.js'
import { MULTI_OPERATIONS_MAX } from '../../../core/base/limits.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { ignoring } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { OPERATION_BYTES, multisOf, payloadBytesOf } from '../../common/multis.js'
import type { Stat } from '../../common/persistent-watch.js'
import { fetchTexts, fetchZnode } from '../../common/reads.js'
import { withReserve } from '../../common/reserve.js'
import { inSlices } from '../../common/slices.js'
import { sleep } from '../../common/wait-for.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { RETRY_DELAY_MS_MAX } from '../options/delays.js'
import { logQueue } from '../stored/debug-log.js'
import type { JobWrites } from '../stored/job-writes.js'
import { GROUP_BYTES_MAX, bytesOfParcel, groupsOf, pack } from '../stored/parcels.js'
import type { Packed } from '../stored/parcels.js'
import { FOLDERS, JOB_FOLDERS, roleOf } from './old-format.js'
import { OldQueue } from './old-queue.js'
import type { OldJob, ZnodeSource } from './old-queue.js'

/** The rest of a multi is for the batch, its segments, the reserve and a client's receipt. */
const DELETIONS_MAX = MULTI_OPERATIONS_MAX - 20
/** Another process counts as stopped if it has made no step for this long. */
const QUIET_MS = 500
/** After these errors, the znodes tell what is left to do. */
const RETRIED: readonly unknown[] = [
  'NO_NODE',
  'CONNECTION_LOSS',
  'OUTCOME_UNKNOWN',
  'SESSION_EXPIRED',
]

export interface Converted {
  readonly path: string
  readonly log: ReadableLog
  readonly writes: JobWrites
}

/** Changes with the children of the folders that hold jobs. It is empty without any folder. */
export function fingerprintOf(stats: readonly (Pick<Stat, 'pzxid'> | null | undefined)[]): string {
  return stats.some(Boolean) ? JOB_FOLDERS.map((_, at) => stats[at]?.pzxid).join() : ''
}

export function foldersOf(queue: string): string[] {
  return FOLDERS.map((folder) => joinPath(queue, folder))
}

export class Conversion {
  /** The time of the last sign of progress, by the monotonic clock. */
  progressAt: number = -Infinity
  readonly #queue: Converted
  readonly #session: Coordinator
  readonly #folders: readonly string[]
  /** True from the first step until the folders are deleted. */
  #hasConverted = false

  constructor(queue: Converted) {
    this.#queue = queue
    this.#session = queue.log.session
    this.#folders = foldersOf(queue.path)
  }

  /**
   * Takes one request if the queue has no old folder.
   *
   * @returns The fingerprint of folders that had nothing left to convert.
   * @throws The error of a request, such as `NO_AUTH`.
   */
  async run(): Promise<string> {
    for (;;) {
      try {
        const fingerprint = await this.#fetchFingerprint()
        if (fingerprint === '' || !(await this.#convert())) return fingerprint
      } catch (error) {
        this.#checkRetry(error)
        await sleep(this.#session, QUIET_MS)
      }
    }
  }

  /** Resolves with false if it has found no job. */
  async #convert(): Promise<boolean> {
    const { path } = this.#queue
    const old = new OldQueue(this.#source(), path)
    const { pausedUntil, paths } = await old.readPause()
    if (paths.length > 0) await this.#send(pack([], pausedUntil), paths)
    this.#onProgress()
    await old.scan()
    this.#onProgress()
    if (old.size === 0) {
      await this.#deleteLeftovers().catch(ignoring('delete the old znodes of a queue', 'NO_AUTH'))
      this.#onProgress()
      return false
    }
    logQueue(this.#session, path, 'calls wait while %d stored jobs are converted', old.size)
    while (old.size > 0) {
      const entries = old.next()
      try {
        await this.#adopt(await old.read(entries))
      } catch (error) {
        this.#checkRetry(error)
        if ((await this.#awaitQuiet()) === '') break
        old.putBack(entries)
        await old.scanRecords()
      }
    }
    return true
  }

  async #adopt(jobs: readonly OldJob[]): Promise<void> {
    const session = this.#session
    const requestBytes = payloadBytesOf(session)
    const prefixBytes = OPERATION_BYTES + Buffer.byteLength(session.scope.prefix)
    const sharesOf = (job: OldJob): number[] => {
      const bytes = bytesOfParcel(job)
      const all = job.paths.reduce(
        (sum, path) => sum + prefixBytes + Buffer.byteLength(path),
        bytes,
      )
      return [bytes / GROUP_BYTES_MAX, all / requestBytes, job.paths.length / DELETIONS_MAX]
    }
    for (const group of groupsOf(jobs, sharesOf)) {
      this.#onProgress()
      // Items can share an id's marker. The further records of a job with that many are leftovers.
      const paths = [...new Set(group.flatMap((job) => job.paths))].slice(0, DELETIONS_MAX)
      await this.#send(pack(group, undefined), paths)
    }
    if (jobs.length === 0) await new Promise<void>((resolve) => session.clock.afterTurn(resolve))
    this.#onProgress()
  }

  async #send({ command, payload }: Packed, paths: readonly string[]): Promise<void> {
    const { log, writes } = this.#queue
    this.#hasConverted = true
    const ops: Op[] = paths.map((path) => op.delete(path))
    await withReserve('quota', log.path, async (reserving) => {
      if (reserving.length > 0) await this.#createLog(reserving)
      await writes.sendWith([...ops, ...reserving], command, payload)
    })
  }

  /** A full quota refuses even the parent of the first batch. */
  async #createLog(reserving: readonly Op[]): Promise<void> {
    const { path, source } = this.#queue.log
    if (source.stat !== undefined) return
    await this.#session.patient
      .multi([op.create(path, '', implicitParentOptions()), ...reserving])
      .catch(ignoring('create the log of a queue', 'NODE_EXISTS'))
  }

  /** Deletes the records without a job, and then the folders that hold nothing of a program's. */
  async #deleteLeftovers(): Promise<void> {
    const session = this.#session
    const listings = await session.access.list(this.#folders)
    const ops: Op[] = []
    for (const [at, folder] of FOLDERS.entries())
      await inSlices(session, listings[at]!, (name) => {
        if (roleOf(folder, name) === 'record') ops.push(op.delete(`${this.#folders[at]}/${name}`))
      })
    for (const multi of multisOf(session, [], ops)) {
      await session.patient.multi(multi)
      this.#onProgress()
    }
    const found = await fetchTexts(session, this.#folders)
    // Without a sign of the old format, such as an emptied `items`, the folders are a program's.
    if (!this.#hasConverted && ops.length === 0 && !found[0]?.stat.cversion) return
    this.#hasConverted = false
    const empty = this.#folders.filter((_, at) => {
      const stat = found[at]?.stat
      return stat?.numChildren === 0 && stat.dataLength === 0
    })
    const onError = ignoring('delete an old folder of a queue', 'NO_NODE', 'NOT_EMPTY')
    await Promise.all(empty.map((path) => session.patient.delete(path).catch(onError)))
  }

  /** Throws the error unless a retry can succeed. */
  #checkRetry(error: unknown): void {
    if (this.#session.endReason !== undefined || !RETRIED.includes(codeOf(error))) throw error
  }

  /** Resolves with the fingerprint once other processes have stopped changing it. */
  async #awaitQuiet(): Promise<string> {
    const session = this.#session
    await session.patient.sync(this.#queue.path)
    for (let before; ;) {
      const fingerprint = await this.#fetchFingerprint()
      if (fingerprint === before || fingerprint === '') return fingerprint
      before = fingerprint
      this.#onProgress()
      await sleep(session, QUIET_MS)
    }
  }

  async #fetchFingerprint(): Promise<string> {
    const found = await fetchTexts(this.#session, this.#folders)
    return fingerprintOf(found.map((folder) => folder?.stat))
  }

  #onProgress(): undefined {
    this.progressAt = this.#session.clock.mono()
  }

  #source(): ZnodeSource {
    const session = this.#session
    const reader = session.access.bulkReader()
    return {
      list: (paths) => session.access.list(paths),
      read: (path) => fetchZnode(session, path),
      withStat: (path, use) => reader.withStat(path, use),
      forEach: (values, visit) =>
        inSlices(session, values, visit, { slicesAhead: 3, pause: () => this.#onProgress() }),
      assume: () => ({
        now: session.clock.wall(),
        retryDelayMs: RETRY_DELAY_MS_MAX,
        noteBytesMax: payloadBytesOf(session),
      }),
    }
  }
}
