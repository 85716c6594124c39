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
  readonly #byKind: Record<WatchKind, Map<string, CallerContext> | undefined> = {
    data: undefined,
    child: undefined,
    persistent: undefined,
    persistentRecursive: undefined,
  }

  set(path: string, kind: WatchKind, context: CallerContext): void {
    ;(this.#byKind[kind] ??= new Map()).set(path, context)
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
      const contexts = this.#byKind[kind]
      if (contexts === undefined) continue
      found ??= contexts.get(path)
      if (!isSet(path, kind)) contexts.delete(path)
    }
    return type.endsWith('Removed') ? undefined : (found ?? this.#recursiveFor(path))
  }

  #recursiveFor(path: string): CallerContext | undefined {
    const contexts = this.#byKind.persistentRecursive
    if (contexts === undefined) return undefined
    let at = path
    while (at !== '/' && !contexts.has(at)) at = parentOf(at)
    return contexts.get(at)
  }
}
