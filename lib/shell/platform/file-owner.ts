/**
 * Lets root use a directory of another user, as a script under `sudo` does. That user could not use
 * a file or socket of root, so root gives each new one to that user. The user of the process never
 * changes.
 *
 * The other user controls the names in the directory, and may replace one by a link at any time. So
 * root changes the owner only of what it has just created, through a descriptor.
 */
import fs from 'node:fs'
import type { Stats } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { shellQuote } from '../../core/base/shell-quote.js'
import { UNREADABLE, UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { HAS_PROC } from './system.js'

const GROUP_WRITES = 0o020
const OTHERS_WRITE = 0o002
const GROUP_OR_OTHERS_WRITE = 0o022
const STICKY = 0o1000
const DATABASE = /^\d+\.db$/

export interface Owner {
  readonly uid: number
  readonly gid: number
}

function isRoot(): boolean {
  return process.geteuid?.() === 0
}

/**
 * Returns the user who gets root's new files in `dir`: the owner of the databases there or,
 * before the first database, of the directory. `undefined` if this process is not root, or keeps
 * its files. It does so if all databases are root's, before the first database of a directory that
 * is anybody's, and in a sticky directory, whose users do not trust each other.
 */
export function ownerFor(dir: string): Owner | undefined {
  if (!isRoot()) return undefined
  const directory = fs.statSync(dir)
  if (isOnlyRoots(directory) || (directory.mode & STICKY) !== 0) return undefined
  const databases = fs
    .readdirSync(dir)
    .filter((name) => DATABASE.test(name))
    // `join` would resolve a `..` in `dir` without following the link before it.
    .flatMap((name) => fs.lstatSync(`${dir}/${name}`, { throwIfNoEntry: false }) ?? [])
  if (databases.length === 0 && (directory.mode & OTHERS_WRITE) !== 0) return undefined
  const others = (databases.length === 0 ? [directory] : databases).filter(({ uid }) => uid !== 0)
  return others.find(({ uid }) => uid === directory.uid) ?? others[0]
}

/** Gives a file that this process has just created at `path` to the user of `ownerFor`, if any. */
export function giveFile(path: string, file: number): void {
  if (!isRoot()) return
  try {
    if (isOnlyRoots(fs.statSync(dirname(path)))) return
    inDirectory(dirname(path), 0, (dir) => {
      const owner = ownerFor(dir)
      if (owner === undefined) return
      const name = join(dir, basename(path))
      const created = fs.fstatSync(file)
      // Otherwise the path has led to another directory when the file was created.
      if (isOnlyName(fs.lstatSync(name), created))
        give(name, created, owner, (uid, gid) => fs.fchownSync(file, uid, gid))
    })
  } catch (error) {
    keepAfter(error)
  }
}

/**
 * Calls `use` with a name of the new socket at `temporary`, and with a function that gives the
 * socket to the user of `ownerFor`, if any. A socket has no descriptor for `fchown`. So the name
 * goes through a descriptor of the socket's private folder, in which only root can change names.
 */
export function withNewSocket(
  temporary: string,
  use: (socket: string, giveSocket: () => void) => void,
): void {
  if (!isRoot() || isOnlyRoots(fs.statSync(dirname(dirname(temporary)))))
    return use(temporary, () => undefined)
  inDirectory(dirname(temporary), fs.constants.O_NOFOLLOW, (folder) => {
    const socket = join(folder, basename(temporary))
    const found = fs.lstatSync(socket)
    if (found.isSymbolicLink() || found.nlink > 1) throw new Error(`${temporary} was replaced`)
    use(socket, () => {
      try {
        const owner = isOnlyRoots(fs.statSync(folder)) ? ownerFor(`${folder}/..`) : undefined
        if (owner === undefined || !found.isSocket()) return
        give(socket, fs.lstatSync(socket), owner, (user, gid) => fs.lchownSync(socket, user, gid))
      } catch (error) {
        keepAfter(error)
      }
    })
  })
}

/** Gives a directory that this process has just created to its former owner, if this is root. */
export function giveDirectory(dir: string, descriptor: number, uid: number): void {
  // The owner of the parent could have renamed another directory to this name.
  if (!isRoot() || uid === 0 || fs.readdirSync(nameOf(descriptor, dir)).length > 0) return
  const created = fs.fstatSync(descriptor)
  give(dir, created, { uid, gid: created.gid }, (user, gid) => fs.fchownSync(descriptor, user, gid))
}

/** True if `found` is the file `created`, and that file has no other name. */
export function isOnlyName(
  found: Pick<Stats, 'dev' | 'ino' | 'nlink'>,
  created: Pick<Stats, 'dev' | 'ino'>,
): boolean {
  return found.dev === created.dev && found.ino === created.ino && found.nlink === 1
}

/**
 * Returns the advice for a file of root in a directory of this user; otherwise the empty string. It
 * is safe at any time, because it deletes nothing, follows no link, and takes nothing from root.
 */
export function leftByRootAdvice(path: string): string {
  const user = process.geteuid?.()
  try {
    const dir = fs.realpathSync.native(dirname(path))
    const file = fs.lstatSync(path)
    if (user === 0 || file.uid !== 0 || fs.statSync(dir).uid !== user) return ''
    return `. A process of root, such as a script under sudo, has created it. Delete nothing, but give the files back: sudo chown -hR ${user} ${shellQuote(file.isDirectory() ? path : dir)}`
  } catch (error) {
    ignore(error, 'find the owner of a file', UNREADABLE)
    return ''
  }
}

/** True if no other user can change the names in that directory. */
export function isOnlyRoots({ uid, mode }: Stats): boolean {
  return uid === 0 && (mode & GROUP_OR_OTHERS_WRITE) === 0
}

function give(
  name: string,
  created: Stats,
  owner: Owner,
  chown: (uid: number, gid: number) => void,
): void {
  // A file that a group shares keeps that group.
  chown(owner.uid, (created.mode & GROUP_WRITES) === 0 ? owner.gid : -1)
  try {
    fs.accessSync(name, fs.constants.R_OK | fs.constants.W_OK)
  } catch (error) {
    // Without the capability CAP_DAC_OVERRIDE, root cannot use the files of others.
    if (codeOf(error) !== 'EACCES') throw error
    chown(created.uid, created.gid)
  }
}

/**
 * Root keeps its file if it lacks CAP_CHOWN, if its user namespace lacks the other user, or if the
 * file system has no owners. Other errors are thrown.
 */
function keepAfter(error: unknown): void {
  const refusals: readonly string[] = [...UNWRITABLE, 'EINVAL']
  if (!refusals.includes(codeOf(error) ?? '')) throw error
  ignore(error, "give a file to the directory's user", UNWRITABLE, 'EINVAL')
}

/** Calls `use` with a name of the directory that no rename can redirect, where /proc offers one. */
function inDirectory(dir: string, flags: number, use: (name: string) => void): void {
  const descriptor = fs.openSync(dir, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY | flags)
  try {
    use(nameOf(descriptor, dir))
  } finally {
    fs.closeSync(descriptor)
  }
}

function nameOf(descriptor: number, dir: string): string {
  if (!HAS_PROC) return dir
  const name = `/proc/self/fd/${descriptor}`
  try {
    fs.statSync(name)
    return name
  } catch (error) {
    // /proc is hidden, or Node's permission model forbids it.
    ignore(error, 'name a directory by its descriptor', UNREADABLE)
    return dir
  }
}
