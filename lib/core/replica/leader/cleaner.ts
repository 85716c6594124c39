/**
 * Decides when a leader deletes which of its empty containers and expired TTL znodes.
 *
 * One batch of deletions is undecided at a time, so other writes wait behind few of them. In
 * addition, each new container or TTL znode allows one more deletion. So the deletions keep pace
 * with any rate of creations.
 *
 * Containers share a txn, because locks with a key in their path leave one behind for each use.
 */
import { Fifo } from '../../base/fifo.js'
import { CLEANED_MAX, CLEANER_EXAMINED_MAX, CLEANER_INTERVAL_MS } from '../../base/limits.js'
import { CONTAINER, KEPT } from '../../protocol/retention.js'
import type { Retention } from '../../protocol/retention.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { Change } from '../../tree/change.js'
import { ExpiredZnodes, retentionOf } from '../../tree/leader/expired.js'
import type { Overlay } from '../../tree/leader/overlay.js'
import { prepareDeleteExpired } from '../../tree/leader/prepare.js'
import type { Txn } from '../../tree/txn.js'
import type { Instant } from '../input.js'

/** The number of znodes whose deletion the leader has proposed because they had expired. */
export interface Cleaned {
  readonly containersDeleted: number
  readonly ttlDeleted: number
}

/** The znodes to delete in one txn: several containers, or one other znode. */
export interface Deletion {
  readonly retention: Retention
  readonly paths: ReadonlySet<string>
}

const NOTHING_CLEANED: Cleaned = Object.freeze({ containersDeleted: 0, ttlDeleted: 0 })
const NO_DELETIONS: readonly Deletion[] = Object.freeze([])

export class Cleaner {
  readonly #overlay: Overlay
  readonly #expired: ExpiredZnodes
  /** The deletions that are proposed and not applied yet, oldest first. */
  readonly #proposed = new Fifo<{ readonly zxid: Zxid; readonly retention: Retention }>()
  /** The number of deletions from `take` that `prepare` has not got yet. */
  #waiting = 0
  /** The number of containers and TTL znodes that were created since the last `take`. */
  #created = 0
  #checkAt: number
  #cleaned: Cleaned = NOTHING_CLEANED

  constructor(now: number, overlay: Overlay, containerIntervalMs: number) {
    this.#overlay = overlay
    this.#expired = new ExpiredZnodes(overlay.tree, now, containerIntervalMs)
    this.#checkAt = now + CLEANER_INTERVAL_MS
  }

  /** Looks for expired znodes, once in each interval. */
  check(now: Instant): void {
    if (now.mono < this.#checkAt) return
    this.#checkAt = now.mono + CLEANER_INTERVAL_MS
    this.#expired.check(now, CLEANER_EXAMINED_MAX)
  }

  /** Returns what to delete next. The caller must pass each of these to `prepare`. */
  take(): readonly Deletion[] {
    const isIdle = this.#waiting === 0 && this.#proposed.length === 0
    const count = this.#created + (isIdle ? CLEANED_MAX : 0)
    this.#created = 0
    let deletions: { retention: Retention; paths: Set<string> }[] | undefined
    for (let taken = 0; taken < count; taken++) {
      const path = this.#expired.take(this.#overlay.proposedSize.isFull)
      if (path === undefined) break
      const znode = this.#overlay.get(path)
      const retention = znode === undefined ? KEPT : retentionOf(znode)
      deletions ??= []
      const last = deletions.at(-1)
      const isShared = retention === CONTAINER && last?.retention === CONTAINER
      if (isShared && last.paths.size < CLEANED_MAX) last.paths.add(path)
      else deletions.push({ retention, paths: new Set([path]) })
    }
    this.#waiting += deletions?.length ?? 0
    return deletions ?? NO_DELETIONS
  }

  /** Makes the txn that deletes the znodes; `undefined` if each is gone or no longer expired. */
  prepare({ retention, paths }: Deletion, zxid: Zxid, wall: number): Txn | undefined {
    this.#waiting -= 1
    const txn = prepareDeleteExpired(this.#overlay, paths, zxid, wall)
    const deleted = new Set(txn === undefined ? [] : deletedBy(txn))
    for (const path of paths) if (!deleted.has(path)) this.#expired.recheck(path)
    if (txn === undefined) return undefined
    this.#proposed.push({ zxid, retention })
    const { containersDeleted, ttlDeleted } = this.#cleaned
    this.#cleaned =
      retention === CONTAINER
        ? { containersDeleted: containersDeleted + deleted.size, ttlDeleted }
        : { containersDeleted, ttlDeleted: ttlDeleted + deleted.size }
    return txn
  }

  /** Must be called after each txn that the tree has applied. */
  applied(zxid: Zxid, changes: readonly Change[]): void {
    const own = this.#proposed.first?.zxid === zxid ? this.#proposed.shift() : undefined
    this.#created += this.#expired.applied(changes, own?.retention ?? KEPT)
  }

  /** Returns how many deletions were proposed since the last call. */
  takeCleaned(): Cleaned {
    const cleaned = this.#cleaned
    this.#cleaned = NOTHING_CLEANED
    return cleaned
  }
}

function deletedBy({ body }: Txn): string[] {
  const operations = body.kind === 'multi' ? body.operations : [body]
  return operations.flatMap((each) => (each.kind === 'delete' ? [each.path] : []))
}
