/**
 * Decides by the first frame of a connection whether the client is accepted, and which session it
 * gets.
 */
import { PASSWORD_BYTES } from '../core/base/limits.js'
import type { SessionId } from '../core/protocol/request.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import type { RemoteClient, RemoteSession } from '../app/view/gateway-port.js'
import type { CloseReason } from './close-reason.js'
import { encodeConnectResponse } from '../shell/jute/connect.js'
import type { ConnectRequest } from '../shell/jute/connect.js'
import type { Long } from '../shell/jute/long.js'
import type { GatewayReport } from './report.js'

/**
 * The session id for a client that has no session and only reads. If it later sends this id to a
 * leader, the leader answers that the session does not exist.
 */
const NO_SESSION: SessionId = -1
const NO_PASSWORD = new Uint8Array(PASSWORD_BYTES)

/** A client that waits for the answer to its connect request. */
export interface ConnectingClient extends RemoteClient {
  /** False once the client's connection has ended. */
  readonly isGreeted: boolean
}

/**
 * Thrown if the connection must be closed without an answer. The client then tries another server.
 */
export class ConnectRefused extends Error {
  override readonly name = 'ConnectRefused'
  readonly reason: CloseReason

  constructor(reason: CloseReason, message: string) {
    super(message)
    this.reason = reason
  }
}

/**
 * Opens a new session, or attaches the session that the client asks for.
 *
 * @throws ZooKeeperError `SESSION_EXPIRED` if the client must be told that its session has ended.
 * @throws ConnectRefused if the connection must be closed without an answer.
 */
export async function admit(
  asked: ConnectRequest,
  gateway: GatewayReport,
  client: ConnectingClient,
): Promise<RemoteSession> {
  const { sessions, options } = gateway
  const { sessionId } = asked
  const { timeoutMsMin, timeoutMsMax } = options
  const timeoutMs = Math.min(Math.max(asked.timeoutMs, timeoutMsMin), timeoutMsMax)
  if (!sessions.isServing) return admitReader(asked, timeoutMs, gateway, client)
  if (sessionId === 0) return sessions.open(timeoutMs, client)
  if (!isOurs(sessionId)) throw expired(`session ${sessionId} does not belong to this ensemble`)
  if (asked.password === undefined) throw expired('the client sent a session id without a password')
  // The password is copied. Otherwise it would keep the whole received chunk in memory.
  const password = Uint8Array.from(asked.password)
  // A session id is the zxid of the txn that created the session, so this replica must have reached
  // that zxid too.
  const newest = Math.max(sessionId, Number(asked.lastZxidSeen))
  if (newest > sessions.lastZxid) {
    await sessions.catchUp()
    if (!client.isGreeted)
      throw new ConnectRefused(
        'SESSION_UNAVAILABLE',
        'the client disconnected during the handshake',
      )
    // The client is still ahead after this replica has caught up, so its session comes from another
    // ensemble.
    if (newest > sessions.lastZxid)
      throw expired(`the client has seen zxid ${newest}, which this ensemble has not reached`)
  }
  return sessions.attach(sessionId, password, client)
}

/**
 * Accepts a client while there is no leader, if both the gateway and the client allow read-only
 * mode.
 */
function admitReader(
  asked: ConnectRequest,
  timeoutMs: number,
  { sessions, isReadOnly }: GatewayReport,
  client: ConnectingClient,
): RemoteSession {
  if (!isReadOnly || asked.readOnly !== true)
    throw new ConnectRefused('NOT_SERVING', 'this replica has no leader or is being repaired')
  const { sessionId, lastZxidSeen, password = NO_PASSWORD } = asked
  if (lastZxidSeen > sessions.lastZxid) {
    const detail = `the client has seen zxid ${lastZxidSeen}, and this replica only ${sessions.lastZxid}`
    throw new ConnectRefused('CLIENT_AHEAD', detail)
  }
  // The client gets back the session id that it sent, unverified. Only a leader can decide whether
  // the session still exists and whether the password is right.
  const id = isOurs(sessionId) ? sessionId : NO_SESSION
  return sessions.openReadOnly(id, Uint8Array.from(password), timeoutMs, client)
}

/** @param asked The client's request. If it has no field `readOnly`, the answer has none either. */
export function connectAccepted(session: RemoteSession, asked: ConnectRequest): Uint8Array {
  return encodeConnectResponse({
    protocolVersion: 0,
    timeoutMs: session.timeoutMs,
    sessionId: session.id,
    password: session.password,
    readOnly: asked.readOnly === undefined ? undefined : session.isReadOnly,
  })
}

/** Returns the answer that means: the session has expired. */
export function connectExpired(asked: ConnectRequest): Uint8Array {
  return encodeConnectResponse({
    protocolVersion: 0,
    timeoutMs: 0,
    sessionId: 0,
    password: NO_PASSWORD,
    readOnly: asked.readOnly === undefined ? undefined : false,
  })
}

function isOurs(id: Long): id is number {
  return typeof id === 'number' && id > 0
}

function expired(message: string): ZooKeeperError {
  return new ZooKeeperError('SESSION_EXPIRED', message)
}
