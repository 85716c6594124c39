/**
 * A directory that several processes share, and a short alias for its path. The processes use this
 * *short name* to create and reach the sockets in the directory, because the paths of sockets are
 * limited to about 100 bytes.
 *
 * The short name must work also if the path is different in another container, or the directory was
 * moved. On Linux it is therefore an open descriptor (`/proc/self/fd/N`), which refers to the
 * directory itself.
 */
import { createHash, randomBytes } from 'node:crypto'
import { closeSync, lstatSync, openSync, readlinkSync, statSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SOCKET_PATH_BYTES_MAX } from '../../core/base/limits.js'
import { renameSync } from '../platform/files.js'
import { HAS_PROC, HAS_UNIX_SOCKETS } from '../platform/system.js'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'

const SOCKET_SUFFIX_BYTES = '/99999.sock'.length

/** Linux appends this to the target of `/proc/self/fd/N` if the directory was deleted. */
const DELETED = ' (deleted)'

export class SharedDirectory {
  #path: string
  #descriptor: number | undefined
  /**
   * The descriptors of deleted directories. They stay open, so that an old short name never leads
   * to another directory.
   */
  readonly #former: number[] = []
  #link: string | undefined

  /** @param path An absolute path without symbolic links. */
  constructor(path: string) {
    this.#path = path
    this.#descriptor = descriptorOf(path)
  }

  /** The short name of the directory. It is valid in this process until `close` or `reopen`. */
  get shortName(): string {
    if (this.#descriptor !== undefined) return nameOf(this.#descriptor)
    return fitsSocketPath(this.#path) ? this.#path : (this.#link ??= linkTo(this.#path))
  }

  /**
   * The current path of the directory. Where /proc is available, the path is correct even after a
   * move.
   */
  get path(): string {
    return this.#descriptor === undefined ? this.#path : readlinkSync(this.shortName)
  }

  /** True if `path` follows the directory when it is moved. */
  get followsMoves(): boolean {
    return this.#descriptor !== undefined
  }

  /** A name of the directory that stays valid during a move, if `followsMoves` is true. */
  get stableName(): string {
    return this.followsMoves ? this.shortName : this.#path
  }

  /**
   * True if the directory itself was deleted. Without /proc that is unknown, and `path` is all that
   * identifies it.
   */
  get isDeleted(): boolean {
    const { path } = this
    return this.followsMoves && path.endsWith(DELETED) && !isSameDirectory(this.shortName, path)
  }

  /**
   * Continues with the directory at `path` if this one was deleted. Without /proc, checks the short
   * name again.
   */
  reopen(path: string): void {
    this.#link = undefined
    if (this.#descriptor === undefined || !this.isDeleted) return
    const descriptor = descriptorOf(path)
    this.#former.push(this.#descriptor)
    this.#descriptor = descriptor
    this.#path = path
  }

  /** Closes the descriptor. Call it after all sockets in the directory are closed. */
  close(): void {
    if (this.#descriptor !== undefined) this.#former.push(this.#descriptor)
    this.#descriptor = undefined
    for (const descriptor of this.#former.splice(0)) closeSync(descriptor)
  }
}

/** Opens the directory. Returns `undefined` if /proc does not show the descriptor. */
function descriptorOf(path: string): number | undefined {
  if (!HAS_PROC) return undefined
  const descriptor = openSync(path, 'r')
  if (isSameDirectory(nameOf(descriptor), path)) return descriptor
  closeSync(descriptor)
  return undefined
}

function nameOf(descriptor: number): string {
  return `/proc/self/fd/${descriptor}`
}

/** True if a socket in that directory fits into the length limit of socket paths. */
export function fitsSocketPath(dir: string): boolean {
  return !HAS_UNIX_SOCKETS || Buffer.byteLength(dir) + SOCKET_SUFFIX_BYTES <= SOCKET_PATH_BYTES_MAX
}

/**
 * Creates a symbolic link to the directory in the temporary directory, and returns its path. The
 * name of the link contains the identity of the directory. So all processes of this user share the
 * link, and a copy of the directory gets another one. The link is never deleted, because other
 * processes may use it.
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
 * True if both names refer to the same directory. False if a name cannot be resolved, for example
 * because /proc is hidden.
 */
function isSameDirectory(name: string, path: string): boolean {
  try {
    const [left, right] = [`${name}/.`, path].map((each) => statSync(each, { bigint: true }))
    return left?.dev === right?.dev && left?.ino === right?.ino
  } catch (error) {
    ignore(error, 'compare two directories', UNREADABLE)
    return false
  }
}
