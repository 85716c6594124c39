/**
 * The orders of the primary and the heartbeats of its workers. Node emits a message with such a
 * `cmd` as `internalMessage`, so the program's listeners do not get it. The two sides may be of
 * different releases, and each ignores what it does not know.
 */
import type { RunningWork } from '../app/session/lifecycle/supervision.js'

export const COMMAND = 'NODE_VIVARIUM'
export const HEARTBEAT_MS = 1000

export type Order =
  /** Take no more work. With `keepsPorts`, go on accepting requests until SIGTERM. */
  | { readonly act: 'closing'; readonly keepsPorts: boolean }
  /** Show that the event loop is not blocked. */
  | { readonly act: 'ping' }
  /** Shut down as on SIGTERM, but give running jobs this time before any timeout begins. */
  | { readonly act: 'drain'; readonly drainMs: number }
  /** That time is over. */
  | { readonly act: 'endDrain' }

/** Workers up to 0.6.0 send none, and know only the orders `closing` and `ping`. */
export interface Heartbeat {
  readonly residentBytes?: number | undefined
  /** The longest recent delay of the event loop. */
  readonly delayMs: number
  /** What the process is still doing. It is reported only during a shutdown. */
  readonly running?: RunningWork | undefined
  /** What the shutdown has given up so far. */
  readonly cutOff?: RunningWork | undefined
}

export type Message = { readonly cmd?: unknown } & (
  | Order
  | { readonly act: 'heartbeat'; readonly heartbeat: Heartbeat }
)
