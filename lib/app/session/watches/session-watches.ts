/**
 * The watches that were set through one session object. The View's table decides which watches a
 * change fires (core/tree/watches.ts). This file has the watchers, which receive the events. There
 * is one watcher per listener. So a listener that is registered in several ways on a path gets each
 * change once.
 *
 * A session has one `SessionWatches`, and each of its namespaces has another, which reports the
 * events with the paths of the namespace. All of these objects end with the session.
 */
import { TransientMap } from '../../../core/base/transient.js'
import { PERMS } from '../../../core/protocol/acl.js'
import type { Identity } from '../../../core/protocol/acl.js'
import type { WatchEvent, WatchEventType, WatchKind } from '../../../core/protocol/watch-event.js'
import type { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../../core/protocol/zxid.js'
import { mayDo } from '../../../core/tree/access.js'
import type { Firing, WatchTable } from '../../../core/tree/watches.js'
import { onAbort } from '../../api/abort.js'
import { CallerContext } from '../../api/caller-context.js'
import { badArguments, describe } from '../../api/arguments.js'
import type { RequestOptions, WatchListener } from '../../api/arguments.js'
import { rethrowLater } from '../../api/listeners.js'
import { WatchIterator } from '../../api/watch-iterator.js'
import { WatchContexts } from './watch-contexts.js'

/**
 * The mode of `addWatch`, as in ZooKeeper.
 *
 * - `persistent`: `NodeCreated`, `NodeDataChanged`, `NodeDeleted` and `NodeChildrenChanged` of the
 *   znode itself.
 * - `persistentRecursive`: `NodeCreated`, `NodeDataChanged` and `NodeDeleted` of the znode and of
 *   all its descendants.
 */
export type WatchMode = 'persistent' | 'persistentRecursive'

/**
 * The type of watches to remove: `data` (set by `exists` and `getData`), `child` (set by
 * `getChildren`), `persistent` or `persistentRecursive` (set by `addWatch` and `watch`), or `any`.
 */
export type WatchType = WatchKind | 'any'

/**
 * The options of `watch`. Aborting `signal` removes the watch, and the iterator throws the reason
 * after its buffered events.
 */
export interface WatchOptions extends RequestOptions {
  /**
   * Watches the whole subtree: the creation, data changes and deletion of the znode and of all its
   * descendants. There is no `NodeChildrenChanged` then.
   *
   * @default false
   */
  readonly recursive?: boolean | undefined
}

/** The options of `removeWatches`. */
export interface RemoveWatchesOptions {
  /**
   * Removes only the watches of this type.
   *
   * @default 'any'
   */
  readonly type?: WatchType | undefined
}

/** The receiver of a watch's events. */
export interface Watcher {
  /** True if `notify` only stores the event and runs no application code. */
  readonly isBuffer: boolean
  /** The identities of the owner decide which events the watcher may get. */
  readonly owner: Pick<WatchOwner, 'auth'>
  /** Delivers an event to the watcher. Must not throw. */
  notify(event: WatchEvent): void
  /**
   * Called instead of `notify` if an ACL hides the event from this watcher. The hidden event still
   * consumes a one-shot watch. Must not throw.
   */
  withhold?(event: WatchEvent): void
}

interface OwnWatcher extends Watcher {
  /** The async contexts in which the watches were set. Only the watcher of a listener has them. */
  contexts: WatchContexts | undefined
}

/** The session or namespace through which watches were set. */
export interface WatchOwner {
  /** The session's current identities. */
  readonly auth: readonly Identity[]
  /** Removes the namespace prefix from a path. */
  toClientPath(path: string): string
  /** Emits the session's 'watch' event, for `watch: true`. Must not throw. */
  onEvent(event: WatchEvent): void
}

/** The state that a session shares with its namespaces. */
interface SharedState {
  /** Each `SessionWatches` of the session or its namespaces that has at least one watch. */
  readonly members: Set<SessionWatches>
  ended: boolean
}

const KINDS: readonly WatchKind[] = ['data', 'child', 'persistent', 'persistentRecursive']

const REMOVED = {
  data: 'DataWatchRemoved',
  child: 'ChildWatchRemoved',
  persistent: 'PersistentWatchRemoved',
  persistentRecursive: 'PersistentWatchRemoved',
} as const satisfies Record<WatchKind, WatchEventType>

export function checkWatchMode(mode: unknown): asserts mode is WatchMode {
  if (mode === 'persistent' || mode === 'persistentRecursive') return
  const found = describe(mode)
  throw badArguments(
    `the mode of a watch must be 'persistent' or 'persistentRecursive', not ${found}`,
  )
}

export function checkWatchType(type: unknown): asserts type is WatchType | undefined {
  if (type === undefined || type === 'any' || KINDS.some((kind) => kind === type)) return
  const names = KINDS.map((kind) => `'${kind}'`).join(', ')
  throw badArguments(`option 'type' must be ${names} or 'any', not ${describe(type)}`)
}

/**
 * Delivers the events of one txn. Watchers that only store events come first. A callback can
 * already read the state after the txn, so all events must be stored before any callback runs.
 *
 * @returns false if an ACL has hidden an event from its watcher.
 */
export function notifyWatchers(firings: readonly Firing<Watcher>[]): boolean {
  let isComplete = true
  for (const firing of firings) if (firing[0].isBuffer && !notifyWatcher(firing)) isComplete = false
  for (const firing of firings)
    if (!firing[0].isBuffer && !notifyWatcher(firing)) isComplete = false
  return isComplete
}

/**
 * A watcher gets no event about a znode that it may not read (CVE-2024-23944). Returns false in
 * that case.
 */
function notifyWatcher([watcher, event, readers]: Firing<Watcher>): boolean {
  const mayRead = readers === undefined || mayDo(readers, PERMS.READ, watcher.owner.auth)
  if (mayRead) watcher.notify(event)
  else watcher.withhold?.(event)
  return mayRead
}

export class SessionWatches {
  readonly #table: WatchTable<Watcher>
  readonly #owner: WatchOwner
  readonly #shared: SharedState
  /** The watcher for `watch: true`: it emits the session's 'watch' event. */
  readonly #default: Watcher
  /** The watcher of each listener, kept while the listener has a watch. */
  readonly #watchers = new TransientMap<WatchListener, OwnWatcher>()
  readonly #iterators = new Map<Watcher, WatchIterator>()

  constructor(table: WatchTable<Watcher>, owner: WatchOwner, shared?: SharedState) {
    this.#table = table
    this.#owner = owner
    this.#shared = shared ?? { members: new Set(), ended: false }
    this.#default = this.#watcher(false, (event) => owner.onEvent(event), undefined)
  }

  /** Returns the watches of a namespace of the same session. */
  of(owner: WatchOwner): SessionWatches {
    return new SessionWatches(this.#table, owner, this.#shared)
  }

  /**
   * Adds a one-shot watch, for the session's 'watch' event or for a listener. `context` defaults to
   * the caller's.
   */
  addOnce(
    path: string,
    kind: 'data' | 'child',
    target: true | WatchListener,
    context?: CallerContext,
  ): void {
    this.#table.checkCapacity(path, target === true ? this.#default : this.#watchers.get(target))
    if (target === true) this.#add(path, kind, this.#default)
    else this.#addListener(path, kind, target, context ?? new CallerContext())
  }

  /**
   * @param context The async context in which the listener runs. The library's own listeners need
   *   none.
   * @param isLazy As for `WatchTable.add`.
   */
  add(
    path: string,
    mode: WatchMode,
    listener: WatchListener,
    context?: CallerContext,
    isLazy?: boolean,
  ): void {
    this.#table.checkCapacity(path, this.#watchers.get(listener))
    this.#addListener(path, mode, listener, context, isLazy)
  }

  /** Returns the listener's entry in the table, while it has a watch. */
  watcherOf(listener: WatchListener): Watcher | undefined {
    return this.#watchers.get(listener)
  }

  iterate(path: string, mode: WatchMode, signal: AbortSignal | undefined): WatchIterator {
    this.#table.checkCapacity(path, undefined)
    const iterator = new WatchIterator()
    iterator.onEnd(() => {
      this.#table.removeAll(watcher)
      this.#iterators.delete(watcher)
      this.#leaveIfIdle()
    })
    const watcher = this.#watcher(true, (event) => iterator.push(event), undefined)
    iterator.onEnd(signal && onAbort(signal, () => iterator.end({ reason: signal.reason })))
    this.#iterators.set(watcher, iterator)
    this.#add(path, mode, watcher)
    return iterator
  }

  /**
   * Removes the watches of that type on the path: all that were set through this object, or those
   * of one listener. Their watchers get one event per kind of watch. Iterators end after that
   * event.
   *
   * @param zxid The zxid of the events: the last one that the View has applied.
   * @returns true if at least one watch was removed.
   */
  remove(path: string, listener: WatchListener | undefined, type: WatchType, zxid: Zxid): boolean {
    const firings: Firing<Watcher>[] = []
    for (const watcher of this.#watchersOf(listener)) {
      for (const event of this.#take(path, watcher, type)) {
        firings.push([watcher, Object.freeze({ type: event, path, zxid })])
      }
    }
    notifyWatchers(firings)
    for (const [watcher] of firings) {
      if (!this.#table.isWatching(watcher)) this.#iterators.get(watcher)?.end()
    }
    return firings.length > 0
  }

  /**
   * Removes all watches when the session ends. Iterators throw `error`, if given, after their
   * buffered events.
   */
  end(error: ZooKeeperError | undefined): void {
    this.#shared.ended = true
    for (const member of this.#shared.members) member.#end(error)
    this.#shared.members.clear()
  }

  #end(error: ZooKeeperError | undefined): void {
    this.#table.removeAll(this.#default)
    for (const watcher of this.#watchers.values()) this.#table.removeAll(watcher)
    this.#watchers.clear()
    for (const iterator of this.#iterators.values()) {
      iterator.end(error === undefined ? undefined : { reason: error })
    }
  }

  #add(path: string, kind: WatchKind, watcher: Watcher, isLazy?: boolean): void {
    if (this.#shared.ended) return
    this.#shared.members.add(this)
    this.#table.add(path, kind, watcher, isLazy)
  }

  /** A watch that is set again keeps its first context. */
  #addListener(
    path: string,
    kind: WatchKind,
    listener: WatchListener,
    context: CallerContext | undefined,
    isLazy?: boolean,
  ): void {
    const watcher = this.#watcherFor(listener)
    if (context !== undefined && !this.#table.has(path, kind, watcher)) {
      if (watcher.contexts === undefined) watcher.contexts = new WatchContexts(path, kind, context)
      else watcher.contexts.set(path, kind, context)
    }
    this.#add(path, kind, watcher, isLazy)
  }

  #takeContext(watcher: OwnWatcher, event: WatchEvent): CallerContext | undefined {
    return watcher.contexts?.take(event, (path, kind) => this.#table.has(path, kind, watcher))
  }

  #watchersOf(listener: WatchListener | undefined): Watcher[] {
    if (listener === undefined) {
      return [this.#default, ...this.#watchers.values(), ...this.#iterators.keys()]
    }
    const watcher = this.#watchers.get(listener)
    return watcher === undefined ? [] : [watcher]
  }

  /**
   * Removes the watcher's watches of that type. Returns the event types to send, such as
   * `DataWatchRemoved`.
   */
  #take(path: string, watcher: Watcher, type: WatchType): Set<WatchEventType> {
    const events = new Set<WatchEventType>()
    for (const kind of type === 'any' ? KINDS : [type]) {
      if (this.#table.remove(path, kind, watcher)) events.add(REMOVED[kind])
    }
    return events
  }

  #watcherFor(listener: WatchListener): OwnWatcher {
    const known = this.#watchers.get(listener)
    if (known !== undefined) return known
    const call = (event: WatchEvent): void => {
      try {
        listener(event)
      } catch (error) {
        rethrowLater(error)
      }
    }
    const watcher = this.#watcher(false, call, listener)
    this.#watchers.set(listener, watcher)
    return watcher
  }

  #watcher(
    isBuffer: boolean,
    deliver: (event: WatchEvent) => void,
    listener: WatchListener | undefined,
  ): OwnWatcher {
    const owner = this.#owner
    const watcher: OwnWatcher = {
      isBuffer,
      owner,
      contexts: undefined,
      notify: (event) => {
        if (this.#shared.ended) return
        const path = owner.toClientPath(event.path)
        const shown = path === event.path ? event : Object.freeze({ ...event, path })
        const context = this.#takeContext(watcher, event)
        if (context === undefined) deliver(shown)
        else context.run(deliver, shown)
        this.#forgetIfIdle(watcher, listener)
      },
      withhold: (event) => {
        this.#takeContext(watcher, event)
        this.#forgetIfIdle(watcher, listener)
      },
    }
    return watcher
  }

  /**
   * Forgets a watcher without watches. Otherwise memory would leak in applications that pass a new
   * function to each read.
   */
  #forgetIfIdle(watcher: Watcher, listener: WatchListener | undefined): void {
    if (this.#table.isWatching(watcher)) return
    // After its last watch fired, the listener may have been registered again, with a new watcher.
    if (listener !== undefined && this.#watchers.get(listener) === watcher) {
      this.#watchers.delete(listener)
    }
    this.#leaveIfIdle()
  }

  #leaveIfIdle(): void {
    if (this.#watchers.size > 0 || this.#iterators.size > 0) return
    if (!this.#table.isWatching(this.#default)) this.#shared.members.delete(this)
  }
}
