/**
 * Notices a leader that saves nothing. Only the leader's process makes the regular backups, and
 * without the option `archive` it cannot know that it should. So the processes that have the option
 * check that the heartbeats in the archive keep changing. That compares no clocks.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ignoring } from '../api/ignored-errors.js'
import type { Status } from '../session/handle.js'
import type { ArchiveEnv } from './archive-env.js'
import { readArchiveReport } from './archive-report.js'
import { Listing } from './listing.js'
import type { DirectoryRef } from './moving-directory.js'

const CHECK_MS = 300_000

interface WatchedLeader {
  readonly leader: number | undefined
  /** The monotonic time of the next check. */
  nextAt: number
  /** The names of the heartbeats at the last listing. */
  heartbeats?: string
}

export class LeaderCheck {
  readonly #dir: DirectoryRef
  readonly #env: ArchiveEnv
  readonly #onFailure: (reason: string) => void
  #watched: WatchedLeader | undefined

  constructor(dir: DirectoryRef, env: ArchiveEnv, onFailure: (reason: string) => void) {
    this.#dir = dir
    this.#env = env
    this.#onFailure = onFailure
  }

  /**
   * Starts a check if one is due. Call this method about once a second, with a status only while
   * an established leader runs in another process.
   */
  tick(status: Status | undefined): void {
    if (status === undefined) return (this.#watched = undefined)
    const [{ leader }, now] = [status, this.#env.clock.mono()]
    if (this.#watched === undefined || this.#watched.leader !== leader)
      this.#watched = { leader, nextAt: now + CHECK_MS }
    if (now < this.#watched.nextAt) return
    this.#watched.nextAt = now + CHECK_MS
    // A failed listing shows nothing about the leader, and the next check lists again.
    this.#check(this.#watched, status).catch(ignoring('check that the leader saves'))
  }

  async #check(watched: WatchedLeader, status: Status): Promise<void> {
    const { id, adopted, voters, leader } = status
    // Listing a directory archive starts a child process, so the observers of a distant leader
    // leave the check to the voters.
    const votes = [id, ...adopted].some((each) => voters.includes(each))
    if (!votes && !existsSync(join(this.#dir.path, `${leader}.db`))) return
    // A leader that has written a report has the option, and counts its own failures.
    if ((await readArchiveReport(this.#dir.path, status)) !== undefined) return
    const { files } = new Listing(await this.#env.files.list())
    const heartbeats = files.flatMap(({ kind, name }) => (kind === 'alive' ? name : [])).join()
    if (watched === this.#watched && heartbeats === watched.heartbeats)
      this.#onFailure(
        `the leader, member ${leader}, has written nothing there for at least ${CHECK_MS / 60_000} minutes. Check that its process has the option \`archive\`, sees the same files there as this one, and reports no failure itself`,
      )
    watched.heartbeats = heartbeats
  }
}
