/**
 * An index of the completed jobs that queues keep with `keepCompleted`. The leader
 * evicts them when a write needs their space (leader/eviction.ts). Like the usage of a quota, the
 * index is neither stored nor part of the digest.
 */
import { RESULT_KEPT_MS_MIN } from '../base/limits.js'
import { PERMS } from '../protocol/acl.js'
import { mayDo } from './access.js'
import { ZNODE_BYTES } from './size.js'
import type { Store } from './store.js'
import type { Znode } from './znode.js'

/** recipes/queue/znodes/outcome-format.ts defines the format. */
const FOLDER = '/completed'
const NAME = /^(?:id=[^,@]+,)?(\d+)\.\d+$/
const NEWLINE = 0x0a

/** The kept results of one queue. */
export interface ResultFolder {
  /** The oldest first. */
  readonly paths: Set<string>
  bytes: number
}

export class KeptResults {
  readonly #tree: Pick<Store, 'get'>
  readonly #folders = new Map<string, ResultFolder>()
  #bytes = 0
  /** The bytes that were added in the latest period of `RESULT_KEPT_MS_MIN`, and the one before. */
  #recent = { period: 0, bytes: 0, earlierBytes: 0 }
  #protected = { period: NaN, bytes: 0 }

  constructor(tree: Pick<Store, 'get'>) {
    this.#tree = tree
  }

  get folders(): ReadonlyMap<string, Readonly<ResultFolder>> {
    return this.#folders
  }

  /** Returns the size of the results that the leader could evict now, or somewhat less. */
  evictableBytes(wall: number): number {
    const { period, bytes, earlierBytes } = this.#recent
    const periodsAgo = Math.abs(periodOf(wall) - period)
    const youngBytes = (periodsAgo < 2 ? bytes : 0) + (periodsAgo < 1 ? earlierBytes : 0)
    return Math.max(this.#bytes - youngBytes - this.#protectedBytes(), 0)
  }

  /**
   * Like `evictableBytes`, but includes the young results. It reads the ACLs only once in a period,
   * because each put may ask.
   */
  unprotectedBytes(wall: number): number {
    const period = periodOf(wall)
    if (period !== this.#protected.period)
      this.#protected = { period, bytes: this.#protectedBytes() }
    return this.#bytes - this.#protected.bytes
  }

  #protectedBytes(): number {
    let bytes = 0
    for (const [path, folder] of this.#folders)
      if (isProtected(this.#tree.get(path))) bytes += folder.bytes
    return bytes
  }

  /** Must be called for each new znode. */
  add(path: string, parentPath: string, znode: Znode): void {
    if (!parentPath.endsWith(FOLDER) || !isEvictable(path.slice(parentPath.length + 1), znode))
      return
    const folder = this.#folders.get(parentPath) ?? { paths: new Set(), bytes: 0 }
    this.#folders.set(parentPath, folder)
    const bytes = ZNODE_BYTES + path.length + znode.dataLength
    folder.paths.add(znode.path)
    folder.bytes += bytes
    this.#bytes += bytes
    const period = periodOf(znode.ctime)
    if (period !== this.#recent.period) {
      const earlierBytes = period === this.#recent.period + 1 ? this.#recent.bytes : 0
      this.#recent = { period, bytes: 0, earlierBytes }
    }
    this.#recent.bytes += bytes
  }

  /** Must be called for each znode that is deleted or overwritten, with the size that it had. */
  delete(path: string, parentPath: string, dataBytes: number): void {
    if (this.#bytes === 0 || !parentPath.endsWith(FOLDER)) return
    const folder = this.#folders.get(parentPath)
    if (folder?.paths.delete(path) !== true) return
    const bytes = ZNODE_BYTES + path.length + dataBytes
    folder.bytes -= bytes
    this.#bytes -= bytes
    if (folder.paths.size === 0) this.#folders.delete(parentPath)
  }
}

/** The leader evicts in nobody's name, so the folder's ACL must let everybody delete. */
export function isProtected(folder: Znode | undefined): boolean {
  return folder === undefined || !mayDo(folder.acl, PERMS.DELETE, undefined)
}

function periodOf(wall: number): number {
  return Math.floor(wall / RESULT_KEPT_MS_MIN)
}

/** A program may use such a name too. But only a queue repeats the name's time in these fields. */
function isEvictable(name: string, znode: Znode): boolean {
  const createdAt = NAME.exec(name)?.[1]
  if (createdAt === undefined || znode.owner !== 0 || znode.version !== 0) return false
  const data = znode.peekData()
  if (data === undefined) return false
  if (hasAt(data, 0, `{"evict":true,"createdAt":${createdAt},`)) return true
  // A record without that beginning has the time later in its first line.
  const fields = `,"createdAt":${createdAt},"startedAt":`
  for (let at = 0, end = data.indexOf(NEWLINE); at < end; at++)
    if (hasAt(data, at, fields)) return true
  return false
}

function hasAt(data: Uint8Array, start: number, ascii: string): boolean {
  for (let at = 0; at < ascii.length; at++)
    if (data[start + at] !== ascii.charCodeAt(at)) return false
  return true
}
