/**
 * Waits until the local state, which is this process's copy of the tree, is as expected. Each event of the watch or of
 * the session only causes another check. So an event alone never ends the waiting (CURATOR-GH-1290).
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent } from '../../app/session/mirror.js'
import type { WatchMode } from '../../app/session/session-watches.js'
import { observe } from './persistent-watch.js'
import type { WatchCallbacks } from './persistent-watch.js'

/** The path to watch for changes. */
export interface WatchedPath {
  readonly session: Coordinator
  readonly path: string
  /** Default: 'persistent'. */
  readonly mode?: WatchMode | undefined
  /** What a client copies, and so what `read` may read there. Default: as for `observe`. */
  readonly extent?: Extent | undefined
  /** Subscribes to a watch that several calls share, instead of setting one. Returns the function that ends this. */
  readonly follow?: ((callbacks: WatchCallbacks) => () => void) | undefined
}

/**
 * Calls `read` now, and again after each txn that the watch reports, before the next txn is applied. Resolves with the
 * first result that is not `undefined`. Always removes its watch.
 *
 * @param read Reads with the session's Sync methods.
 * @throws `signal.reason` if the signal is aborted.
 * @throws The error that ended the session, if it ends first.
 * @throws Any error of `read` except `CONNECTION_LOSS`, which means that a diverged replica is being repaired,
 *   or that a client's copy is being loaded.
 */
export function awaitState<T>(
  { session, path, mode = 'persistent', extent, follow }: WatchedPath,
  read: () => T | undefined,
  signal?: AbortSignal,
): Promise<T> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    let finish: (() => void) | undefined = () => undefined
    const settle = (how: () => void): void => {
      finish?.()
      finish = undefined
      how()
    }
    const check = (): void => {
      if (finish === undefined) return
      try {
        const seen = read()
        if (seen !== undefined) settle(() => resolve(seen))
      } catch (error) {
        if (codeOf(error) === 'CONNECTION_LOSS') return
        settle(() => reject(session.endReason ?? error))
      }
    }
    // A client can read only after it has taken a mirror.
    if (session.hasWholeTree) check()
    if (finish === undefined) return
    const end = session.endReason
    if (end !== undefined) throw end
    const onEnd = (error: Error): void => settle(() => reject(error))
    const callbacks = { onEvent: check, onState: check, onEnd }
    const stop = follow?.(callbacks) ?? observe(session, path, mode, callbacks, extent)
    const stopListening = signal && onAbort(signal, () => settle(() => reject(signal.reason)))
    finish = () => {
      stop()
      stopListening?.()
    }
    if (!session.hasWholeTree) check()
  })
}
