/**
 * Decides after each round of reads (round.ts) whether a client's copy of an *atomic subtree* is a
 * consistent snapshot: the state at one moment between two txns. Such a subtree is called *exact*.
 * The copy is consistent in two cases:
 *
 * - Each znode that an event has named was read after that event. The copy then shows the moment of
 *   the round's last answer.
 * - The round began at an answer, so between two txns, and none of its answers shows a later
 *   change. The copy then shows the moment of that beginning.
 *
 * Both cases rely on events. If a server has refused the watch, each znode must also be as it was
 * at the round's first answer.
 *
 * Steady writes to many znodes can prevent both cases. Every second round then reads all those
 * znodes in one atomic request.
 */
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import type { Area, Areas } from './areas.js'
import type { CopiedTree } from './copied-tree.js'
import type { PendingChanges } from './pending-changes.js'
import type { Round } from './round.js'

/**
 * The limits for the paths in one request, and for the known data in its answer. Apache ZooKeeper
 * accepts requests below 1 MiB.
 */
const PATH_BYTES_MAX = 256 * 1024
const DATA_BYTES_MAX = 8 * 1024 * 1024

interface Retry {
  /** The number of rounds in a row that have not produced a consistent snapshot. */
  misses: number
  /** The znodes that those rounds have read, the latest last. */
  readonly busy: Set<string>
}

export class Consistency {
  readonly #areas: Areas
  /** The atomic subtrees that are not exact. */
  readonly #inexact = new Map<Area, Retry>()
  #count = 0

  constructor(areas: Areas) {
    this.#areas = areas
  }

  add(area: Area): void {
    if (area.extent !== 'atomicSubtree') return
    this.#count += 1
    this.#inexact.set(area, { misses: 0, busy: new Set() })
  }

  delete(area: Area): void {
    if (area.extent === 'atomicSubtree') this.#count -= 1
    this.#inexact.delete(area)
  }

  isExact(area: Area): boolean {
    return area.isLoaded && !this.#inexact.has(area)
  }

  /**
   * True if the latest round was the first to miss a snapshot of a subtree. The next round begins
   * between two txns, so it usually finds one.
   */
  get hasFirstMiss(): boolean {
    for (const { misses } of this.#inexact.values()) if (misses === 1) return true
    return false
  }

  /** Adds the atomic read, if one is due. Call this before any other read is added to the round. */
  onBegin(round: Round, tree: CopiedTree, { unread }: PendingChanges): void {
    for (const [area, { misses, busy }] of this.#inexact) {
      if (!area.isLoaded || misses === 0 || misses % 2 === 1) continue
      const own = [...unread.keys()].filter((path) => this.#around(path).includes(area))
      round.readTogether(fitting(new Set([...own, ...[...busy].reverse()]), tree))
    }
  }

  /**
   * Call this before the update.
   *
   * @param later The events that came during the round.
   * @param isUnreported True if the area lacks its watch, and that path may have changed during the
   *   round.
   * @returns The areas that have become exact.
   */
  onDone(
    round: Round,
    later: PendingChanges,
    isBetweenTxns: boolean,
    isUnreported: (area: Area, path: string) => boolean,
  ): Area[] {
    if (this.#count === 0) return []
    const unread = new Set([...later.unread.keys()].flatMap((path) => this.#around(path)))
    const ahead = new Set([...round.ahead].flatMap((path) => this.#around(path)))
    const missed = new Set<Area>()
    const read = new Set<Area>()
    for (const path of round.found.keys()) {
      for (const area of this.#around(path)) {
        read.add(area)
        const isAtMoment = !unread.has(area) || (isBetweenTxns && !ahead.has(area))
        if (isAtMoment && !isUnreported(area, path)) continue
        missed.add(area)
        this.#remember(area, path)
      }
    }
    const found: Area[] = []
    for (const [area, retry] of this.#inexact) {
      if (missed.has(area)) retry.misses += 1
      else if (read.has(area) && this.#inexact.delete(area)) found.push(area)
    }
    return found
  }

  #remember(area: Area, path: string): void {
    const retry = this.#inexact.get(area) ?? { misses: 0, busy: new Set<string>() }
    this.#inexact.set(area, retry)
    const { busy } = retry
    busy.delete(path)
    busy.add(path)
    for (const oldest of busy) {
      if (busy.size <= MULTI_OPERATIONS_MAX) break
      busy.delete(oldest)
    }
  }

  #around(path: string): Area[] {
    return this.#areas
      .around(path)
      .filter(({ extent, phase }) => extent === 'atomicSubtree' && phase !== 'new')
  }
}

/** Returns as many of the paths as one request can read. */
function fitting(paths: Iterable<string>, tree: CopiedTree): string[] {
  const chosen: string[] = []
  let [pathBytes, dataBytes] = [0, 0]
  for (const path of paths) {
    pathBytes += Buffer.byteLength(path)
    dataBytes += tree.get(path)?.stat.dataLength ?? 0
    const isFull = pathBytes > PATH_BYTES_MAX || dataBytes > DATA_BYTES_MAX
    if (isFull || chosen.length === MULTI_OPERATIONS_MAX) break
    chosen.push(path)
  }
  return chosen
}
