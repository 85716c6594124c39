/**
 * Keeps the other users of the machine away from the data. A directory's group is no such user if
 * it may write to the directory: that is how several users share one (../storage/file-access.ts).
 */
import { chmodSync, lstatSync, readFileSync, readdirSync, readlinkSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { shellQuote } from '../../core/base/shell-quote.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { UNREADABLE, UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { isOnlyRoots } from '../platform/file-owner.js'
import { HAS_FILE_MODES, HAS_PROC } from '../platform/system.js'

const GROUP = 0o070
const OTHERS = 0o007
const GROUP_WRITES = 0o020
const OTHERS_WRITE = 0o002
const GROUP_OR_OTHERS_ENTER = 0o011
/** Linux gives the PID namespace of the machine itself this constant number. */
const MACHINE_PIDS = 'pid:[4026531836]'
/** The files that hold data, or control access to it. The user may have files there too. */
const OWN_FILE =
  /^(\d+\.(db|lock|zxid).*|(archiving-.*|exchange|upgrade|wanted)\.lock|rescued-.*\.backup|(ensemble|restored|vivarium-instance)\.json|console\.token)$/

/**
 * Refuses a directory in which other users could delete and replace files. A world-writable one is
 * accepted if they cannot get to it: below a private directory, or on a volume of a container,
 * whose platform decides who mounts it. Such a volume is root's, so its mode cannot be changed.
 *
 * @param dir A path without symbolic links.
 * @throws ZooKeeperError STORAGE
 */
export function checkNotWorldWritable(dir: string): void {
  if (!HAS_FILE_MODES) return
  const { mode } = statSync(dir)
  if ((mode & OTHERS_WRITE) === 0 || hasPrivateAncestor(dir) || isOnVolume(dir)) return
  throw new ZooKeeperError(
    'STORAGE',
    `every user of this machine may write to ${dir} (mode ${octal(mode)}), and could replace the data. ` +
      `The data needs a directory of its own. If this is one, run: chmod o-w ${shellQuote(dir)}`,
  )
}

/**
 * Takes the permissions of other users from this library's files. A copy, or an unpacked archive,
 * usually has them.
 *
 * @throws ZooKeeperError STORAGE if such a file belongs to another user, who may have planted it.
 */
export function closeToOthers(dir: string, names?: readonly string[]): void {
  if (!HAS_FILE_MODES) return
  const directory = statSync(dir)
  if ((directory.mode & GROUP_OR_OTHERS_ENTER) === 0) return
  const user = process.geteuid?.()
  const forbidden = (directory.mode & GROUP_WRITES) === 0 ? GROUP | OTHERS : OTHERS
  for (const name of names ?? readdirSync(dir).filter((each) => OWN_FILE.test(each))) {
    const path = join(dir, name)
    const file = lstatSync(path, { throwIfNoEntry: false })
    if (file?.isFile() !== true || (file.mode & forbidden) === 0) continue
    // `chmod` follows a link, which another user could put there for root. A descriptor is no way
    // out, because closing it would drop this process's locks on the file.
    if (file.uid === user && (user !== 0 || isOnlyRoots(directory))) {
      try {
        chmodSync(path, file.mode & 0o777 & ~forbidden)
      } catch (error) {
        // The file is gone, or its file system is read-only or has no modes.
        ignore(error, 'close a file to other users', 'ENOENT', UNWRITABLE)
      }
    } else if ((file.mode & OTHERS) !== 0) {
      throw new ZooKeeperError(
        'STORAGE',
        `${path} belongs to user ${file.uid}, and is open to every user of this machine (mode ${octal(file.mode)}). If you trust the file, run as its owner: chmod o-rwx ${shellQuote(path)}`,
      )
    }
  }
}

function hasPrivateAncestor(dir: string): boolean {
  try {
    for (let at = dir; at !== dirname(at); at = dirname(at))
      if ((statSync(dirname(at)).mode & GROUP_OR_OTHERS_ENTER) === 0) return true
  } catch (error) {
    // Node's permission model hides the ancestors.
    ignore(error, "read the modes of a directory's ancestors", UNREADABLE)
  }
  return false
}

/** True if this process runs in a container, and `dir` is on another mount than its root. */
function isOnVolume(dir: string): boolean {
  if (!HAS_PROC) return false
  try {
    if (readlinkSync('/proc/self/ns/pid') === MACHINE_PIDS) return false
    // The fifth field is the mount point, with octal escapes.
    const escaped = dir.replaceAll(/[ \t\n\\]/g, (character) => {
      return `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
    })
    const mounts = readFileSync('/proc/self/mountinfo', 'utf8').split('\n')
    return mounts.some((line) => `${escaped}/`.startsWith(`${line.split(' ')[4]}/`))
  } catch (error) {
    ignore(error, 'list the mount points', UNREADABLE)
    return false
  }
}

export function octal(mode: number): string {
  return (mode & 0o7777).toString(8).padStart(4, '0')
}
