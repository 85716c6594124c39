/**
 * The events of a session: a change of its state, the lapse of its lease, and the events of watches
 * set with `watch: true`.
 */
import type { WatchEvent } from '../../../core/protocol/watch-event.js'
import type { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'

/**
 * The state of a session.
 *
 * - `connected`: a leader serves the session, and its lease is valid. The lease is the time for
 *   which the ensemble has promised not to expire the session.
 * - `suspended`: there is no leader, the lease has run out, or the replica's state is being
 *   repaired. The session can recover. This corresponds to ZooKeeper's `Disconnected`.
 * - `expired`: the ensemble has ended the session and deleted its ephemeral znodes. With `resume`,
 *   this state never occurs.
 * - `closed`: the program has closed the session or its replica.
 * - `failed`: the replica has stopped permanently.
 */
export type SessionState = 'connected' | 'suspended' | 'expired' | 'closed' | 'failed'

// This is a type and not an interface, because only a type has the implicit index signature that
// `Listeners` requires.
/** The events of a session, by name, with the types of their listeners. */
export type EventsOf<S = unknown> = {
  /**
   * The session's `state` has changed. `error` gives the reason if the session has expired or
   * failed.
   */
  state: (state: SessionState, error?: ZooKeeperError) => void
  /**
   * `alive` has turned `false`, so the session may lose its locks and ephemeral znodes: its lease
   * has run out, or it is closing or has ended. Fires before the `state` event that may follow. If
   * the thread was blocked, it fires as soon as the thread runs again. It fires on every change of
   * `alive` from `true` to `false`, even if the state stays `suspended` throughout.
   */
  lapse: () => void
  /**
   * Only with the option `resume`: the session has expired, and the next session is open. The
   * ephemeral znodes of the expired session are gone, so create them again here. The listener gets
   * the new value of `current`.
   */
  resume: (session: S) => void
  /**
   * A one-time watch that a read has set with `watch: true` has fired. This corresponds to
   * ZooKeeper's default watcher.
   */
  watch: (event: WatchEvent) => void
}

export const SESSION_EVENTS: readonly (keyof EventsOf)[] = ['state', 'lapse', 'resume', 'watch']
