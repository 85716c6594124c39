/**
 * The file of a Unix socket. This class creates it without replacing the socket of another
 * listener, and deletes only its own.
 *
 * node-ipc would delete any file at the path (`unlink: true`), also the socket of a living process.
 * And when a listener closes, Node.js deletes the file that is at the path at that time. So the
 * listener gets a temporary name, and then the real one by `link`, which never replaces a file. At
 * the end, Node.js deletes the temporary name, and this class the real one.
 *
 * The mode of a new socket depends on the umask, and may allow all users to connect. So the
 * temporary name is in a directory that only this user can enter. The socket gets its final mode
 * before it gets the real name.
 *
 * Some file systems refuse `link` for sockets (gVisor), and some `chmod` (a Mac's folder in a
 * container). There the socket is renamed, and keeps its mode if that lets no other user connect.
 */
import { chmodSync, lchownSync, lstatSync, mkdtempSync, statSync } from 'node:fs'
import type { Stats } from 'node:fs'
import { dirname, join } from 'node:path'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { retryWhileBusy, linkSync, renameSync, rmSync } from '../platform/files.js'
import { isSocketFile, probeSocket, showsListener, showsNoListener } from '../platform/sockets.js'
import { HAS_FILE_MODES } from '../platform/system.js'
import { leftByRootAdvice, withNewSocket } from '../platform/file-owner.js'
import { checkSocketPath } from './address.js'
import { TransportError } from './transport-error.js'

/** The codes by which a file system refuses a whole kind of call. */
const UNSUPPORTED: readonly string[] = [
  'EINVAL',
  'ENOSYS',
  'ENOTSUP',
  'EOPNOTSUPP',
  'EPERM',
  'EXDEV',
]
const GROUP_WRITES = 0o020
const GROUP_ENTERS = 0o010
const OTHERS_WRITE = 0o002
const OTHERS_ENTER = 0o001

/**
 * Creates a private directory beside `path`, and returns a temporary socket path inside that
 * directory.
 *
 * @throws TransportError `PATH_TOO_LONG` if the temporary path would be too long for a socket.
 * @throws TransportError `LISTEN_FAILED` if the directory cannot be created.
 */
export function temporaryName(path: string): string {
  const prefix = `${dirname(path)}/.`
  // The returned path is 3 bytes longer than the path checked here. It still fits: the check allows
  // 100 bytes, and all systems accept 103.
  checkSocketPath(`${prefix}12345`)
  try {
    return join(mkdtempSync(prefix), 's')
  } catch (cause) {
    throw listenFailed(path, cause)
  }
}

/** Deletes the directory of a temporary name with its content. If that fails, it stays unused. */
export function removeTemporary(name: string): void {
  try {
    rmSync(dirname(name), { recursive: true, force: true })
  } catch (error) {
    ignore(error, 'delete the temporary name of a socket', UNWRITABLE)
  }
}

/**
 * Makes `path` free for a new socket. Deletes the file of a socket without a listener. Resolves
 * when there is no file at `path`.
 *
 * @throws TransportError `SLOT_TAKEN` if a process answers.
 * @throws TransportError `NOT_A_SOCKET` if `path` is another kind of file, even a symbolic link to
 *   a socket.
 * @throws TransportError `LISTEN_FAILED` if it is unclear whether a process listens, or the file
 *   cannot be deleted.
 */
export async function clearSocketPath(path: string): Promise<void> {
  const found = statOf(path)
  if (found === undefined) return
  // The kind of the file is checked before connecting. On Linux, a regular file refuses a
  // connection in the same way as a socket without a listener.
  if (!isSocketFile(found))
    throw new TransportError('NOT_A_SOCKET', `${path} exists and is not a socket`)
  const code = await probeSocket(path)
  if (code === 'ENOENT') return
  if (showsNoListener(code)) return removeStale(path, found)
  if (showsListener(code)) throw taken(path)
  const advice = code === 'EACCES' ? leftByRootAdvice(path) : ''
  throw new TransportError(
    'LISTEN_FAILED',
    `${path} exists, and connecting to it failed: ${code}${advice}`,
  )
}

/** The file of a listening Unix socket, at the path that peers connect to. */
export class SocketFile {
  readonly #path: string
  readonly #own: Stats

  /**
   * Gives the socket at `temporary` its real name. Only the socket's owner and the members of
   * `group`, if given, can connect. Root gives it to the directory's user (platform/file-owner.ts).
   *
   * @throws TransportError `SLOT_TAKEN` if another listener has taken `path` first.
   * @throws TransportError `LISTEN_FAILED` for any other error of the file system.
   */
  constructor(temporary: string, path: string, group: number | undefined) {
    try {
      withNewSocket(temporary, (socket, giveSocket) => {
        if (HAS_FILE_MODES) restrict(socket, dirname(path), group)
        giveSocket()
        giveName(socket, path)
      })
      this.#own = lstatSync(path)
    } catch (cause) {
      if (codeOf(cause) === 'EEXIST') throw taken(path)
      throw cause instanceof TransportError ? cause : listenFailed(path, cause)
    }
    this.#path = path
  }

  /**
   * Deletes the file, unless another one has replaced it. If that fails, the file stays as after a
   * crash, and the next listener deletes it.
   */
  release(): void {
    try {
      const found = statOf(this.#path)
      if (found !== undefined && isSameFile(found, this.#own)) rmSync(this.#path, { force: true })
    } catch (error) {
      ignore(error, 'delete the file of a socket', UNWRITABLE, 'LISTEN_FAILED')
    }
  }
}

function restrict(socket: string, dir: string, group: number | undefined): void {
  try {
    if (group !== undefined) lchownSync(socket, -1, group)
    chmodSync(socket, group === undefined ? 0o600 : 0o660)
  } catch (cause) {
    if (!isUnsupported(cause)) throw cause
    const [own, parent] = [lstatSync(socket), statSync(dir)]
    // A user needs the permissions to enter the directory and to write to the socket.
    const mayWrite = own.mode & (own.gid === group ? OTHERS_WRITE : OTHERS_WRITE | GROUP_WRITES)
    const mayEnter =
      parent.mode & (parent.gid === group ? OTHERS_ENTER : OTHERS_ENTER | GROUP_ENTERS)
    if (mayWrite === 0 || mayEnter === 0) return
    throw new TransportError(
      'LISTEN_FAILED',
      `the file system of ${dir} refuses to set the mode of a socket (${codeOf(cause)}), so other users could connect. Close the directory to them (chmod go-rwx), or use a local file system`,
      { cause },
    )
  }
}

/** @throws An error with the code EEXIST if a file has that name. */
function giveName(socket: string, path: string): void {
  try {
    linkSync(socket, path)
  } catch (cause) {
    if (!isUnsupported(cause)) throw cause
    // Another file could appear between these two calls. The lock of a slot excludes that for the
    // sockets of a directory.
    if (statOf(path) !== undefined) throw Object.assign(new Error('EEXIST'), { code: 'EEXIST' })
    renameSync(socket, path)
  }
}

function isUnsupported(error: unknown): boolean {
  return UNSUPPORTED.includes(codeOf(error) ?? '')
}

/**
 * Returns the advice for an error that says that a file system has no sockets; otherwise the empty
 * string.
 */
export function socketAdviceOn(error: unknown): string {
  return isUnsupported(error)
    ? '. Its file system does not support Unix sockets: use a local one, such as a volume of the container'
    : ''
}

/**
 * Deletes the file of a socket without a listener. Another process may have put its own socket at
 * `path` since the probe. So the file is first moved aside, and is put back if it is not the probed
 * file.
 */
function removeStale(path: string, probed: Stats): void {
  const aside = temporaryName(path)
  try {
    renameSync(path, aside)
    if (isSameFile(lstatSync(aside), probed)) return
    putBack(aside, path)
    throw taken(path)
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return
    if (cause instanceof TransportError) throw cause
    throw new TransportError(
      'LISTEN_FAILED',
      `the stale socket file ${path} cannot be removed: ${reasonOf(cause)}`,
      {
        cause,
      },
    )
  } finally {
    removeTemporary(aside)
  }
}

function putBack(aside: string, path: string): void {
  try {
    giveName(aside, path)
  } catch (cause) {
    // EEXIST: a third process has created its socket at the path. The process whose socket was
    // moved has lost the path to that third process.
    if (codeOf(cause) !== 'EEXIST') {
      throw new TransportError(
        'LISTEN_FAILED',
        `the socket ${path} of another process was moved aside as stale and cannot be moved back; restart that process`,
        { cause },
      )
    }
  }
}

function statOf(path: string): Stats | undefined {
  try {
    return retryWhileBusy(() => lstatSync(path, { throwIfNoEntry: false }))
  } catch (cause) {
    throw new TransportError(
      'LISTEN_FAILED',
      `cannot listen on ${path}: lstat of that path failed: ${reasonOf(cause)}`,
      { cause },
    )
  }
}

/**
 * True if both are the same file. Inode numbers are used again, so the modification time is
 * compared too. Renaming and chmod do not change it.
 */
function isSameFile(left: Stats, right: Stats): boolean {
  return left.ino === right.ino && left.dev === right.dev && left.mtimeMs === right.mtimeMs
}

function listenFailed(path: string, cause: unknown): TransportError {
  const reason = reasonOf(cause)
  return new TransportError(
    'LISTEN_FAILED',
    `a socket cannot be created at ${path}: ${reason}${socketAdviceOn(cause)}`,
    {
      cause,
    },
  )
}

function taken(path: string): TransportError {
  return new TransportError('SLOT_TAKEN', `another replica listens on ${path}`)
}
