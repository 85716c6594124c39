/**
 * A client's local state: a cache, the *copy*, of the parts of the tree to which recipes subscribe.
 * A subscription is a *mirror* (app/session/state/mirror.ts), and the part that it covers is an
 * *area* (areas.ts).
 *
 * Persistent watches name the znodes that have changed. A *round* reads them (round.ts), and an
 * *update* shows all its results at once (update.ts). The next round reads what has changed
 * meanwhile. Like a snapshot of a replica, an update can skip states, and its events come from the
 * difference.
 *
 * Guarantees:
 *
 * 1. Each znode shows a state that it has had, and never an older one than before.
 * 2. After an update, every znode is at least as new as the beginning of the round. A znode is
 *    newer only if it has changed during the round. So the copy can show a change of one znode
 *    before an earlier change of another.
 * 3. A round reads only what was known when it began, and what its listings find. So no stream of
 *    writes keeps it from ending. `whenCurrent` waits for two rounds at most, if the connection
 *    lasts, and for one more if an atomic subtree has just ceased to be exact.
 * 4. While `isExact` is true, the names and data of an atomic subtree are those of one moment
 *    between two txns (consistency.ts). It turns true when the writes to that subtree pause for a
 *    round trip. It also does so under steady writes that only create znodes, or that only change
 *    up to 1,000 znodes.
 * 5. A znode keeps its `Stat` object until it changes, also across connections and sessions.
 * 6. A parent's children are listed once. Then their names follow from events. Its `numChildren` is
 *    always the number of names in the copy, and its `cversion` grows whenever they change.
 *    `cversion` and `pzxid` are the server's once the writes pause.
 * 7. Events fire after the update, deletions first. A znode that was deleted and created again has
 *    both events. One that was created and deleted between two reads has none. All events of an
 *    update have the same `zxid`, which is greater than that of all earlier events. It need not be
 *    the zxid of a txn.
 * 8. Without a connection the copy stays readable. Each new connection reads all of it again,
 *    because a server need not repeat the events of persistent watches. The differences fire
 *    events.
 * 9. A znode that the session may not read is listed by its parent, and reading it throws
 *    `NO_AUTH`. No event tells of a new ACL, and a server may withhold the events of a hidden
 *    znode. Such a change shows when the znode or its parent is read next, or after `invalidate` or
 *    `invalidateAll`.
 */
import { Fifo } from '../../core/base/fifo.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Notification } from '../../shell/jute/replies.js'
import { microtask } from '../../app/api/microtask.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { Extent, Firing, Mirror, MirrorListener } from '../../app/session/state/mirror.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import { AreaWatches } from './area-watches.js'
import type { SessionWatches } from './area-watches.js'
import { ancestorsOf, Area, Areas, isBegun, isFollowing, NEED } from './areas.js'
import { CopiedTree } from './copied-tree.js'
import { Consistency } from './consistency.js'
import { CHILDREN, PendingChanges, SELF } from './pending-changes.js'
import { reportUpdate, Update } from './update.js'
import { Round } from './round.js'
import type { Send } from './round.js'

/** The session from which the copy reads: a `Link`. */
export interface Source {
  readonly isConnected: boolean
  send(...args: Parameters<Send>): void
  readonly watches: SessionWatches
}

export class Copy {
  readonly tree: CopiedTree
  #firing: Firing | undefined
  readonly #watches: AreaWatches
  readonly #clock: Clock
  readonly #areas = new Areas()
  readonly #consistency = new Consistency(this.#areas)
  /** The areas that are new or stale. */
  readonly #unread = new Set<Area>()
  #pending = new PendingChanges()
  #source: Source | undefined
  #round: Round | undefined
  #isBeginningDue = false
  /** The callbacks of `whenCurrent`, each with the number of the round that it waits for. */
  readonly #waiting = new Fifo<{ readonly round: number; readonly callback: () => void }>()
  /** The number of the latest round that has begun. */
  #rounds = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#watches = new AreaWatches(clock, (area) => this.#invalidateArea(area))
    this.tree = new CopiedTree(this.#areas)
  }

  /** The number of areas and znodes that the copy holds. */
  get size(): number {
    return this.#areas.all.size + this.tree.znodes.size + this.tree.counted.size
  }

  /** @param path A path of the whole tree, like the paths of the events. */
  mirror(path: string, extent: Extent, listener: MirrorListener = {}): Mirror {
    const area = this.#areas.find(path, extent) ?? this.#open(path, extent)
    const user = { ...listener }
    const consistency = this.#consistency
    const firing = (): Firing | undefined => this.#firing
    area.users.add(user)
    return {
      get isLoaded() {
        return area.isLoaded
      },
      get isExact() {
        return consistency.isExact(area)
      },
      get firing() {
        return firing()
      },
      release: () => {
        if (area.users.delete(user) && area.users.size === 0) this.#close(area)
      },
    }
  }

  /**
   * Calls `callback` when the copy shows all changes whose events came before this call, and all
   * mirrors that exist now are loaded. That may be at once. The callbacks keep their order, come
   * after the events, and must not throw.
   */
  whenCurrent(callback: () => void): void {
    for (const area of this.#watches.refused) this.#invalidateArea(area)
    const hasWork = this.#hasWork
    if (!hasWork && this.#round === undefined && this.#waiting.length === 0) return callback()
    this.#waiting.push({ round: this.#rounds + (hasWork ? 1 : 0), callback })
  }

  /** Calls all waiting callbacks of `whenCurrent` now, because no session will read again. */
  end(): void {
    for (let next; (next = this.#waiting.shift()) !== undefined;) next.callback()
  }

  /** Reads the znode again, because it may have changed without an event. */
  invalidate(path: string): void {
    this.#mark(path, SELF)
  }

  /**
   * Reads everything again. Call this when the session has a new identity, which ACLs may treat
   * differently.
   */
  invalidateAll(): void {
    for (const area of this.#areas.all) this.#invalidateArea(area)
  }

  /** Call this for each new session, before its first `onConnected`. */
  attach(source: Source): void {
    this.onDisconnected()
    this.#source = source
    this.#watches.attach(source.watches)
  }

  onConnected(): void {
    this.#beginSoon()
  }

  onDisconnected(): void {
    this.#round?.abandon()
    this.#round = undefined
    this.#pending = new PendingChanges()
    this.tree.counted.clear()
    for (const area of this.#areas.all) if (area.phase === 'reading') area.phase = 'stale'
    this.invalidateAll()
  }

  onEvent({ type, path }: Pick<Notification, 'type' | 'path'>): void {
    if (this.#areas.all.size === 0) return
    if (type === 'NodeChildrenChanged') return this.#mark(path, CHILDREN)
    if (type === 'NodeDataChanged') return this.#mark(path, SELF)
    if (type !== 'NodeCreated' && type !== 'NodeDeleted') return
    this.#mark(path, SELF)
    const parent = parentOf(path)
    if (this.#areas.needOf(parent, isBegun) !== NEED.folder) return
    this.#mark(parent, CHILDREN)
    this.#pending.setName(path, type === 'NodeCreated')
    const counts = this.tree.counted.get(parent)
    if (counts === undefined) return
    const numChildren = counts.numChildren + (type === 'NodeCreated' ? 1 : -1)
    this.tree.counted.set(parent, { cversion: (counts.cversion + 1) | 0, numChildren })
  }

  get #hasWork(): boolean {
    return this.#unread.size > 0 || this.#pending.unread.size > 0 || this.#pending.names.size > 0
  }

  #mark(path: string, what: number): void {
    if (this.#areas.needOf(path, isBegun) < NEED.znode) return
    this.#pending.mark(path, what)
    this.#beginSoon()
  }

  #open(path: string, extent: Extent): Area {
    const area = new Area(path, extent)
    if (this.#isCovered(area)) {
      area.phase = 'following'
      area.isLoaded = true
    } else {
      this.#unread.add(area)
      this.#beginSoon()
    }
    this.#areas.add(area)
    this.#consistency.add(area)
    this.#watches.add(area)
    return area
  }

  /** True if other areas have already loaded all that the area needs. */
  #isCovered({ path, extent, isSubtree }: Area): boolean {
    if (extent === 'atomicSubtree') return false
    if (!this.tree.znodes.has(path) && this.tree.isBelowHidden(path)) return false
    if (isSubtree) return this.#areas.isInSubtree(path, isFollowing)
    return this.#areas.needOf(path, isFollowing) >= (extent === 'znode' ? NEED.znode : NEED.folder)
  }

  #invalidateArea(area: Area): void {
    if (area.phase === 'following') area.phase = 'stale'
    this.#unread.add(area)
    this.#beginSoon()
  }

  #close(area: Area): void {
    this.#areas.delete(area)
    this.#consistency.delete(area)
    this.#unread.delete(area)
    this.tree.prune(area)
    this.#watches.delete(area)
    if (this.#waiting.length > 0) this.#beginSoon()
  }

  /** Begins a round in a microtask, so that one round handles all events of a network packet. */
  #beginSoon(): void {
    if (this.#isBeginningDue || this.#round !== undefined) return
    this.#isBeginningDue = true
    microtask(() => {
      this.#isBeginningDue = false
      this.#begin(false)
    })
  }

  /**
   * @param isBetweenTxns True if the latest message of the server was an answer, so that no txn's
   *   events have arrived only in part.
   */
  #begin(isBetweenTxns: boolean): void {
    if (this.#round !== undefined) return
    if (!this.#hasWork) return this.#callWaiting()
    const source = this.#source
    if (source?.isConnected !== true) return
    const pending = this.#pending
    const areas = [...this.#unread]
    this.#pending = new PendingChanges()
    this.#unread.clear()
    this.#rounds += 1
    this.#watches.onBegin()
    const round: Round = new Round({
      send: (request, receiver) => source.isConnected && sendOrRefuse(source, request, receiver),
      clock: this.#clock,
      areas: this.#areas,
      tree: this.tree,
      pending: this.#pending,
      onDone: () => this.#finish(round, pending, areas, isBetweenTxns),
    })
    this.#round = round
    for (const area of areas) area.phase = 'reading'
    this.#consistency.onBegin(round, this.tree, pending)
    for (const { path, extent } of areas) if (extent !== 'znode') round.list(path)
    // Areas that overlap must agree on which znodes exist, also below a hidden znode.
    const inner = areas.flatMap(({ path, extent }) =>
      extent === 'znode' ? [] : [...this.#areas.below(path)],
    )
    for (const { path } of new Set([...areas, ...inner])) {
      for (const each of [path, ...ancestorsOf(path)]) round.read(each)
    }
    for (const path of pending.unread.keys()) round.read(path)
    round.proceed()
  }

  #finish(
    round: Round,
    { names }: PendingChanges,
    read: readonly Area[],
    isBetweenTxns: boolean,
  ): void {
    const { tree } = this
    const isUnreported = (area: Area, path: string): boolean =>
      this.#watches.refused.has(area) && !round.isAsAtFirst(path)
    const exact = this.#consistency.onDone(round, this.#pending, isBetweenTxns, isUnreported)
    const update = new Update(tree, this.#areas, round.found, this.#pending)
    const changes = update.apply(names)
    const isChanged = changes.length + update.parents.length > 0
    tree.lastZxid = Math.max(tree.lastZxid + (isChanged ? 1 : 0), round.zxid)
    const reports = reportUpdate(this.#areas, changes, update.parents, tree.lastZxid)
    for (const area of read) {
      area.phase = this.#unread.has(area) ? 'stale' : 'following'
      area.isLoaded = true
    }
    const restated = update.parents.filter(({ isNamed }) => !isNamed)
    this.#firing = [
      ...changes,
      ...restated.map(({ path }) => ({ kind: 'data', path, parent: parentOf(path) }) as const),
    ]
    for (const [area, user, event] of reports) if (area.users.has(user)) user.onEvent?.(event)
    for (const area of new Set([...read, ...exact])) {
      for (const user of Array.from(area.users)) if (area.users.has(user)) user.onState?.()
    }
    this.#firing = undefined
    this.#callWaiting()
    // A callback may have ended the connection.
    if (this.#round === round) this.#round = undefined
    this.#begin(round.zxid > 0)
  }

  #callWaiting(): void {
    // A store shows its changes only in an exact subtree, and the callbacks must not overtake them.
    const shown = this.#rounds - (this.#consistency.hasFirstMiss ? 1 : 0)
    for (let next; (next = this.#waiting.first) !== undefined;) {
      if (next.round > shown && this.#hasWork) return
      this.#waiting.shift()
      next.callback()
    }
  }
}

/**
 * Many reads in one request can exceed `maxRequestBytes`. Reports that as a refusal, so that the
 * round sends them one by one.
 */
function sendOrRefuse(source: Source, ...[request, receiver]: Parameters<Send>): void {
  try {
    source.send(request, receiver)
  } catch (error) {
    if (request.kind !== 'multiRead') throw error
    ignore(error, 'send a multiRead', 'BAD_ARGUMENTS')
    receiver({ xid: 0, zxid: 0, err: ERRNO.BAD_ARGUMENTS, body: undefined })
  }
}
