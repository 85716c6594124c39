/** The error class of storage: the disk failed, or its data is not usable. */
import { closeSync, openSync } from 'node:fs'
import { constants } from 'node:os'
import { dirname } from 'node:path'
import { codeOf as optionalCodeOf, isError, reasonOf } from '../../core/base/kind.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'

export type StorageErrorCode = Extract<
  ErrorCode,
  | 'SLOT_TAKEN'
  | 'FOREIGN_REPLICA'
  | 'NEWER_FORMAT'
  | 'OLDER_FORMAT'
  | 'DAMAGED'
  | 'STORAGE'
  | 'INSTALLATION'
>

/**
 * SLOT_TAKEN: another process or replica holds the files. FOREIGN_REPLICA: they belong to another
 * replica or set of voters. NEWER_FORMAT, OLDER_FORMAT: another version wrote them. DAMAGED: not a
 * valid database of Vivarium. STORAGE: the disk failed. INSTALLATION: SQLite cannot be loaded.
 */
export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageErrorCode

  constructor(code: StorageErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}

/** Turns any error that occurred while `path` was used into a StorageError that names the file. */
export function storageErrorOf(path: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const reason = codeOf(error)
  const lack = reason === 'SQLITE_CANTOPEN' ? lackOfDescriptorsIn(dirname(path)) : undefined
  if (lack !== undefined) return storageErrorOf(path, lack)
  const text = reasonOf(error)
  if (reason === 'INSTALLATION') return new StorageError('INSTALLATION', text, error)
  if (reason.startsWith('SQLITE_BUSY') || reason.startsWith('SQLITE_LOCKED')) {
    return new StorageError('SLOT_TAKEN', `${path} is held by another process`, error)
  }
  if (reason === 'SQLITE_NOTADB') {
    return new StorageError('DAMAGED', `${path} is damaged: ${text}`, error)
  }
  const name = reason === '' || text.includes(reason) ? '' : `${reason}: `
  return new StorageError(
    'STORAGE',
    `${path} cannot be used: ${name}${text}${adviceOn(reason)}`,
    error,
  )
}

/** SQLite does not tell why it cannot open a file. Returns the error if no descriptor is free. */
function lackOfDescriptorsIn(dir: string): unknown {
  try {
    closeSync(openSync(dir, 'r'))
    return undefined
  } catch (error) {
    return /^E[MN]FILE$/.test(codeOf(error)) ? error : undefined
  }
}

function adviceOn(reason: string): string {
  if (/^(ENOSPC|EDQUOT|SQLITE_FULL)/.test(reason))
    return '; make room on its disk, but keep all files of this directory, then start again'
  // SQLite also reports a failed read as corruption. Only the next opening can tell a read error
  // from real corruption, by reading everything again.
  if (/^(EIO|SQLITE_IOERR|SQLITE_CORRUPT)/.test(reason)) return '; check its disk, then start again'
  return ''
}

/** The error code of SQLite or the file system; '' if there is none. */
export function codeOf(error: unknown): string {
  // Node has no name for the error of an exceeded disk quota.
  if (isError(error) && 'errno' in error && error.errno === -constants.errno.EDQUOT) return 'EDQUOT'
  return optionalCodeOf(error) ?? ''
}
