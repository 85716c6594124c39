/**
 * Housekeeping of the SQLite database, in steps of a few milliseconds. It moves the WAL into the
 * database and deletes old data: the trimmed part of the log, and old and unfinished snapshots.
 *
 * SQLite's automatic checkpoint is turned off, because it would run inside a commit and make that
 * commit a hundred times slower.
 *
 * SQLite writes each page that a deletion frees. So under load, each append deletes trimmed rows
 * itself (`reclaimPages`) and reuses the freed pages in the same transaction. Each page is then
 * written only once.
 *
 * A file that is mostly free is rebuilt with VACUUM (`shrink`). SQLite's incremental vacuum would
 * need such a rebuild of each existing database first, and adds pages to ordinary commits.
 */
import type Database from 'better-sqlite3'
import { Log } from '../logging/log.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { checkpoint, FORMAT_VERSION } from './database-file.js'
import { batchId } from './recovery.js'
import type { Position } from './position-row.js'
import { codeOf } from './storage-error.js'

const log = new Log('storage')

/** Size of the WAL from which a checkpoint is worthwhile. */
const CHECKPOINT_BYTES = 2 * 1024 * 1024
/** Size of the WAL at which a write does a checkpoint before it returns. */
const CHECKPOINT_BYTES_MAX = 32 * 1024 * 1024
/**
 * Pages that a commit writes besides its rows: the changed B-tree leaves and the `position` row.
 */
const PAGES_PER_COMMIT = 3
/** Log rows deleted in one step. */
const LOG_ROWS_PER_STEP = 512
/**
 * An append of at least this many rows means that the replica is under load (see `reclaimPages`).
 */
const LOAD_ROWS = 16
/**
 * The load counts as over after this many idle calls of `step` without an append of at least
 * `LOAD_ROWS` rows.
 */
const QUIET_STEPS = 50
/** The log needs about this much again and again, so a file with less free space keeps its size. */
const SHRINK_FREE_BYTES_MIN = 48 * 1024 * 1024
/**
 * Writes wait while the used pages are copied. So with more of them, only a start shrinks the file.
 */
const SHRINK_USED_BYTES_MAX = 32 * 1024 * 1024
/** After these errors, SQLite has rolled the VACUUM back, and no sync has failed. */
const ROLLED_BACK = /^SQLITE_(FULL|NOMEM|CORRUPT|IOERR_(WRITE|NOMEM))$/

export class Housekeeping {
  readonly #database: Database.Database
  readonly #onCheckpoint: () => void
  readonly #pageCount: Database.Statement
  readonly #freePages: Database.Statement
  readonly #trimEnd: Database.Statement
  readonly #trimLog: Database.Statement
  readonly #deadSnapshots: Database.Statement
  readonly #lastBatch: Database.Statement
  readonly #deleteBatch: Database.Statement
  readonly #deleteSnapshot: Database.Statement
  readonly #pageBytes: number
  /** Approximate bytes in the WAL since the last checkpoint. */
  #walBytes: number = 0
  #pendingBytes: number = 0
  /** True if there may be old data to delete. */
  #hasGarbage: boolean = true
  /**
   * Idle calls of `step` left until the write load counts as over. Each large append resets it to
   * `QUIET_STEPS`.
   */
  #stepsUntilQuiet: number = 0
  /**
   * The base of the log before its last trim. `step` deletes the rows up to this zxid even under
   * load, which limits the size of the file.
   */
  #formerBase: Zxid = 0

  /** @param onCheckpoint  Called when the whole WAL has been moved into the database. */
  constructor(database: Database.Database, onCheckpoint: () => void) {
    this.#database = database
    this.#onCheckpoint = onCheckpoint
    this.#pageBytes = Number(database.pragma('page_size', { simple: true }))
    this.#pageCount = database.prepare('PRAGMA page_count').pluck()
    this.#freePages = database.prepare('PRAGMA freelist_count').pluck()
    this.#trimEnd = database
      .prepare('SELECT zxid FROM log WHERE zxid <= ? ORDER BY zxid LIMIT 1 OFFSET ?')
      .pluck()
    this.#trimLog = database.prepare('DELETE FROM log WHERE zxid <= ?')
    this.#deadSnapshots = database
      .prepare('SELECT number FROM snapshot WHERE number <> ? ORDER BY number')
      .pluck()
    this.#lastBatch = database
      .prepare('SELECT id FROM snapshot_node WHERE id >= ? AND id < ? ORDER BY id DESC LIMIT 1')
      .pluck()
    this.#deleteBatch = database.prepare('DELETE FROM snapshot_node WHERE id = ?')
    this.#deleteSnapshot = database.prepare('DELETE FROM snapshot WHERE number = ?')
  }

  /** Size of the whole database, including the part that is still in the WAL. */
  get databaseBytes(): number {
    return Number(this.#pageCount.get()) * this.#pageBytes
  }

  /** Must be called when data has become obsolete, so that `step` looks for it. */
  addGarbage(): void {
    this.#hasGarbage = true
  }

  get hasGarbage(): boolean {
    return this.#hasGarbage
  }

  /** Must be called when the log is trimmed. */
  trimmed(formerBase: Zxid): void {
    this.#formerBase = formerBase
    this.addGarbage()
  }

  /**
   * Frees pages for a large append to reuse: deletes up to `rows` rows from the trimmed part of the
   * log, unless enough pages are free already. Runs in the append's transaction.
   */
  reclaimPages(base: Zxid, rows: number, bytes: number): void {
    if (rows < LOAD_ROWS) return
    this.#stepsUntilQuiet = QUIET_STEPS
    if (this.#hasGarbage && this.#freeBytes < bytes) this.#deleteTrimmed(base, rows)
  }

  /** Records bytes written in the current transaction, to estimate the size of the WAL. */
  wrote(bytes: number): void {
    this.#pendingBytes += bytes
  }

  /**
   * Called after each commit. Limits the size of the WAL even if `step` is never called.
   *
   * @param mustSurviveWal  True if the commit must be readable even after the loss of the WAL.
   */
  afterWrite(mustSurviveWal: boolean = false): void {
    this.countCommit()
    if (mustSurviveWal || this.isWalFull) this.#checkpoint()
  }

  /** Replaces `afterWrite` for a commit that is not synced yet. */
  countCommit(): void {
    this.#walBytes += PAGES_PER_COMMIT * this.#pageBytes + this.#pendingBytes
    this.#pendingBytes = 0
  }

  get isWalFull(): boolean {
    return this.#walBytes >= CHECKPOINT_BYTES_MAX
  }

  /**
   * Deletes a little old data in the current transaction, for a disk that is too slow for `step`.
   */
  deleteSome(position: Position, openSnapshots: ReadonlyMap<number, unknown>): void {
    if (!this.#hasGarbage) return
    const freeBytes = this.#freeBytes
    this.#deleteTrimmed(position.base, LOG_ROWS_PER_STEP)
    this.#deleteDead(position, openSnapshots)
    this.wrote(Math.max(this.#freeBytes - freeBytes, 0))
  }

  /** Does one small piece of work. Returns false if there is none for now. */
  step(position: Position, openSnapshots: ReadonlyMap<number, unknown>): boolean {
    if (this.#walBytes >= CHECKPOINT_BYTES) {
      this.#checkpoint()
      return true
    }
    if (!this.#hasGarbage) return false
    const isQuiet = this.#stepsUntilQuiet === 0
    const upTo = isQuiet ? position.base : Math.min(position.base, this.#formerBase)
    const freeBytes = this.#freeBytes
    if (this.#deleteTrimmed(upTo, LOG_ROWS_PER_STEP)) {
      this.wrote(this.#freeBytes - freeBytes)
    } else if (!this.#deleteDead(position, openSnapshots)) {
      if (isQuiet) this.#hasGarbage = false
      else this.#stepsUntilQuiet -= 1
      if (isQuiet && openSnapshots.size === 0) this.shrink(SHRINK_USED_BYTES_MAX)
      return false
    }
    this.afterWrite()
    return true
  }

  /**
   * Gives the free pages back to the file system, if they are most of the file. This is an ordinary
   * transaction, so a crash loses nothing. It needs room for the used pages in memory and in the
   * WAL. Without that room, the next attempt follows the next snapshot.
   */
  shrink(usedBytesMax: number): void {
    const freeBytes = this.#freeBytes
    const usedBytes = this.databaseBytes - freeBytes
    if (freeBytes < Math.max(SHRINK_FREE_BYTES_MIN, usedBytes) || usedBytes > usedBytesMax) return
    this.#checkpoint()
    try {
      this.#database.exec('VACUUM')
      log.debug('%s has given back %d bytes', this.#database.name, freeBytes)
    } catch (error) {
      if (!ROLLED_BACK.test(codeOf(error))) throw error
      log.debug('%s cannot be shrunk: %s', this.#database.name, codeOf(error))
    }
    this.#checkpoint()
    // SQLite truncates the WAL only at the next commit, and an idle replica has none.
    this.#database.pragma(`user_version = ${FORMAT_VERSION}`)
  }

  get #freeBytes(): number {
    return Number(this.#freePages.get()) * this.#pageBytes
  }

  #checkpoint(): void {
    checkpoint(this.#database)
    this.#walBytes = 0
    this.#onCheckpoint()
  }

  #deleteTrimmed(upTo: Zxid, rows: number): boolean {
    const end = this.#trimEnd.get(upTo, rows - 1) as number | undefined
    return this.#trimLog.run(end ?? upTo).changes > 0
  }

  /**
   * Deletes one batch of an obsolete snapshot, the last one first, and finally the snapshot's own
   * row. While that row exists, its number is not used again.
   */
  #deleteDead({ snapshot }: Position, openSnapshots: ReadonlyMap<number, unknown>): boolean {
    const dead = (this.#deadSnapshots.all(snapshot) as number[]).find(
      (each) => !openSnapshots.has(each),
    )
    if (dead === undefined) return false
    const batch = this.#lastBatch.get(batchId(dead, 0), batchId(dead + 1, 0)) as number | undefined
    if (batch === undefined) this.#deleteSnapshot.run(dead)
    else this.#deleteBatch.run(batch)
    return true
  }
}
