/**
 * Creates the directory of `join` if it is missing, and checks which other users may write to it.
 */
import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  mkdirSync,
  openSync,
  readdirSync,
  realpathSync,
  statSync,
} from 'node:fs'
import type { Stats } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { accessErrorOf } from '../storage/file-access.js'
import { giveDirectory } from '../platform/file-owner.js'
import { HAS_FILE_MODES } from '../platform/system.js'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { keepOutOfGit } from './gitignore.js'
import { checkNotWorldWritable, closeToOthers, octal } from './other-users.js'

const PRIVATE = 0o700
/** The usual mode of a new directory. The system removes the bits of the process's umask. */
const DEFAULT_MODE = 0o777
/** The bits of a directory such as /tmp: it is sticky, and everybody may write to it. */
const COMMON = 0o1002

/**
 * Creates the directory with access only for this user. Creates missing parents with the process's
 * default mode. Closes the files of an existing directory to other users.
 *
 * @returns The path without symbolic links, so that a link and its target are the same directory.
 * @throws ZooKeeperError STORAGE if the directory cannot be created, `dir` is not a directory, or
 *   other users could change the data.
 */
export function makeDirectory(dir: string): string {
  try {
    const isNew = !existsSync(resolve(dir))
    makeWithParents(resolve(dir), PRIVATE)
    if (isNew) keepOutOfGit(dir)
    const real = realpathSync(dir)
    if (!statSync(real).isDirectory()) throw new Error(`ENOTDIR: ${real} is not a directory`)
    checkNotWorldWritable(real)
    closeToOthers(real)
    return real
  } catch (error) {
    const reason = reasonOf(error)
    throw unusable(dir, accessErrorOf(resolve(dir), error)?.message ?? reason, error)
  }
}

/**
 * Creates a deleted directory again, with its former group and mode, so that the same users can
 * share it. Root also restores its owner.
 */
export function recreateDirectory(
  dir: string,
  { uid, gid, mode }: Pick<Stats, 'uid' | 'gid' | 'mode'>,
): void {
  if (existsSync(dir)) return
  makeWithParents(dir, PRIVATE)
  if (!HAS_FILE_MODES) return
  try {
    // The owner of the parent could replace the new directory by a link.
    const created = openSync(dir, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)
    try {
      fchownSync(created, -1, gid)
      fchmodSync(created, mode & 0o7777)
      giveDirectory(dir, created, uid)
    } finally {
      closeSync(created)
    }
  } catch (error) {
    // This user is not in that group, or another user's process has just created the directory.
    ignore(error, 'restore the group of a directory', UNWRITABLE, 'EINVAL')
  }
}

/**
 * Creates a directory and its missing parents. `mkdirSync` with `recursive` is not used, because it
 * never returns where the system refuses a new entry with ENOENT, as in /proc.
 */
function makeWithParents(path: string, mode: number): void {
  if (tryMakeDirectory(path, mode)) return
  makeWithParents(dirname(path), DEFAULT_MODE)
  if (!tryMakeDirectory(path, mode))
    throw new Error(`ENOENT: the file system refuses to create the directory ${path}`)
}

/** @returns false if a parent is missing; true if the directory was created or existed before. */
function tryMakeDirectory(path: string, mode: number): boolean {
  try {
    mkdirSync(path, { mode })
    return true
  } catch (error) {
    const code = codeOf(error)
    if (code === 'EEXIST') return true
    if (code === 'ENOENT' && dirname(path) !== path) return false
    throw error
  }
}

/**
 * @throws ZooKeeperError STORAGE if a new ensemble would start in a directory of all users, such as
 *   the /tmp of a container.
 */
export function checkNotCommon(dir: string): void {
  // Windows has no POSIX permission bits.
  if (process.geteuid === undefined) return
  const { mode } = statSync(dir)
  if ((mode & COMMON) !== COMMON || hasOwnDatabase(dir, process.geteuid())) return
  const reason = `it is common to all users (mode ${octal(mode)}); use a directory of its own, in a place where nothing deletes old files`
  throw unusable(dir, reason, undefined)
}

function hasOwnDatabase(dir: string, user: number): boolean {
  return readdirSync(dir).some((name) => {
    return /^\d+\.db$/.test(name) && statSync(join(dir, name)).uid === user
  })
}

function unusable(dir: string, reason: string, cause: unknown): ZooKeeperError {
  return new ZooKeeperError('STORAGE', `directory ${dir} cannot be used: ${reason}`, { cause })
}
