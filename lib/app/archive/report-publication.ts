/**
 * Makes the report on backups (archive-report.ts) available to the processes that do not save.
 * Those in the leader's directory read a file, and all others list the archive.
 */
import { reasonOf } from '../../core/base/kind.js'
import type { Status } from '../session/handle.js'
import { RENEWAL_MS, writeArchiveReport } from './archive-report.js'
import type { ArchiveReport } from './archive-report.js'
import { Listing, readClaim } from './listing.js'
import type { DirectoryRef } from './moving-directory.js'
import { HEARTBEAT_MS, SILENCE_MS } from './archive-env.js'
import type { ArchiveEnv } from './archive-env.js'

export class ReportPublication {
  /** Resolves when the pending write of the report file has finished. */
  written: Promise<unknown> = Promise.resolve()
  readonly #dir: DirectoryRef
  readonly #env: ArchiveEnv
  #published = ''
  #isWriting = false
  /**
   * A deleted report file is recreated only at the second attempt, so that a running deletion of
   * the directory can finish first.
   */
  #mayCreate = true
  #cached: { readonly report: Promise<ArchiveReport>; readonly at: number } | undefined

  constructor(dir: DirectoryRef, env: ArchiveEnv) {
    this.#dir = dir
    this.#env = env
  }

  /** Writes the file if the report has changed, or is about to expire. */
  publish(status: Status, report: ArchiveReport | undefined): void {
    const period = Math.floor(this.#env.clock.mono() / RENEWAL_MS)
    const text = JSON.stringify([status.leader, period, report])
    if (report === undefined || this.#isWriting || text === this.#published) return
    this.#isWriting = true
    const writing = writeArchiveReport(this.#dir.path, status, report, this.#mayCreate)
    this.written = writing.then((isWritten) => {
      this.#isWriting = false
      this.#mayCreate = !isWritten
      if (isWritten) this.#published = text
    })
  }

  /**
   * Builds a report from a listing of the archive, and caches it for one heartbeat interval. Never
   * rejects.
   */
  fetchReport(clusterId: string | undefined): Promise<ArchiveReport> {
    const at = this.#env.clock.mono()
    if (this.#cached === undefined || at - this.#cached.at >= HEARTBEAT_MS) {
      const failed = (error: unknown): ArchiveReport => ({ failure: reasonOf(error), kept: [] })
      this.#cached = { report: this.#reportOf(clusterId).catch(failed), at }
    }
    return this.#cached.report
  }

  async #reportOf(clusterId: string | undefined): Promise<ArchiveReport> {
    const { files, clock } = this.#env
    const { newestBackup: backup, newestActivity: activity, kept } = new Listing(await files.list())
    if (backup === undefined || activity === undefined) return { kept }
    const owner = (await readClaim(files, activity.generation)).clusterId
    if (owner !== clusterId) return { failure: `it has the data of the ensemble ${owner}`, kept }
    const silentMs = clock.wall() - activity.time
    const failure =
      silentMs > 2 * SILENCE_MS
        ? `the leader has written nothing there for ${Math.round(silentMs / 1000)} s`
        : undefined
    return { lastBackup: backup.name, savedAt: backup.time, failure, kept }
  }
}
