/**
 * The reasons why the gateway closes a connection. They are counted and logged. Connections that
 * the client closes count only if they end inside a frame (`TRUNCATED`).
 */
import type { TlsRefusal } from '../shell/tls/acceptor.js'
import type { JuteErrorCode } from '../shell/jute/jute-error.js'

export type CloseReason =
  | JuteErrorCode
  | TlsRefusal
  /** Too many connections from one address. */
  | 'TOO_MANY_CONNECTIONS'
  /** No connect request arrived in time. */
  | 'GREETING_TIMEOUT'
  /** This replica has no leader, or its state is being repaired. */
  | 'NOT_SERVING'
  /**
   * The client has seen a newer zxid than this replica, and there is no leader from which the
   * replica could get it.
   */
  | 'CLIENT_AHEAD'
  /** The session does not exist, or the password is wrong. */
  | 'SESSION_REFUSED'
  /**
   * The session could not be opened: the leader was lost meanwhile, or there are too many sessions.
   */
  | 'SESSION_UNAVAILABLE'
  | 'SESSION_EXPIRED'
  /** Another connection has the session now. */
  | 'SESSION_MOVED'
  | 'REPLICA_FAILED'
  /** Vivarium's client, of a release that shares no protocol version with this one. */
  | 'INCOMPATIBLE_RELEASE'
  | 'UNKNOWN_REQUEST'
  | 'AUTH_FAILED'
  /** A request came before the client had proved an identity, and `requiredAuth` demands one. */
  | 'AUTH_REQUIRED'
  /** The client has not read any of its pending output for too long. */
  | 'STALLED'
  /** Too much output waits for the client. */
  | 'OUTPUT_OVERFLOW'
  /**
   * A defect of the gateway. It is also counted if only one request has failed, and the connection
   * stays open.
   */
  | 'INTERNAL_ERROR'
