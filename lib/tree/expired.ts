/**
 * Finds the containers and TTL znodes that the leader must delete. It changes nothing: the leader checks again that a
 * znode is expired when it prepares the deletion.
 *
 * @see org.apache.zookeeper.server.ContainerManager
 */
import { CONTAINER, KEPT } from '../protocol/retention.js'
import type { Tree } from './tree.js'
import type { Znode } from './znode.js'

/**
 * True for a container that had children and has none now, and for a TTL znode without children whose TTL has passed
 * since its data was last set. `wall` is ms since 1970.
 */
export function isExpired(
  { retention, numChildren, created, mtime }: Znode,
  wall: number,
): boolean {
  if (retention === KEPT || numChildren > 0) return false
  return retention === CONTAINER ? created > 0 : wall - mtime > retention
}

/**
 * Walks over all containers and TTL znodes again and again, in slices, so that a million of them do not block the
 * replica. It checks containers at longer intervals, because a client may leave its container empty for a moment.
 */
export class ExpiredWalk {
  readonly #tree: Tree
  readonly #containerIntervalMs: number
  /** A round over the znodes includes containers only if it starts at or after this time (monotonic ms). */
  #containersAt: number
  #takesContainers: boolean = false
  #paths: Iterator<string> | undefined = undefined

  /** @param mono  Monotonic ms. Containers are first checked one interval later. */
  constructor(tree: Tree, mono: number, containerIntervalMs: number) {
    this.#tree = tree
    this.#containerIntervalMs = containerIntervalMs
    this.#containersAt = mono + containerIntervalMs
  }

  /**
   * Checks the next `looksMax` containers and TTL znodes at most, and returns up to `pathsMax` expired paths. Stops
   * after the last such znode; the next call then starts again with the first.
   */
  next(
    { mono, wall }: { readonly mono: number; readonly wall: number },
    looksMax: number,
    pathsMax: number,
  ): string[] {
    const due: string[] = []
    if (this.#tree.retained.size === 0) return due
    this.#paths ??= this.#begin(mono)
    for (let looks = 0; looks < looksMax && due.length < pathsMax; looks++) {
      const { done, value: path } = this.#paths.next()
      if (done === true) {
        this.#paths = undefined
        break
      }
      const znode = this.#tree.get(path)
      if (znode === undefined || !isExpired(znode, wall)) continue
      if (znode.retention !== CONTAINER || this.#takesContainers) due.push(path)
    }
    return due
  }

  #begin(mono: number): Iterator<string> {
    this.#takesContainers = mono >= this.#containersAt
    if (this.#takesContainers) this.#containersAt = mono + this.#containerIntervalMs
    return this.#tree.retained.values()
  }
}
