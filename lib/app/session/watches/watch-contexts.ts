/**
 * Remembers the `AsyncLocalStorage` context in which each watch of one listener was set, so that
 * the listener runs in that context. One function may watch many paths, each for a different
 * caller.
 */
import { parentOf } from '../../../core/protocol/path.js'
import type { WatchEvent, WatchEventType, WatchKind } from '../../../core/protocol/watch-event.js'
import type { CallerContext } from '../../api/caller-context.js'

/**
 * For each type of event: the kinds of watches on the event's own path that can cause it, or whose
 * removal it reports.
 */
const KINDS_OF: Readonly<Record<WatchEventType, readonly WatchKind[]>> = {
  NodeCreated: ['data', 'persistent'],
  NodeDataChanged: ['data', 'persistent'],
  NodeDeleted: ['data', 'child', 'persistent'],
  NodeChildrenChanged: ['child', 'persistent'],
  DataWatchRemoved: ['data'],
  ChildWatchRemoved: ['child'],
  PersistentWatchRemoved: ['persistent', 'persistentRecursive'],
}

export class WatchContexts {
  /**
   * The first watch is stored in fields, because most listeners have only one watch and then need
   * no map.
   */
  readonly #firstPath: string
  readonly #firstKind: WatchKind
  #first: CallerContext | undefined
  #others: Partial<Record<WatchKind, Map<string, CallerContext>>> | undefined

  constructor(path: string, kind: WatchKind, context: CallerContext) {
    this.#firstPath = path
    this.#firstKind = kind
    this.#first = context
  }

  /** Stores the context of a watch, or removes it if `context` is `undefined`. */
  set(path: string, kind: WatchKind, context: CallerContext | undefined): void {
    if (kind === this.#firstKind && path === this.#firstPath) this.#first = context
    else if (context === undefined) this.#others?.[kind]?.delete(path)
    else ((this.#others ??= {})[kind] ??= new Map()).set(path, context)
  }

  /**
   * Returns the context of the watch that has fired, and forgets the watches that the event has
   * ended. The event of a removal has no context here, because it is a part of the call of
   * `removeWatches`.
   */
  take(
    { type, path }: WatchEvent,
    isSet: (path: string, kind: WatchKind) => boolean,
  ): CallerContext | undefined {
    let found: CallerContext | undefined
    for (const kind of KINDS_OF[type]) {
      const context = this.#get(path, kind)
      if (context === undefined) continue
      found ??= context
      if (!isSet(path, kind)) this.set(path, kind, undefined)
    }
    if (type.endsWith('Removed')) return undefined
    for (let at = path; found === undefined; at = parentOf(at)) {
      found = this.#get(at, 'persistentRecursive')
      if (at === '/') break
    }
    return found
  }

  #get(path: string, kind: WatchKind): CallerContext | undefined {
    const isFirst = kind === this.#firstKind && path === this.#firstPath
    return isFirst ? this.#first : this.#others?.[kind]?.get(path)
  }
}
