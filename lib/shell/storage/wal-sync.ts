/**
 * Syncs the commits that SQLite does not sync itself, and removes one whose sync has failed.
 *
 * The rule: nothing that a failed sync covered reaches the database file. After such a failure, the
 * system may return other bytes than were written. SQLite's recovery would notice that, because it
 * verifies each frame. A checkpoint verifies nothing, and SQLite runs one whenever a connection
 * closes. better-sqlite3 cannot turn that off. Two independent things stop that checkpoint:
 *
 * - `discard` cuts the commit's frames off the WAL. The checkpoint then fails when it reads the
 *   first of them, and SQLite keeps the WAL. It has copied only synced frames, as if it had
 *   crashed.
 * - A checkpoint begins with a sync of the WAL, and Linux reports a failure once to each descriptor
 *   that was open. SQLite's own descriptor is not synced in between, so the checkpoint gets that
 *   report. This also holds if the truncation fails, or if the thread is terminated and runs no
 *   code.
 *
 * See `walCheckpoint` and `sqlite3WalClose` in SQLite's source, and section 3.1 of
 * https://sqlite.org/howtocorrupt.html.
 */
import { closeSync, fsyncSync, ftruncateSync } from 'node:fs'
import { assert } from '../../core/base/assert.js'
import { openSync } from '../platform/files.js'
import { closeAfterSyncs, syncInBackground } from './sync-thread.js'

export class WalSync {
  /**
   * Each thread has its own descriptor, so that neither consumes the other's report of a failure.
   */
  readonly #file: number
  readonly #backgroundFile: number
  /** Where the commit that is not on the disk begins, as an offset in the WAL. */
  #unsyncedFrom: number | undefined
  #hasFailed = false

  /** SQLite must have the WAL open. It has no locks on that file, so `close` drops none. */
  constructor(walPath: string) {
    this.#file = openSync(walPath, 'r+')
    try {
      this.#backgroundFile = openSync(walPath, 'r')
    } catch (error) {
      closeSync(this.#file)
      throw error
    }
  }

  /** True if the last commit may be missing on the disk, so that no checkpoint may run. */
  get isUnsynced(): boolean {
    return this.#unsyncedFrom !== undefined
  }

  /** Resolves when the commit that SQLite has just written at this offset is on the disk. */
  async sync(offset: number): Promise<void> {
    assert(!this.isUnsynced, 'a commit must be on the disk before the next one begins')
    this.#unsyncedFrom = offset
    try {
      await syncInBackground(this.#backgroundFile)
    } catch (error) {
      this.#hasFailed = true
      throw error
    }
    if (!this.#hasFailed) this.#unsyncedFrom = undefined
  }

  /** Blocks until the last commit is on the disk. Does nothing after a failure, which is final. */
  finish(): void {
    if (!this.isUnsynced || this.#hasFailed) return
    this.#hasFailed = true
    fsyncSync(this.#file)
    this.#hasFailed = false
    this.#unsyncedFrom = undefined
  }

  /** Removes the last commit unless it is on the disk. SQLite must close the database next. */
  discard(): void {
    if (this.#unsyncedFrom !== undefined) ftruncateSync(this.#file, this.#unsyncedFrom)
  }

  close(): void {
    try {
      closeSync(this.#file)
    } finally {
      closeAfterSyncs(this.#backgroundFile)
    }
  }
}
