/**
 * The orders of the primary and the heartbeats of its workers. Node emits a message with such a
 * `cmd` as `internalMessage`, so the program's listeners do not get it. The two sides may be of
 * different releases that share a protocol version, and each ignores what it does not know.
 */
import type { RunningWork } from '../app/session/lifecycle/supervision.js'
import type { ProtocolRange } from '../core/protocol/upgrade.js'

export const COMMAND = 'NODE_VIVARIUM'
export const HEARTBEAT_MS = 1000

/** The variable that has a `ServiceState` as JSON. */
export const SERVICE_VARIABLE = 'NODE_VIVARIUM_SERVICE'

/** What a new process must know before its program runs. */
export interface ServiceState {
  /** The protocol versions of the primary. */
  readonly protocol: ProtocolRange
  /** The files of the Unix sockets on which other workers listen. */
  readonly sockets: readonly string[]
  readonly data: DataGuard
}

export interface DataGuard {
  /** The directories and connect strings that the former process has opened. */
  readonly places: readonly string[]
  /** Those that no running process has open. */
  readonly unused: readonly string[]
  /** Set if the former process was only a client: the variables that had its connect strings. */
  readonly clientVariables?: readonly string[] | undefined
}

export type Order =
  /** Take no more work. With `keepsPorts`, go on accepting requests until SIGTERM. */
  | { readonly act: 'closing'; readonly keepsPorts: boolean }
  /** Show that the event loop is not blocked. */
  | { readonly act: 'ping' }
  /** Shut down as on SIGTERM, but give running jobs this time before any timeout begins. */
  | { readonly act: 'drain'; readonly drainMs: number }
  /** That time is over. */
  | { readonly act: 'endDrain' }

export interface Heartbeat {
  readonly residentBytes?: number | undefined
  /** The longest recent delay of the event loop. */
  readonly delayMs: number
  /** What the process is still doing. It is reported only during a shutdown. */
  readonly running?: RunningWork | undefined
  /** What the shutdown has given up so far. */
  readonly cutOff?: RunningWork | undefined
  /** True if hooks of signal-exit will follow the default shutdown. */
  readonly runsExitHooks?: boolean | undefined
}

export type Message = { readonly cmd?: unknown } & (
  | Order
  | { readonly act: 'heartbeat'; readonly heartbeat: Heartbeat }
)
