/**
 * A persistent watch for recipes. Unlike a watch of the application, it reports the end of its
 * session. If the application removes all watches of a path, this watch registers itself again.
 *
 * On a client, the watch keeps a mirror (a local cache of the watched znodes,
 * app/session/state/mirror.ts) and reports the changes of that cache. These changes can skip
 * intermediate states.
 */
import type { AnySessionId, Stat as StatOf } from '../../core/protocol/stat.js'
import type { WatchListener } from '../../app/api/arguments.js'
import { withoutContext } from '../../app/api/caller-context.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent, MirrorListener } from '../../app/session/state/mirror.js'

/** The event that a watch delivers. */
export type WatchEvent = Parameters<WatchListener>[0]

/** The stat of a znode, from any kind of session. */
export type Stat<Id extends AnySessionId = AnySessionId> = StatOf<Id>

export interface WatchCallbacks extends Pick<MirrorListener, 'urgency'> {
  /**
   * Called for each event, before the next txn is applied. The local state already contains the
   * whole txn of the event.
   */
  readonly onEvent?: (event: WatchEvent) => void
  /**
   * The session has changed its state but not ended. Reads that failed while a diverged replica was
   * being repaired may succeed now. On a client it is also called when the mirror was loaded or has
   * become exact.
   */
  readonly onState?: () => void
  /** The session has ended. No event follows, and the watch need not be removed. */
  readonly onEnd?: (error: Error) => void
}

/**
 * Registers the watch before it returns. If the session had already ended, no callback is called.
 * The callbacks do not run in the caller's async context.
 *
 * @returns A function that removes the watch. Idempotent.
 * @throws ZooKeeperError `OVERLOADED` if the thread has too many watches.
 */
export function persistentWatch(
  session: Coordinator,
  path: string,
  extent: Extent,
  { onEvent, onState, onEnd, urgency }: WatchCallbacks,
): () => void {
  if (session.endReason !== undefined) return () => undefined
  const stopWatching = session.follow(path, extent, { onEvent, onState, urgency })
  let isOpen = true
  const stateListener = (state: Coordinator['state'], error?: Error): void => {
    if (!isOpen) return
    if (state === 'connected' || state === 'suspended') return onState?.()
    stop()
    onEnd?.(error ?? session.endReason ?? new Error('the session has ended'))
  }
  const stop = (): void => {
    isOpen = false
    session.off('state', stateListener)
    stopWatching()
  }
  withoutContext(() => session.on('state', stateListener))
  return stop
}
