/**
 * Notices a leader that saves nothing. Only the leader's process saves, and if it lacks the option
 * `archive`, it cannot know that it should. So the processes that have the option check on it.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { HOST_FAULTS, ignoring } from '../api/ignored-errors.js'
import type { Status } from '../session/handle.js'
import type { ArchiveEnv } from './archive-env.js'
import { readArchiveReport } from './archive-report.js'
import type { ArchiveReport } from './archive-report.js'
import type { DirectoryRef } from './moving-directory.js'

/** Longer than a report stays valid, so that the report of an earlier process does not count. */
const CHECK_MS = 300_000

interface Checker {
  /** Builds a report from a listing of the archive. Never rejects. */
  fetchReport(): Promise<ArchiveReport>
  onFailure(reason: string): void
}

export class LeaderCheck {
  readonly #dir: DirectoryRef
  readonly #clock: ArchiveEnv['clock']
  readonly #checker: Checker
  /** The present leader, and the monotonic time of its next check. */
  #watched: { readonly leader: number | undefined; nextAt: number } | undefined

  constructor(dir: DirectoryRef, clock: ArchiveEnv['clock'], checker: Checker) {
    this.#dir = dir
    this.#clock = clock
    this.#checker = checker
  }

  /**
   * Starts a check if one is due. Call this method about once a second, with a status only while
   * an established leader runs in another process.
   */
  tick(status: Status | undefined): void {
    if (status === undefined) return (this.#watched = undefined)
    const [{ leader }, now] = [status, this.#clock.mono()]
    if (this.#watched === undefined || this.#watched.leader !== leader)
      this.#watched = { leader, nextAt: now + CHECK_MS }
    if (now < this.#watched.nextAt) return
    this.#watched.nextAt = now + CHECK_MS
    this.#check(status).catch(ignoring('check that the leader saves', HOST_FAULTS))
  }

  async #check(status: Status): Promise<void> {
    const [watched, { id, adopted, voters, leader }] = [this.#watched, status]
    // Listing a directory archive starts a child process, so the observers of a distant leader
    // leave the check to the voters.
    const votes = [id, ...adopted].some((each) => voters.includes(each))
    if (!votes && !existsSync(join(this.#dir.path, `${leader}.db`))) return
    // A leader that has written a report has the option, and counts its own failures.
    if ((await readArchiveReport(this.#dir.path, status)) !== undefined) return
    if (watched !== this.#watched) return
    const { lastBackup, failure } = await this.#checker.fetchReport()
    if (watched !== this.#watched || (lastBackup !== undefined && failure === undefined)) return
    this.#checker.onFailure(
      `${failure ?? 'it has no backup'}. Check that all processes have the same option \`archive\`, above all that of the leader, member ${leader}`,
    )
  }
}
