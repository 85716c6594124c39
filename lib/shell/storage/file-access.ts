/**
 * Permissions of the files that this library creates: access for this user only, and for the
 * directory's group if that group may write to the directory. If the mode of an existing file or
 * directory keeps this process from using it, the error says how to fix that.
 */
import { randomBytes } from 'node:crypto'
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  statSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { giveFile, leftByRootAdvice } from '../platform/file-owner.js'
import { linkSync, openSync, rmSync } from '../platform/files.js'
import { HAS_FILE_MODES } from '../platform/system.js'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { StorageError, codeOf } from './storage-error.js'

const GROUP_WRITES = 0o020
const STICKY = 0o1000
const HOST_FAULTS = /^(ENOSPC|EDQUOT|ENOMEM|EIO)$/
const REFUSED = /^(EACCES|EPERM|EROFS)$/

export const PERMISSIONS_ADVICE =
  "With Node's --permission, a replica needs --allow-worker and --allow-addons, and --allow-fs-read and --allow-fs-write for its directory"

/**
 * Creates a file of a data directory, and opens it for writing. Root gives it to the directory's
 * user (../platform/file-owner.ts).
 */
export function openNewFile(path: string): number {
  const file = openOwnFile(path)
  try {
    giveFile(path, file)
    return file
  } catch (error) {
    closeSync(file)
    rmSync(path, { force: true })
    throw error
  }
}

/** Creates a file of this user, and opens it for writing. Its mode does not depend on the umask. */
export function openOwnFile(path: string): number {
  const file = openSync(path, 'wx', 0o600)
  try {
    setAccess(path, file)
    return file
  } catch (error) {
    closeSync(file)
    throw error
  }
}

/** Sets the mode and the group of a file that this process has just created at `path`. */
export function setAccess(path: string, file: number): void {
  if (HAS_FILE_MODES) fchmodSync(file, giveToGroupOf(dirname(path), file) ? 0o660 : 0o600)
}

/**
 * Creates an empty file if it is missing, before SQLite would do so with a mode that depends on the
 * umask.
 *
 * The file is created under a temporary name, closed, and then linked to `path`. Closing it after
 * the link could drop a POSIX lock that this process has taken on it meanwhile (slot-lock.ts).
 *
 * @throws The error of the system if no file can be created, or a resource or the disk fails.
 *   SQLite would fail too, but does not tell the cause.
 */
export function createFile(path: string): void {
  if (existsSync(path)) return
  const own = `${path}.${randomBytes(4).toString('hex')}`
  try {
    // Windows needs no link, and could not delete it once another process has opened `path`.
    closeSync(openNewFile(HAS_FILE_MODES ? own : path))
    if (HAS_FILE_MODES) linkSync(own, path)
  } catch (error) {
    // Either another process created the file first, or the file system has no modes or hard links.
    // In the second case SQLite creates the file.
    const isFinal =
      (error as NodeJS.ErrnoException).syscall === 'open' || HOST_FAULTS.test(codeOf(error))
    if (isFinal && !existsSync(path)) throw error
    ignore(error, 'create a file for SQLite', 'EEXIST', UNWRITABLE)
  } finally {
    removeIfPossible(own)
  }
}

/** A file that stays is empty, and nothing reads it. */
function removeIfPossible(path: string): void {
  try {
    rmSync(path, { force: true })
  } catch (error) {
    ignore(error, 'delete a temporary name', UNWRITABLE)
  }
}

/**
 * Returns the id of the file's group if that group may write to the file; otherwise `undefined`.
 */
export function groupOf(path: string): number | undefined {
  const { mode, gid } = statSync(path)
  return (mode & GROUP_WRITES) === 0 ? undefined : gid
}

/**
 * @throws StorageError if the file exists but this process may not write to it. SQLite would only
 *   report an I/O error.
 */
export function checkWritable(path: string): void {
  try {
    closeSync(openSync(path, 'r+'))
  } catch (error) {
    const refusal = accessErrorOf(path, error)
    if (refusal !== undefined) throw refusal
  }
}

/**
 * If missing permissions on `path` explain `cause`, returns an error that names them; otherwise
 * `undefined`.
 */
export function accessErrorOf(path: string, cause: unknown): StorageError | undefined {
  const code = codeOf(cause)
  if (code === 'ERR_ACCESS_DENIED')
    return new StorageError(
      'STORAGE',
      `Node denies access to ${path}. ${PERMISSIONS_ADVICE}`,
      cause,
    )
  // Every SQLite error is examined, because SQLite does not say whether permissions are the reason.
  if (!REFUSED.test(code) && !code.startsWith('SQLITE')) return undefined
  const problem = findProblem(path)
  return problem === undefined ? undefined : new StorageError('STORAGE', problem, cause)
}

function findProblem(path: string): string | undefined {
  const parents = parentsOf(path)
  for (const parent of parents) {
    // With the dot at the end, the check fails only if the parent is a directory that this process
    // may not enter.
    const code = refusalOf(`${parent}/.`, constants.X_OK)
    if (code !== undefined) return `${code}: ${demand('enter', parent)}`
  }
  const found = [path, ...parents.reverse()].find((each) => existsSync(each)) ?? path
  const code = refusalOf(found, constants.R_OK | constants.W_OK)
  if (code === 'EROFS') return `EROFS: ${found} is on a read-only file system`
  return code === undefined ? undefined : `${code}: ${demand('read and write', found)}`
}

/** All ancestor directories of `path`, the root first. */
function parentsOf(path: string): string[] {
  const parent = dirname(path)
  return parent === path ? [] : [...parentsOf(parent), parent]
}

/**
 * Tests access to `path`. Returns the error code if permission is denied; otherwise `undefined`.
 */
function refusalOf(path: string, mode: number): string | undefined {
  try {
    accessSync(path, mode)
    return undefined
  } catch (error) {
    const code = codeOf(error)
    return REFUSED.test(code) ? code : undefined
  }
}

function demand(what: string, path: string): string {
  if (!HAS_FILE_MODES) return `this account must be allowed to ${what} ${path}`
  const { uid, gid, mode } = statSync(path)
  const groups = process.getgroups?.().join(', ')
  const bits = (mode & 0o7777).toString(8).padStart(4, '0')
  return (
    `user ${process.geteuid?.()} (groups ${groups}) must be allowed to ${what} ${path}, ` +
    `which belongs to user ${uid} (group ${gid}) and has mode ${bits}${leftByRootAdvice(path)}`
  )
}

/**
 * Gives the file to the directory's group. Returns false if that group may not write to the
 * directory, if the directory is sticky (its users do not share their files), or if `fchown` fails.
 */
function giveToGroupOf(dir: string, file: number): boolean {
  const { mode, gid } = statSync(dir)
  if ((mode & (GROUP_WRITES | STICKY)) !== GROUP_WRITES) return false
  try {
    fchownSync(file, -1, gid)
    return true
  } catch (error) {
    // This user is not in the directory's group, so the group of the file stays unchanged.
    ignore(error, 'change the group of a file', UNWRITABLE, 'EINVAL')
    return false
  }
}
