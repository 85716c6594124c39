/**
 * The messages between the primary and its workers. Node emits a message with such a `cmd` as
 * `internalMessage`, so the program's listeners do not get it. The two sides may be of different
 * releases that share a protocol version, and each ignores what it does not know.
 */
import type { ProtocolRange } from '../core/protocol/upgrade.js'
import type { Offers, OpenedData } from './offers.js'
import type { Report } from './report.js'

export const COMMAND = 'NODE_VIVARIUM'
/** A worker whose event loop runs sends a report at least this often. */
export const HEARTBEAT_MS = 1000
/** The time that a shutdown gets after its timeout, to close its sessions and to clean up. */
export const CLOSING_MS = 3000

/** The variable that has a `ServiceState` as JSON. */
export const SERVICE_VARIABLE = 'NODE_VIVARIUM_SERVICE'

/** What a new process must know before its program runs. */
export interface ServiceState {
  /** The protocol versions of the primary. */
  readonly protocol: ProtocolRange
  /** The files of the Unix sockets on which other workers listen. */
  readonly sockets: readonly string[]
  readonly guard: DataGuard
  /** These three are described in `Supervision`. */
  readonly release: string | undefined
  readonly restarts: number
  readonly timeoutMs: number
}

export interface DataGuard {
  /** The data of the process's predecessor, which it must open before any other. */
  readonly former: readonly OpenedData[]
  /** True if it may connect to another server instead, because the reload is forced. */
  readonly mayMove?: boolean | undefined
  /** The places that running processes have opened. */
  readonly inUse: readonly string[]
}

export type Order =
  /** Answer with the offers, and with a report that has this number. */
  | { readonly act: 'ping'; readonly ping: number }
  /** Shut down as on SIGTERM, with `drainMs` more for jobs. A repetition shortens that time. */
  | { readonly act: 'stop'; readonly drainMs: number; readonly blamesJobs: boolean }
  | { readonly act: 'restarts'; readonly restarts: number }

export type WorkerMessage =
  | { readonly act: 'report'; readonly report: Report }
  /** The offers have changed. The primary adds the shared ports. */
  | { readonly act: 'offers'; readonly offers: Offers }
  /** The program has called `ready`, and had these offers then. */
  | { readonly act: 'ready'; readonly offers: Offers }

export type Received<Message> = Message & { readonly cmd?: unknown }
