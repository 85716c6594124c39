/**
 * The events of a session: a change of its state, the lapse of its lease, and the events of watches set with `watch:
 * true`.
 */
import type { WatchEvent } from '../../core/protocol/watch-event.js'
import type { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

export type SessionState = 'connected' | 'suspended' | 'expired' | 'closed' | 'failed'

// This is a type and not an interface, because only a type has the implicit index signature that `Listeners` requires.
export type EventsOf<S = unknown> = {
  state: (state: SessionState, error?: ZooKeeperError) => void
  /**
   * `alive` has turned `false`, because the lease has lapsed, or the session is closing or has ended. Fires before the
   * `state` event that may follow. If the thread was blocked, it fires as soon as the thread runs again. It fires on
   * every change of `alive` from `true` to `false`, even if the state stays `suspended` throughout.
   */
  lapse: () => void
  /**
   * Only with the option `resume`: the session has expired, and the next one is open. The ephemerals of the expired
   * session are gone. The listener gets the new value of `current`.
   */
  resume: (session: S) => void
  watch: (event: WatchEvent) => void
}

export const SESSION_EVENTS: readonly (keyof EventsOf)[] = ['state', 'lapse', 'resume', 'watch']
