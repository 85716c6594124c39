/**
 * Keeps a replica from starting while its files are copied, without changing any file.
 *
 * A running replica holds an exclusive lock on its lock file (slot-lock.ts), so a shared lock is
 * refused meanwhile. Once granted, the shared lock keeps a replica from starting. A shared lock
 * needs no write permission, and several readers can hold one at the same time.
 */
import type Database from 'better-sqlite3'
import { whileOpen } from '../platform/files.js'
import { exists } from '../platform/presence.js'
import { accessErrorOf } from './file-access.js'
import { connect } from './sqlite.js'
import { StorageError, codeOf, storageErrorOf } from './storage-error.js'

/**
 * Runs `look` while no replica uses the database. A missing lock file (in a copy or backup) counts
 * as unlocked, and is not created. If a replica has started during `look`, the result is discarded.
 *
 * @throws StorageError SLOT_TAKEN if a living process holds the lock, or the lock file was created
 *   during `look`.
 */
export function whileUnowned<T>(lockPath: string, look: () => T): T {
  if (!exists(lockPath)) {
    const found = look()
    if (exists(lockPath)) throw taken(lockPath, undefined)
    return found
  }
  const lock = acquire(lockPath)
  try {
    return look()
  } finally {
    lock.close()
  }
}

function acquire(lockPath: string): Database.Database {
  let database: Database.Database | undefined
  try {
    database = whileOpen(lockPath, 'r', () =>
      connect(lockPath, { readonly: true, fileMustExist: true, timeout: 0 }),
    )
    // The first read takes the lock, and the transaction keeps it.
    database.exec('BEGIN')
    database.prepare('SELECT count(*) FROM sqlite_schema').get()
    return database
  } catch (error) {
    database?.close()
    if (codeOf(error).startsWith('SQLITE_BUSY')) throw taken(lockPath, error)
    throw accessErrorOf(lockPath, error) ?? storageErrorOf(lockPath, error)
  }
}

function taken(lockPath: string, cause: unknown): StorageError {
  return new StorageError('SLOT_TAKEN', `${lockPath} is locked by a living process`, cause)
}
