/**
 * Open descriptors of a replica's database files. The system keeps a deleted file as long as a
 * descriptor refers to it, so these descriptors can read the whole database even after its files
 * were deleted.
 *
 * Closing any descriptor of a file drops this process's POSIX locks on that file. So `close` may be
 * called only while SQLite has no connection to the database, and `open` closes only the
 * descriptors of files that were replaced.
 */
import { closeSync, fstatSync, fsyncSync, mkdtempSync, readSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { openSync, renameSync, rmSync, syncDirectory } from '../platform/files.js'
import { backupPartsOf } from './database-backup.js'
import { writeBackupSync } from './backup-file.js'
import type { WrittenBackup } from './backup-file.js'
import { damagedPathOf, isThere, openDatabase } from './database-file.js'
import { openNewFile } from './file-access.js'
import { fileIdentityOf, isAt } from './file-identity.js'
import type { FileIdentity } from './file-identity.js'
import { readContents } from './recovery.js'

const COPY_BYTES = 1024 * 1024
const DATABASE = ''
const WAL = '-wal'
/** The database is put back last, so that it never appears without its write-ahead log. */
const SUFFIXES = ['.witness', WAL, DATABASE] as const

interface OpenFile {
  readonly suffix: string
  readonly descriptor: number
  readonly identity: FileIdentity | undefined
}

export class DatabaseDescriptors {
  #files: OpenFile[] = []

  /** True from the first `open` on. */
  get isOpen(): boolean {
    return this.#files.length > 0
  }

  /**
   * Call it each time SQLite has opened the database at `path`. If it throws, the former
   * descriptors stay.
   *
   * @param suffixes  The files to open. Default: all.
   */
  open(path: string, suffixes: readonly string[] = SUFFIXES): void {
    const former = this.#files
    const files: OpenFile[] = []
    try {
      for (const suffix of suffixes) {
        const kept = former.find((file) => file.suffix === suffix && isInPlace(path, file))
        // The descriptor comes last, so that an error cannot leak it.
        const file = path + suffix
        files.push(
          kept ?? { suffix, identity: fileIdentityOf(file), descriptor: openSync(file, 'r') },
        )
      }
      this.#files = files
    } finally {
      for (const file of new Set([...former, ...files]))
        if (!this.#files.includes(file)) closeSync(file.descriptor)
    }
  }

  close(): void {
    for (const { descriptor } of this.#files.splice(0)) {
      try {
        closeSync(descriptor)
      } catch (error) {
        // Nothing was written through this descriptor, and it is released even so.
        ignore(error, 'close a file of a database', UNWRITABLE)
      }
    }
  }

  /**
   * Runs the code in which SQLite closes the database. SQLite then moves the write-ahead log into
   * the database and deletes it. That file must not count as missing.
   */
  whileClosing(path: string, close: () => void): void {
    const wal = this.#files.find((file) => file.suffix === WAL && isInPlace(path, file))
    close()
    if (wal === undefined || isInPlace(path, wal) || !isThere(path)) return
    this.#files = this.#files.filter((file) => file !== wal)
    closeSync(wal.descriptor)
  }

  /**
   * True if the database file still has a link in some directory, so it may have been moved but was
   * not deleted.
   */
  get isLinked(): boolean {
    return this.#files.some(
      ({ suffix, descriptor }) => suffix === DATABASE && fstatSync(descriptor).nlink > 0,
    )
  }

  /** Returns the paths beside `path` that no longer lead to the open files. */
  missing(path: string): string[] {
    return this.#missing(path).map(({ suffix }) => path + suffix)
  }

  /**
   * Copies the missing files back to `path`. SQLite must have closed the database.
   *
   * @param beforeRename  Called with the new database file, before it gets its name.
   * @returns The path to which a file was moved that had replaced the database, if there was one.
   */
  putBack(path: string, beforeRename: (copy: string) => void): string | undefined {
    const missing = this.#missing(path)
    if (missing.length === 0) return undefined
    const isReplaced = missing.at(-1)?.suffix === DATABASE && isThere(path)
    const aside = isReplaced ? `${path}.replaced-${Date.now()}` : undefined
    const copy = `${path}.new`
    try {
      for (const { suffix, descriptor } of missing) copyOpenFile(descriptor, copy + suffix)
      if (missing.at(-1)?.suffix === DATABASE) beforeRename(copy)
      for (const { suffix } of missing) {
        if (aside !== undefined && isThere(path + suffix)) renameSync(path + suffix, aside + suffix)
        renameSync(copy + suffix, path + suffix)
      }
      syncDirectory(path)
      // Otherwise the copies would count as replacements if the next opening fails.
      this.open(
        path,
        this.#files.map(({ suffix }) => suffix),
      )
    } finally {
      for (const { suffix } of missing) rmSync(copy + suffix, { force: true })
    }
    return aside
  }

  /**
   * Writes a backup of the open database. It needs free space for a copy of the database beside
   * `file`.
   */
  writeBackup(file: string): WrittenBackup {
    const folder = mkdtempSync(join(dirname(file), '.rescue-'))
    try {
      const copy = join(folder, 'copy.db')
      for (const { suffix, descriptor } of this.#files) copyOpenFile(descriptor, copy + suffix)
      const database = openDatabase(copy)
      try {
        return writeBackupSync(file, backupPartsOf(readContents(database), Date.now()))
      } finally {
        database.close()
      }
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  }

  #missing(path: string): OpenFile[] {
    const missing = this.#files.filter((file) => !isInPlace(path, file))
    const database = missing.find(({ suffix }) => suffix === DATABASE)
    // The replica itself replaces a damaged database (opening.ts).
    return database !== undefined && isAt(damagedPathOf(path), database.identity) ? [] : missing
  }
}

function isInPlace(path: string, { suffix, identity }: OpenFile): boolean {
  return isAt(path + suffix, identity)
}

/** Returns when the copy is on the disk. */
function copyOpenFile(source: number, path: string): void {
  rmSync(path, { force: true })
  const target = openNewFile(path)
  try {
    const chunk = Buffer.allocUnsafe(COPY_BYTES)
    for (let at = 0; ;) {
      const bytes = readSync(source, chunk, 0, COPY_BYTES, at)
      if (bytes === 0) break
      at += writeSync(target, chunk, 0, bytes, at)
    }
    fsyncSync(target)
  } finally {
    closeSync(target)
  }
}
