/**
 * Reports about a gateway and its connections, for the program that runs it and for the four-letter
 * words.
 */
import type { SessionId } from '../core/protocol/request.js'
import type { RemoteSessions } from '../app/view/gateway-port.js'
import type { Counters, LastRequest } from './counters.js'
import type { CheckedOptions } from './options.js'

/** The state of one client connection, as `gateway.connections()` reports it. */
export interface ConnectionReport {
  /** The client's IP address. */
  readonly remoteAddress: string
  /** The client's TCP port. */
  readonly remotePort: number
  /** The id of the client's session; 0 until the session is open. */
  readonly sessionId: SessionId
  /** The negotiated session timeout in ms; 0 until the session is open. */
  readonly timeoutMs: number
  /** The number of unanswered requests. */
  readonly outstanding: number
  /**
   * True while the gateway does not read from the connection, for example because too many requests
   * are unanswered, too much output is unsent, or there is no leader.
   */
  readonly isPaused: boolean
  /** The time at which the connection was accepted, in ms since 1970. */
  readonly establishedAt: number
  /**
   * The packet counts and latencies of the connection. Unlike the other fields, this object keeps
   * changing.
   */
  readonly counters: Counters
  /** The last request that was answered. */
  readonly last: LastRequest
  /** Returns the paths that the client watches. */
  watchedPaths(): readonly string[]
}

/**
 * Returns a copy of the connection's report fields. The connection itself must not be given to the
 * application, because it has access to private state such as the options of the gateway.
 */
export function snapshotOf(connection: ConnectionReport): ConnectionReport {
  const { remoteAddress, remotePort, sessionId, timeoutMs, outstanding, isPaused } = connection
  const { establishedAt, counters, last } = connection
  const paths = [...connection.watchedPaths()]
  const client = { remoteAddress, remotePort, sessionId, timeoutMs, establishedAt }
  const load = { outstanding, isPaused, counters, last: { ...last } }
  return { ...client, ...load, watchedPaths: () => paths }
}

/** The state that the four-letter words report. */
export interface GatewayReport {
  readonly sessions: RemoteSessions
  readonly options: CheckedOptions
  /** The port on which the gateway listens. */
  readonly port: number
  readonly counters: Counters
  /**
   * True if there is no leader, and the gateway serves reads to clients that connect with
   * `readOnly`.
   */
  readonly isReadOnly: boolean
  /** The time in ms since the gateway started. */
  readonly uptimeMs: number
  /** The number of connections that the gateway has closed, by reason. */
  readonly refusals: ReadonlyMap<string, number>
  connections(): readonly ConnectionReport[]
  resetConnections(): void
}

export function outstandingOf(gateway: GatewayReport): number {
  let outstanding = 0
  for (const connection of gateway.connections()) outstanding += connection.outstanding
  return outstanding
}

/** Returns ZooKeeper's name for the role of this server. */
export function modeOf({ sessions, isReadOnly }: GatewayReport): string {
  if (isReadOnly) return 'read-only'
  const { role, voter, voters } = sessions.status()
  if (role === 'leading') return voters.length === 1 ? 'standalone' : 'leader'
  return role === 'observing' || !voter ? 'observer' : 'follower'
}
