/**
 * A directory that several processes share, and a short name of it. The processes use this name to create and reach the
 * sockets in the directory, because the paths of sockets are limited to about 100 bytes.
 *
 * The short name must work also if the path is different in another container, or the directory was moved. On Linux it
 * is therefore an open descriptor (`/proc/self/fd/N`), which refers to the directory itself.
 */
import { createHash, randomBytes } from 'node:crypto'
import { closeSync, lstatSync, openSync, readlinkSync, statSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SOCKET_PATH_BYTES_MAX } from '../../core/base/limits.js'
import { renameSync } from '../platform/files.js'
import { HAS_PROC, HAS_UNIX_SOCKETS } from '../platform/system.js'

const SOCKET_SUFFIX_BYTES = '/99999.sock'.length

export class SharedDirectory {
  /** The short name of the directory. It is valid in this process until `close`. */
  readonly shortName: string
  readonly #path: string
  #descriptor: number | undefined

  /** @param path An absolute path without symbolic links. */
  constructor(path: string) {
    this.#path = path
    const descriptor = HAS_PROC ? openSync(path, 'r') : undefined
    const name = `/proc/self/fd/${descriptor}`
    if (descriptor !== undefined && isSameDirectory(name, path)) {
      this.#descriptor = descriptor
      this.shortName = name
    } else {
      if (descriptor !== undefined) closeSync(descriptor)
      this.shortName = hasRoomForSocket(path) ? path : linkTo(path)
    }
  }

  /** The current path of the directory. Where /proc is available, the path is correct even after a move. */
  get path(): string {
    return this.#descriptor === undefined ? this.#path : readlinkSync(this.shortName)
  }

  /** Closes the descriptor. Call it after all sockets in the directory are closed. */
  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor)
    this.#descriptor = undefined
  }
}

/** True if a socket in that directory fits into the length limit of socket paths. */
export function hasRoomForSocket(dir: string): boolean {
  return !HAS_UNIX_SOCKETS || Buffer.byteLength(dir) + SOCKET_SUFFIX_BYTES <= SOCKET_PATH_BYTES_MAX
}

/**
 * Creates a symbolic link to the directory in the temporary directory, and returns its path. The name of the link
 * contains the identity of the directory. So all processes of this user share the link, and a copy of the directory
 * gets another one. The link is never deleted, because other processes may use it.
 */
function linkTo(path: string): string {
  const { dev, ino } = statSync(path, { bigint: true })
  const owner = process.getuid?.()
  const hash = createHash('sha256').update(`${owner} ${dev} ${ino}`).digest('hex').slice(0, 16)
  const link = join(tmpdir(), `vivarium-${hash}`)
  // A link of another user is not used, because that user could redirect it later.
  const isOwn = lstatSync(link, { throwIfNoEntry: false })?.uid === owner
  if (isOwn && isSameDirectory(link, path)) return link
  const created = `${link}.${randomBytes(4).toString('hex')}`
  symlinkSync(path, created)
  renameSync(created, link)
  return link
}

/**
 * True if both names refer to the same directory. False if a name cannot be resolved, for example because /proc
 * is hidden.
 */
function isSameDirectory(name: string, path: string): boolean {
  try {
    const [left, right] = [`${name}/.`, path].map((each) => statSync(each, { bigint: true }))
    return left?.dev === right?.dev && left?.ino === right?.ino
  } catch {
    return false
  }
}
