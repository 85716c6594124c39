/** Implements the interface for gateways (gateway-port.ts) with the View of a replica. */
import { randomBytes, timingSafeEqual } from 'node:crypto'
import { PASSWORD_BYTES, REQUEST_BYTES_IN_FLIGHT_MAX } from '../../core/base/limits.js'
import { NO_AUTH } from '../../core/protocol/acl.js'
import type { SessionId } from '../../core/protocol/request.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { badArguments } from '../api/arguments.js'
import type { ReplicaHandle } from '../session/session.js'
import type { Status } from '../session/handle.js'
import { grantedTimeoutMs, SESSION_TIMEOUT_MS_MIN } from '../api/lease.js'
import { EXPIRED, UNKNOWN_SESSION, refusalError } from '../api/refusal.js'
import { RemoteCore } from './gateway-session.js'
import type { RemoteClient, RemoteSession, RemoteSessions, SessionSummary } from './gateway-port.js'
import type { View } from './view.js'
import { Visibility } from './visibility.js'
import { Resizes } from './wanted-size.js'

/** A client that ignores all events. */
const NOBODY: RemoteClient = { auth: NO_AUTH, onEvent: () => undefined, onEnd: () => undefined }

/**
 * The View of each replica handle. The code that makes a handle registers its View. It is no field,
 * because a program may pass a test double, a proxy or the handle of another copy of the package.
 */
const views = new WeakMap<ReplicaHandle, View>()

export function bindView(replica: ReplicaHandle, view: View): void {
  views.set(replica, view)
}

/** @returns `undefined` if `replica` is not a replica of this library. */
export function viewOf(replica: ReplicaHandle): View | undefined {
  return typeof replica === 'object' && replica !== null ? views.get(replica) : undefined
}

/** @throws TypeError (`BAD_ARGUMENTS`) if `replica` is not a replica of this library. */
export function remoteSessions(replica: ReplicaHandle): RemoteSessions {
  const view = viewOf(replica)
  if (view === undefined)
    throw badArguments('the replica passed to a gateway must be `session.replica`')
  return new ViewRemoteSessions(replica, view)
}

class ViewRemoteSessions implements RemoteSessions {
  readonly #replica: ReplicaHandle
  readonly #view: View

  constructor(replica: ReplicaHandle, view: View) {
    this.#replica = replica
    this.#view = view
  }

  get isServing(): boolean {
    return this.#view.isEstablished && !this.#view.isDiverged
  }

  get isReadable(): boolean {
    return this.#view.localState.isLoaded && !this.#view.isDiverged && !this.#view.isOver
  }

  get isFull(): boolean {
    return this.#view.bytesInFlight > REQUEST_BYTES_IN_FLIGHT_MAX
  }

  get electionTimeoutMs(): number {
    return this.#view.failover.electionTimeoutMs
  }

  get lastZxid(): Zxid {
    return this.#view.localState.tree.lastZxid
  }

  status(): Status {
    return this.#view.status()
  }

  metrics(): Readonly<Record<string, number>> {
    return this.#replica.metrics()
  }

  *all(): Generator<SessionSummary> {
    for (const session of this.#view.localState.tree.sessions.values()) yield session
  }

  publicAmong(paths: Iterable<string>): string[] {
    const visibility = new Visibility(this.#view.localState.tree, [])
    return [...paths].filter((path) => visibility.isReadable(path))
  }

  async catchUp(): Promise<void> {
    // Opening a session is a txn. When it is applied here, everything that was committed before is
    // applied too.
    const session = await this.open(SESSION_TIMEOUT_MS_MIN, NOBODY)
    session.request({ kind: 'closeSession' }, () => undefined)
  }

  prepareRemoval(): () => void {
    return this.#view.context.of(Resizes).begin(1)
  }

  open(timeoutMs: number, client: RemoteClient): Promise<RemoteSession> {
    const bounded = grantedTimeoutMs(timeoutMs)
    const password = randomBytes(PASSWORD_BYTES)
    return this.#view.openRemote(new RemoteCore(this.#view, bounded, password, client))
  }

  async attach(id: SessionId, password: Uint8Array, client: RemoteClient): Promise<RemoteSession> {
    const { tree } = this.#view.localState
    const session = tree.sessions.get(id)
    if (session === undefined && id > tree.lastZxid) throw refusalError(UNKNOWN_SESSION)
    if (session?.password === undefined || !isSame(session.password, password)) {
      throw refusalError(EXPIRED)
    }
    const core = new RemoteCore(this.#view, session.timeoutMs, session.password, client)
    return this.#view.openRemote(core, { session: id, from: session.attached })
  }

  openReadOnly(
    id: SessionId,
    password: Uint8Array,
    timeoutMs: number,
    client: RemoteClient,
  ): RemoteSession {
    return new RemoteCore(this.#view, timeoutMs, password, client, id)
  }
}

/**
 * Compares in constant time, so that the time does not tell how many bytes of a guessed password
 * are right.
 */
function isSame(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && timingSafeEqual(left, right)
}
