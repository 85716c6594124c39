/**
 * The lock of a slot (one replica's files). It is a separate file that stays locked while the
 * owning process lives.
 *
 * A lock on the database itself is not enough. The POSIX locks of a file vanish when any code in
 * the owning process closes any descriptor of that file, for example a backup script that reads the
 * database. No other code has a reason to open this lock file, and Vivarium opens it only through
 * SQLite. The kernel releases the lock at process exit.
 */
import { randomInt } from 'node:crypto'
import { basename, join } from 'node:path'
import type Database from 'better-sqlite3'
import { sleep } from '../time/sleep.js'
import { whileOpen } from '../platform/files.js'
import { accessErrorOf, createFile } from './file-access.js'
import { fileIdentityOf, isAt } from './file-identity.js'
import type { FileIdentity } from './file-identity.js'
import { whileUnowned } from './inspect-lock.js'
import { connect } from './sqlite.js'
import { StorageError, codeOf, storageErrorOf } from './storage-error.js'

const ATTEMPTS = 6
const PAUSE_MS_MAX = 8

export class SlotLock {
  #path: string
  #database: Database.Database | undefined
  #identity: FileIdentity | undefined

  constructor(path: string) {
    this.#path = path
  }

  /**
   * Takes the lock, with retries for some milliseconds. Two simultaneous attempts can both fail on
   * a free lock, because SQLite locks in stages and each process can block the other's next stage.
   * If the lock is held, all retries fail.
   *
   * @throws StorageError SLOT_TAKEN if another process holds the lock.
   */
  acquire(): void {
    for (let attempt = 1; attempt < ATTEMPTS; attempt += 1) {
      if (this.tryAcquire()) return
      sleep(randomInt(PAUSE_MS_MAX) + 1)
    }
    this.#acquire()
  }

  /** Tries once. Returns false if another process holds the lock or tries at the same moment. */
  tryAcquire(): boolean {
    try {
      this.#acquire()
      return true
    } catch (error) {
      if (error instanceof StorageError && error.code === 'SLOT_TAKEN') return false
      throw error
    }
  }

  #acquire(): void {
    try {
      createFile(this.#path)
      const database = whileOpen(this.#path, 'r+', () => connect(this.#path, { timeout: 0 }))
      this.#database = database
      // Needs no journal file: the transaction only holds the lock and is never committed.
      database.pragma('journal_mode = MEMORY')
      database.exec('BEGIN EXCLUSIVE')
      // If this process may only read the file, SQLite takes no lock and reports that at the first
      // write. This write reveals that case, and is never committed.
      database.pragma('user_version = 1')
      this.#identity = fileIdentityOf(this.#path)
    } catch (error) {
      this.release()
      if (codeOf(error).startsWith('SQLITE_BUSY')) {
        throw new StorageError('SLOT_TAKEN', `${this.#path} is locked by another process`, error)
      }
      throw accessErrorOf(this.#path, error) ?? storageErrorOf(this.#path, error)
    }
  }

  get name(): string {
    return basename(this.#path)
  }

  /**
   * True if the lock is held, but its file in `dir` was deleted or replaced. It then keeps no other
   * process out.
   */
  isMissingIn(dir: string): boolean {
    return this.#database !== undefined && !isAt(join(dir, this.name), this.#identity)
  }

  /**
   * Takes the lock again if its file is missing.
   *
   * @throws StorageError SLOT_TAKEN if another process has been faster. The lock still counts as
   *   missing then.
   */
  renewIn(dir: string): void {
    if (!this.isMissingIn(dir)) return
    const next = new SlotLock(join(dir, this.name))
    next.acquire()
    this.release()
    this.#path = next.#path
    this.#database = next.#database
    this.#identity = next.#identity
  }

  /**
   * Releases the lock. Can be called several times. The file is kept, because removing it could
   * remove another owner's lock.
   */
  release(): void {
    this.#database?.close()
    this.#database = undefined
  }
}

/** True if a living process holds the lock at that path. */
export function isLocked(lockPath: string): boolean {
  try {
    whileUnowned(lockPath, () => undefined)
    return false
  } catch (error) {
    if (error instanceof StorageError && error.code === 'SLOT_TAKEN') return true
    throw error
  }
}
