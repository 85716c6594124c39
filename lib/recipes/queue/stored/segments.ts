/**
 * Reads and deletes the segments of a queue: the znodes with the values, results and errors of its
 * jobs. They lie beside the log and not in it, so a checkpoint copies no value, and a client
 * downloads only those that it needs.
 *
 * A segment is created in the multi of its batch, never changes, and is never used again once no
 * job refers to it, except after a restore. So only the session that saw it unused may delete it.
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
import type { LogRef } from '../../log/log-znodes.js'
import { Slice } from '../table/job.js'
import type { Job, Segment } from '../table/job.js'

const PREFIX = 'segment-'
/**
 * Ends with a batch id. The queue's znode may have children of the program too. An import's ids
 * begin with a hash. It may create a large value, whose name ends with `v`, ahead of its batch.
 */
const NAME = /^segment-(?:-?[\da-z]+_[\da-z]+|[\da-f]+-\d+_[\da-f]+)$/
/** The cache keeps at least the segment that was read last. */
const CACHED_BYTES_MAX = 1024 * 1024
/** Unused segments are deleted at once if they take this many bytes, and otherwise periodically. */
const UNUSED_BYTES_MAX = 256 * 1024

export function segmentPath({ path }: LogRef, name: string): string {
  return joinPath(parentOf(path), PREFIX + name)
}

/** The read of a segment. `data` stays `undefined` if it is gone. */
interface Fetch {
  readonly done: Promise<void>
  data: Buffer | undefined
}

function bytesIn(fetch: Fetch | undefined, { start, bytes }: Slice): Buffer | undefined {
  return fetch?.data?.subarray(start, start + bytes)
}

export class Segments {
  /** True if a deletion was interrupted since the last call of `deleteOrphans`. */
  hasOrphans = false
  readonly #log: LogRef
  /** The segment that was read last comes last. */
  readonly #cache = new Map<Segment, Fetch>()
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
    const fetches = new Map<Segment, Fetch>()
    for (const slice of slices)
      if (slice instanceof Slice && !fetches.has(slice.segment))
        fetches.set(slice.segment, this.#fetch(slice.segment))
    for (const { done } of fetches.values()) await done
    return slices.map((slice) => {
      if (slice instanceof Slice) return bytesIn(fetches.get(slice.segment), slice)
      return slice === undefined ? slice : Buffer.from(slice)
    })
  }

  /** Returns the bytes of a slice if its segment is in the cache. */
  peek(slice: Slice): Buffer | undefined {
    return bytesIn(this.#cache.get(slice.segment), slice)
  }

  clearCache(): void {
    for (const segment of this.#cache.keys()) this.#evict(segment)
  }

  /** Returns true if `deleteUnused` is due. */
  onUnused({ name, bytes }: Segment): boolean {
    if (this.#unused.push(name) === 1) this.#freedIn = this.#log.session.current
    this.#unusedBytes += bytes + ZNODE_BYTES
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
    const names = children.flatMap((name) => (NAME.test(name) ? name.slice(PREFIX.length) : []))
    const used = await fetchUsed()
    await this.#delete(
      current,
      names.filter((name) => !used.has(name)),
    )
  }

  #fetch(segment: Segment): Fetch {
    let fetching = this.#cache.get(segment)
    if (fetching !== undefined) this.#evict(segment)
    else {
      const { session } = this.#log
      const path = segmentPath(this.#log, segment.name)
      const read = session.scope.held.overtake(() => fetchZnode(session, path))
      const done = read.then(
        (found) =>
          void (fetching!.data = found?.data.length === segment.bytes ? found.data : undefined),
        (error: unknown) => {
          this.#evict(segment)
          throw error
        },
      )
      fetching = { done: handled(done), data: undefined }
    }
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedBytes + segment.bytes <= CACHED_BYTES_MAX) break
      this.#evict(oldest)
    }
    this.#cache.set(segment, fetching)
    this.#cachedBytes += segment.bytes + ZNODE_BYTES
    return fetching
  }

  #evict(segment: Segment): void {
    if (this.#cache.delete(segment)) this.#cachedBytes -= segment.bytes + ZNODE_BYTES
  }

  async #delete(session: Coordinator, names: readonly string[]): Promise<void> {
    const ops = names.map((name) => op.delete(segmentPath(this.#log, name))).filter(this.#mayExist)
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
