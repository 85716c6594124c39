/**
 * Sets the watches of a client that has reconnected with its session. Changes that happened
 * meanwhile are reported at once. Watches on unchanged znodes are set again.
 *
 * One-shot watches work exactly as in ZooKeeper (DataTree.setWatches). For persistent and recursive
 * watches, ZooKeeper loses the changes that happened meanwhile. Here the client gets the changes
 * that can be inferred from the znodes' stats. The stats do not show which znodes were deleted: see
 * docs/zookeeper/gateway.md.
 */
import type { Stat } from '../core/protocol/stat.js'
import type { WatchEvent } from '../core/protocol/watch-event.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import type { Zxid } from '../core/protocol/zxid.js'
import type { RemoteSession } from '../app/view/gateway-port.js'
import { CATCH_UP_NODES_MAX } from './bounds.js'

export interface WatchLists {
  /** The last zxid that the client has seen. Later changes are reported. */
  readonly relativeZxid: Zxid
  readonly data: readonly string[]
  readonly exist: readonly string[]
  readonly child: readonly string[]
  readonly persistent: readonly string[]
  readonly persistentRecursive: readonly string[]
}

/** Marks a znode that the client may not read. Nothing is reported about it. */
const HIDDEN = 'hidden'

/**
 * Registers the watches and reports the missed changes. Call it from `RemoteSession.read`, so that
 * no txn is applied in between.
 *
 * @param zxid The last zxid of this replica. All events have this zxid, because one event may stand
 *   for several txns.
 * @returns false if the recursive watches cover too many znodes. Changes to znodes beyond
 *   CATCH_UP_NODES_MAX are then not reported.
 */
export function catchUp(
  session: RemoteSession,
  lists: WatchLists,
  zxid: Zxid,
  notify: (event: WatchEvent) => void,
): boolean {
  return new CatchUp(session, lists, zxid, notify).run()
}

class CatchUp {
  readonly #session: RemoteSession
  readonly #lists: WatchLists
  readonly #since: Zxid
  readonly #zxid: Zxid
  readonly #notify: (event: WatchEvent) => void
  /**
   * The reported changes. Persistent watches may overlap, but a client must get one change of a
   * path only once.
   */
  readonly #notified = new Set<string>()
  #budget = CATCH_UP_NODES_MAX

  constructor(
    session: RemoteSession,
    lists: WatchLists,
    zxid: Zxid,
    notify: (event: WatchEvent) => void,
  ) {
    this.#session = session
    this.#lists = lists
    this.#since = lists.relativeZxid
    this.#zxid = zxid
    this.#notify = notify
  }

  run(): boolean {
    const { data, exist, child, persistent, persistentRecursive } = this.#lists
    for (const path of data) this.#data(path)
    for (const path of exist) this.#exist(path)
    for (const path of child) this.#child(path)
    for (const path of persistent) this.#persistent(path)
    for (const path of persistentRecursive) this.#recursive(path)
    return this.#budget >= 0
  }

  #data(path: string): void {
    const stat = this.#stat(path)
    if (stat === undefined) this.#emit('NodeDeleted', path)
    else if (stat !== HIDDEN && stat.mzxid > this.#since) this.#emit('NodeDataChanged', path)
    else this.#session.addWatch(path, 'data')
  }

  #exist(path: string): void {
    const stat = this.#stat(path)
    if (stat !== undefined && stat !== HIDDEN) this.#emit('NodeCreated', path)
    else this.#session.addWatch(path, 'data')
  }

  #child(path: string): void {
    const stat = this.#stat(path)
    if (stat === undefined) this.#emit('NodeDeleted', path)
    else if (stat !== HIDDEN && stat.pzxid > this.#since) this.#emit('NodeChildrenChanged', path)
    else this.#session.addWatch(path, 'child')
  }

  #persistent(path: string): void {
    this.#session.addWatch(path, 'persistent')
    const stat = this.#stat(path)
    if (stat === HIDDEN) return
    if (stat === undefined) return this.#missing(path)
    this.#node(path, stat)
    // Creating a znode sets its pzxid to its czxid. So only a pzxid above czxid means that its
    // children have changed.
    const seen = Math.max(this.#since, stat.czxid)
    if (stat.pzxid > seen) this.#once('NodeChildrenChanged', path)
  }

  #recursive(path: string): void {
    this.#session.addWatch(path, 'persistentRecursive')
    const paths = [path]
    for (let next = paths.pop(); next !== undefined; next = paths.pop()) {
      this.#budget -= 1
      if (this.#budget < 0) return
      const stat = this.#stat(next)
      if (stat === HIDDEN) continue
      if (stat === undefined) {
        this.#missing(next)
        continue
      }
      this.#node(next, stat)
      if (stat.numChildren === 0) continue
      const above = next === '/' ? '' : next
      for (const name of this.#session.children(next).children) paths.push(`${above}/${name}`)
    }
  }

  #node(path: string, stat: Stat): void {
    if (stat.czxid > this.#since) this.#once('NodeCreated', path)
    else if (stat.mzxid > this.#since) this.#once('NodeDataChanged', path)
  }

  /**
   * Reports a deletion if the znode may have been deleted while the client was away. If the
   * children of its nearest existing ancestor did not change in that time, the znode was already
   * missing, and nothing is reported.
   */
  #missing(path: string): void {
    const stat = this.#nearestAbove(path)
    const isUnchanged = stat !== undefined && stat !== HIDDEN && stat.pzxid <= this.#since
    if (!isUnchanged) this.#once('NodeDeleted', path)
  }

  /**
   * Returns the stat of the nearest existing ancestor. The search begins at the root and ends at
   * the first missing znode, because a client may send paths of thousands of components.
   */
  #nearestAbove(path: string): Stat | typeof HIDDEN | undefined {
    let nearest = this.#stat('/')
    for (let slash = path.indexOf('/', 1); slash > 0; slash = path.indexOf('/', slash + 1)) {
      const stat = this.#stat(path.slice(0, slash))
      if (stat === undefined) break
      nearest = stat
    }
    return nearest
  }

  #stat(path: string): Stat | typeof HIDDEN | undefined {
    try {
      return this.#session.stat(path)
    } catch (error) {
      if (error instanceof ZooKeeperError && error.code === 'NO_AUTH') return HIDDEN
      throw error
    }
  }

  #once(type: WatchEvent['type'], path: string): void {
    const key = `${type} ${path}`
    if (this.#notified.has(key)) return
    this.#notified.add(key)
    this.#emit(type, path)
  }

  #emit(type: WatchEvent['type'], path: string): void {
    this.#notify({ type, path, zxid: this.#zxid })
  }
}
