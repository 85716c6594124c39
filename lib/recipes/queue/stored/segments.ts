/**
 * Reads and deletes the segments of a queue: the znodes with the values, results and errors of its
 * jobs. They lie beside the log and not in it, so a checkpoint copies no value, and a client
 * downloads only those that it needs.
 *
 * A segment is created in the multi of its batch, or in chunks ahead of it. It never changes, and
 * is never used again once no job refers to it, except after a restore. So only the session that
 * saw it unused may delete it.
 */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, parentOf } from '../../../core/protocol/path.js'
import { handled } from '../../../app/api/deferred.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { warnOnce } from '../../../app/api/warning.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { failedOp, multisOf } from '../../common/multis.js'
import { fetchChildren, fetchZnode, peekStat } from '../../common/reads.js'
import { ZNODE_BYTES } from '../../log/log-copy.js'
import { parseUploadName } from '../../log/log-znodes.js'
import type { LogRef } from '../../log/log-znodes.js'
import { Slice } from '../table/job.js'
import type { Job, Segment } from '../table/job.js'
import { SEGMENT_PREFIX, bytesOfSlice, piecesOf, znodeNamesOf } from './segment-znodes.js'
import type { Piece } from './segment-znodes.js'

/**
 * Has the id of a batch or of an upload. The queue's znode may have children of the program too. An
 * import's ids begin with a hash.
 */
const NAME = /^segment-(-?[\da-z]+_[\da-z]+|[\da-f]+-\d+_[\da-f]+)(\.\d+)?$/
/** The chunks that one read has in flight. A client's other answers wait behind them. */
const WINDOW = 2
/** The cache keeps at least the znode that was read last. */
const CACHED_BYTES_MAX = 1024 * 1024
/** Unused segments are deleted at once if they take this many bytes, and otherwise periodically. */
const UNUSED_BYTES_MAX = 256 * 1024

export function segmentPath({ path }: LogRef, name: string): string {
  return joinPath(parentOf(path), SEGMENT_PREFIX + name)
}

/** The read of a znode. `data` stays `undefined` if it is gone. */
interface Fetch {
  readonly done: Promise<void>
  readonly bytes: number
  data: Buffer | undefined
}

export class Segments {
  /** True if a deletion was interrupted since the last call of `deleteOrphans`. */
  hasOrphans = false
  readonly #log: LogRef
  /** By the names of the znodes. The one that was read last comes last. */
  readonly #cache = new Map<string, Fetch>()
  #cachedBytes = 0
  #unused: string[] = []
  #unusedBytes = 0
  /** The session in which the first of `#unused` was freed. */
  #freedIn: Coordinator

  constructor(log: LogRef) {
    this.#log = log
    this.#freedIn = log.session
  }

  get hasUnused(): boolean {
    return this.#unused.length > 0
  }

  /**
   * Resolves with the bytes of each slice, which the caller must not change; `undefined` if the
   * slice is, or if its segment is gone.
   */
  async read(slices: readonly Job['note'][]): Promise<(Buffer | undefined)[]> {
    const fetches = new Map<string, Fetch>()
    const chunks: Piece[] = []
    for (const slice of slices) {
      if (!(slice instanceof Slice)) continue
      for (const piece of piecesOf(slice)) {
        if (slice.segment.chunkBytes > 0) chunks.push(piece)
        else if (!fetches.has(piece.name)) fetches.set(piece.name, this.#fetch(piece))
      }
    }
    const pending: Promise<void>[] = []
    for (const piece of chunks) {
      if (fetches.has(piece.name)) continue
      if (pending.length === WINDOW) await pending.shift()
      const fetching = this.#fetch(piece)
      fetches.set(piece.name, fetching)
      pending.push(fetching.done)
    }
    for (const { done } of fetches.values()) await done
    const dataOf = (name: string): Buffer | undefined => fetches.get(name)?.data
    return slices.map((slice) => {
      if (slice instanceof Slice) return bytesOfSlice(slice, dataOf)
      return slice === undefined ? slice : Buffer.from(slice)
    })
  }

  /** Returns the bytes of a slice if its znodes are in the cache. */
  peek(slice: Slice): Buffer | undefined {
    return bytesOfSlice(slice, this.#cachedData)
  }

  readonly #cachedData = (name: string): Buffer | undefined => this.#cache.get(name)?.data

  clearCache(): void {
    for (const name of this.#cache.keys()) this.#evict(name)
  }

  /** Returns true if `deleteUnused` is due. */
  onUnused(segment: Segment): boolean {
    if (this.#unused.length === 0) this.#freedIn = this.#log.session.current
    for (const name of znodeNamesOf(segment)) this.#unused.push(name)
    this.#unusedBytes += segment.bytes + ZNODE_BYTES
    return this.#unusedBytes >= UNUSED_BYTES_MAX
  }

  /** Deletes the segments that this process has freed. Never rejects. */
  deleteUnused(): Promise<void> {
    this.#unusedBytes = 0
    return this.#delete(this.#freedIn, this.#unused.splice(0))
  }

  /**
   * Deletes the segments that a process has left behind when it ended.
   *
   * @param fetchUsed Resolves with the segments in use, at a time after its call.
   */
  async deleteOrphans(fetchUsed: () => Promise<ReadonlyMap<string, Segment>>): Promise<void> {
    const { session, path } = this.#log
    const { current } = session
    this.hasOrphans = false
    const children = await fetchChildren(session, parentOf(path))
    const found = children.map((name) => NAME.exec(name)).filter((match) => match !== null)
    // A chunk's upload has a record until its batch is written, so the records are listed first.
    const inLog = found.some((match) => match[2]) ? await fetchChildren(session, path) : []
    const uploading = new Set(inLog.map((name) => parseUploadName(name)?.id))
    // A drain may have ended meanwhile, and would report the read as cut off.
    if (session.draining) return
    const used = await fetchUsed()
    const orphans = found.filter(([, id]) => !used.has(id!) && !uploading.has(id))
    await this.#delete(
      current,
      orphans.map(([name]) => name),
    )
  }

  #pathOf(name: string): string {
    return joinPath(parentOf(this.#log.path), name)
  }

  #fetch({ name, znodeBytes: bytes }: Piece): Fetch {
    let fetching = this.#cache.get(name)
    if (fetching !== undefined) this.#evict(name)
    else {
      const { session } = this.#log
      const read = session.scope.held.overtake(() => fetchZnode(session, this.#pathOf(name)))
      const done = read.then(
        (found) => {
          // A restore can bring the znode back.
          if (found?.data.length === bytes) fetching!.data = found.data
          else this.#evict(name)
        },
        (error: unknown) => {
          this.#evict(name)
          throw error
        },
      )
      fetching = { done: handled(done), bytes, data: undefined }
    }
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedBytes + bytes <= CACHED_BYTES_MAX) break
      this.#evict(oldest)
    }
    this.#cache.set(name, fetching)
    this.#cachedBytes += bytes + ZNODE_BYTES
    return fetching
  }

  #evict(name: string): void {
    const fetching = this.#cache.get(name)
    if (fetching !== undefined) this.#cachedBytes -= fetching.bytes + ZNODE_BYTES
    this.#cache.delete(name)
  }

  async #delete(session: Coordinator, names: readonly string[]): Promise<void> {
    const ops = names.map((name) => op.delete(this.#pathOf(name))).filter(this.#mayExist)
    await Promise.all(Array.from(multisOf(session, [], ops), (multi) => this.#send(session, multi)))
  }

  readonly #mayExist = ({ path }: Op): boolean =>
    !this.#log.session.hasWholeTree || peekStat(this.#log.session, path) !== null

  /** Another process may delete the same segments. */
  async #send(session: Coordinator, ops: readonly Op[]): Promise<void> {
    try {
      await session.scope.held.overtake(() => session.patient.multi(ops))
    } catch (error) {
      ignore(error, 'delete the values of finished jobs', 'NO_NODE', 'NO_AUTH', INTERRUPTED)
      if (codeOf(error) === 'NO_AUTH')
        warnOnce(
          `an ACL keeps the values of finished jobs from being deleted in ${parentOf(this.#log.path)}`,
        )
      else if (codeOf(error) !== 'NO_NODE') this.hasOrphans = true
      if (codeOf(error) !== 'NO_NODE' || ops.length === 1) return
      const rest = ops.filter((each) => each !== failedOp(ops, error) && this.#mayExist(each))
      const half = Math.ceil(rest.length / 2)
      const halves = [rest.slice(0, half), rest.slice(half)].filter(({ length }) => length > 0)
      await Promise.all(halves.map((each) => this.#send(session, each)))
    }
  }
}
