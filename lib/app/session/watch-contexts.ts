/** The contexts in which the watches of one listener were set. One function may watch many paths, each for another caller. */
import { parentOf } from '../../core/protocol/path.js'
import type { WatchEvent, WatchEventType, WatchKind } from '../../core/protocol/watch-event.js'
import type { CallerContext } from '../api/caller-context.js'

/** The watches on its own path that an event can come from, or that it removes. */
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
  /** Most listeners have one watch, and need no map. */
  readonly #firstPath: string
  readonly #firstKind: WatchKind
  #first: CallerContext | undefined
  #others: Partial<Record<WatchKind, Map<string, CallerContext>>> | undefined

  constructor(path: string, kind: WatchKind, context: CallerContext) {
    this.#firstPath = path
    this.#firstKind = kind
    this.#first = context
  }

  /** `undefined` forgets the context. */
  set(path: string, kind: WatchKind, context: CallerContext | undefined): void {
    if (kind === this.#firstKind && path === this.#firstPath) this.#first = context
    else if (context === undefined) this.#others?.[kind]?.delete(path)
    else ((this.#others ??= {})[kind] ??= new Map()).set(path, context)
  }

  /**
   * Returns the context of the watch that has fired, and forgets the watches that the event has ended. The event of a removal
   * has no context here, because it is a part of the call of `removeWatches`.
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
