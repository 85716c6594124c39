/**
 * A *link* is one session of ZooKeeper's protocol, across any number of connections
 * (connection.ts). It reconnects, and restores credentials and watches, until the session ends or
 * is closed. It never retries a caller's request: session/pipeline.ts does that.
 */
import { assert } from '../../core/base/assert.js'
import type { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Moment } from '../../app/api/lease.js'
import { Log } from '../../app/api/log.js'
import { sessionName } from '../../app/api/session-name.js'
import type { TimerHandle } from '../../app/session/lifecycle/port.js'
import type { ConnectResponse } from '../../shell/jute/connect.js'
import { FRAME_BYTES_MAX_DEFAULT } from '../../shell/jute/frames.js'
import { hexOfLong } from '../../shell/jute/long.js'
import type { Long } from '../../shell/jute/long.js'
import { WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { Notification, Reply } from '../../shell/jute/replies.js'
import { ClientError, connectionLoss, refusalOf } from './client-error.js'
import type { Server } from './connect-string.js'
import { Connection } from './connection.js'
import type { Receiver, Sendable, Silence } from './connection.js'
import { Credentials } from './credentials.js'
import type { Credential } from './credentials.js'
import type { GatewayWatch } from './gateway-watch.js'
import { Ephemerals, Renewal, ZOOKEEPER } from './renewal.js'
import type { Network, Target } from './network.js'
import type { ServerKind } from './renewal.js'
import { ServerRotation } from './server-rotation.js'
import type { RotationOptions } from './server-rotation.js'
import { ServerSearch } from './server-search.js'
import { ServerWatches } from './server-watches.js'
import type { Watches } from './server-watches.js'

const log = new Log('client')

export type { Credential, Receiver }

/** The requests that users may send. The link itself sends pings and credentials. */
export type UserRequest = Exclude<Sendable, { kind: 'ping' | 'auth' }>

/**
 * The timers of `clock` must keep the process running, because there is no socket between two
 * attempts.
 */
export interface LinkOptions extends RotationOptions {
  /** The requested session timeout. */
  readonly sessionTimeoutMs: number
  /** Sent in this order on each connection, before any request. */
  readonly credentials?: readonly Credential[] | undefined
  /** The servers' `jute.maxbuffer`. Default: 1 MiB − 1. */
  readonly requestBytesMax?: number | undefined
  /** The timeout for one attempt to open the session. Default: a share of the session timeout. */
  readonly openingMs?: number | undefined
  /** After this fraction of the session timeout, a silent connection is dropped. Default: half. */
  readonly silence?: Silence | undefined
  /**
   * The session counts as expired when no server was heard for this long. Default: 4/3 of the
   * session timeout.
   */
  readonly expiryMs?: number | undefined
}

/** No method is called from the constructor or after `close`. None may throw. */
export interface LinkListener {
  /** A server has accepted the session, its credentials and its watches. */
  onConnected(): void
  /** Called after `onConnected`, and after the receivers of all unanswered requests. */
  onDisconnected(reason: ClientError): void
  /**
   * The last call. `onDisconnected` does not precede it if the server has told the reason on an
   * open connection. `refused`: a server has refused the credentials or the watches. The error is a
   * ZooKeeperError only for a gateway of a release with which this client cannot work.
   */
  onEnd(why: 'expired' | 'refused', error: ClientError | ZooKeeperError): void
  /** Events about changes during a reconnection come before `onConnected`. */
  onEvent(event: Notification): void
  /**
   * The ensemble does not expire the session before `timeoutMs` has passed since `sent`. The first
   * call comes before the first `onConnected`. Without this method, the link sends only pings.
   */
  onLease?(sent: Moment): void
  /** Called before the receiver. Only this method may throw: a `JuteError` ends the connection. */
  checkReply?(reply: Reply): void
  /**
   * False for an ephemeral of the session that needs no lease, because no lock or other ownership
   * depends on it. Default: true.
   */
  needsLease?(path: string): boolean
  /**
   * A server has granted a shorter `timeoutMs`. The shorter value also applies to the earlier calls
   * of `onLease`.
   */
  onShorterTimeout?(): void
  /** The lease was overdue, and this or another server has shown that the ensemble works. */
  onRecovery?(): void
  /** True if the session may be moved to the other server now. It is asked until it agrees. */
  mayMove?(isSilent: boolean): boolean
  /** An attempt has failed at every address of this server. */
  onUnreachable?(server: Server, error: ClientError): void
}

const ATTEMPT_MS_MIN = 1000
const OPENING_MS_MIN = 2000
/** A connection that has lasted this long resets the backoff between attempts. */
const STEADY_MS = 50
/** Transient errors: the next attempt may succeed. */
const TRANSIENT: ReadonlySet<number> = new Set([
  WIRE_ERROR.THROTTLED_OP,
  WIRE_ERROR.CONNECTION_LOSS,
])
const NO_PASSWORD = new Uint8Array(16)
const NO_CALLBACKS = {
  onDisconnected: (): void => {},
  onEnd: (): void => {},
  onEvent: (): void => {},
}

export class Link {
  readonly #options: LinkOptions
  readonly requestBytesMax: number
  readonly #rotation: ServerRotation
  readonly #watches: ServerWatches
  readonly #credentials: Credentials
  readonly #ephemerals = new Ephemerals((path) => this.#listener?.needsLease?.(path) !== false)
  /** `undefined` after the end, and from the call of `close` on. */
  #listener: LinkListener | undefined
  #connection: Connection | undefined
  #target: Target | undefined
  #renewal: Renewal | undefined
  #search: ServerSearch | undefined
  #sessionId: Long = 0
  #password: Uint8Array = NO_PASSWORD
  #timeoutMs: number
  #lastZxid: Long = 0
  /**
   * All events up to this zxid have arrived. The value does not advance until a new connection has
   * all watches.
   */
  #watchedZxid: Long = 0
  /** `open`: the server has confirmed the session, but not the hello, credentials and watches. */
  #phase: 'seeking' | 'open' | 'connected' | 'ended' = 'seeking'
  #connectedMono: number = 0
  #lastError: ClientError | undefined
  #expiryTimer: TimerHandle
  #closing: Promise<void> | undefined
  #onClosed: (() => void) | undefined

  constructor(options: LinkOptions, listener: LinkListener) {
    this.#options = options
    this.#listener = listener
    this.#timeoutMs = options.sessionTimeoutMs
    this.requestBytesMax = options.requestBytesMax ?? FRAME_BYTES_MAX_DEFAULT
    this.#credentials = new Credentials(options.credentials ?? [])
    this.#watches = new ServerWatches(this.requestBytesMax, (event) =>
      this.#listener?.onEvent(event),
    )
    this.#rotation = new ServerRotation(options, {
      onTarget: (target) => this.#dial(target),
      onUnresolved: (server, error) => this.#onFailedAttempt(server, error),
    })
    this.#seek()
  }

  /** All 64 bits of the id; 0 until a server has opened the session. */
  get sessionId(): Long {
    return this.#sessionId
  }

  /**
   * The shortest session timeout that a server has granted. Apache ZooKeeper's servers can differ
   * in their limits.
   */
  get timeoutMs(): number {
    return this.#timeoutMs
  }

  get isConnected(): boolean {
    return this.#phase === 'connected' && this.#closing === undefined
  }

  /** The greatest zxid in an answer. A server with an older state refuses the session. */
  get lastZxid(): Long {
    return this.#lastZxid
  }

  /** Why the last connection or attempt has failed. */
  get lastError(): ClientError | undefined {
    return this.#lastError
  }

  /**
   * What the server of the latest connection has reported about itself. Only a link with `onLease`
   * asks for that.
   */
  get server(): ServerKind {
    return this.#renewal?.server ?? ZOOKEEPER
  }

  /** The address of the latest connection or attempt. */
  get target(): Target | undefined {
    return this.#target
  }

  get watches(): Watches {
    return this.#watches
  }

  /**
   * Call it only while `isConnected`. Receivers and events are called synchronously, in the order
   * of the wire. The bytes in a reply are a part of the received chunk. A read with `watch: true`
   * is counted in `watches`. If the call throws, nothing was sent.
   *
   * @returns The size of the request in bytes.
   * @throws ZooKeeperError `BAD_ARGUMENTS` if the request has more than `requestBytesMax`.
   */
  send(request: UserRequest, receiver: Receiver): number {
    const connection = this.#connection
    assert(this.isConnected && connection !== undefined, 'a link must be connected to send')
    this.#ephemerals.onSend(request)
    if ('watch' in request && request.watch)
      return this.#watches.read(connection, request, receiver)
    return connection.send(request, receiver, this.requestBytesMax)
  }

  /**
   * Proves an identity for all later requests, on this connection and on each later one. A server
   * closes the connection when it refuses a credential. The session then continues without that
   * credential.
   *
   * @throws ClientError `AUTH_FAILED` if a server refuses it, or `CONNECTION_LOSS` if the link ends
   *   first.
   */
  addAuth(credential: Credential): Promise<void> {
    if (this.#phase === 'ended') return Promise.reject(connectionLoss('the session has ended'))
    return this.#credentials.add(
      credential,
      this.#phase === 'seeking' ? undefined : this.#connection,
    )
  }

  /**
   * The options for another link to the address to which this link is connected. Call it only while
   * `isConnected`.
   */
  optionsForSameServer(): LinkOptions {
    const [target, { network }] = [this.#target, this.#options]
    assert(target !== undefined, 'a link must have dialled to name its server')
    const fixed: Network = {
      resolve: (_host, done) => done([target.address]),
      dial: (...args) => network.dial(...args),
    }
    return { ...this.#options, servers: [target], network: fixed }
  }

  /** Drops the connection, so that the session moves to the next server. */
  move(): void {
    if (this.#phase !== 'seeking')
      this.#connection?.end(connectionLoss('the connection was dropped'))
  }

  /**
   * Ends the session after the requests that were sent. Without a connection, it first looks for a
   * server. Resolves when that is done or `timeoutMs` has passed. With 0 it sends nothing, and the
   * session lasts until it expires.
   */
  close(timeoutMs: number): Promise<void> {
    const { clock } = this.#options
    const stop = (): void => this.#stop(connectionLoss('the client was closed'))
    this.#listener = undefined
    if (timeoutMs <= 0 || this.#sessionId === 0) stop()
    if (this.#phase === 'ended') return Promise.resolve()
    this.#closing ??= new Promise((resolve) => {
      const timer = clock.setTimer(timeoutMs, stop)
      this.#onClosed = () => {
        clock.clearTimer(timer)
        resolve()
      }
      if (this.#phase !== 'seeking') this.#sendClose()
    })
    return this.#closing
  }

  #sendClose(): void {
    this.#renewal?.stop()
    this.#search?.stop()
    this.#watches.onDisconnected()
    this.#connection?.send({ kind: 'closeSession' }, (reply) => {
      if (reply !== undefined) this.#stop(connectionLoss('the client was closed'))
    })
  }

  /**
   * The timeout for one attempt to connect: short enough for two more attempts after a silent
   * server. A session that does not exist yet gets more time.
   */
  get #attemptMs(): number {
    const { openingMs, servers } = this.#options
    const shareMs = Math.max(this.#timeoutMs / servers.length, ATTEMPT_MS_MIN)
    const attemptMs = Math.ceil(Math.min(shareMs, this.#timeoutMs / 4))
    return this.#sessionId === 0 ? (openingMs ?? Math.max(attemptMs, OPENING_MS_MIN)) : attemptMs
  }

  #seek(): void {
    if (this.#phase === 'seeking') this.#rotation.next(this.#timeoutMs, this.#attemptMs)
  }

  #dial(target: Target): void {
    if (log.isEnabled)
      log.debug(
        '%s connects to %s at %s',
        sessionName(this.#sessionId),
        target.name,
        target.address,
      )
    const { clock, network } = this.#options
    const { silence = 'half' } = this.#options
    const handshakeAt = { mono: clock.mono(), wall: clock.wall() }
    const greeting = {
      protocolVersion: 0,
      lastZxidSeen: this.#lastZxid,
      timeoutMs: this.#timeoutMs,
      sessionId: this.#sessionId,
      password: this.#password,
      readOnly: false,
    }
    const connection: Connection = new Connection(
      { target, network, clock, greeting, timeoutMs: this.#attemptMs, silence },
      {
        onOpen: (session) => this.#onOpen(connection, session, handshakeAt),
        onReply: (request, reply) => this.#onReply(connection, request, reply),
        onEvent: (event) => this.#onEvent(connection, event),
        onEnd: (reason, failAll) => this.#onLost(connection, target, reason, failAll),
      },
    )
    this.#connection = connection
    this.#target = target
  }

  #onOpen(connection: Connection, session: ConnectResponse, handshakeAt: Moment): void {
    const isNew = this.#sessionId === 0
    this.#sessionId = session.sessionId
    this.#password = Uint8Array.from(session.password ?? NO_PASSWORD)
    const isShorter = !isNew && session.timeoutMs < this.#timeoutMs
    if (isNew || isShorter) this.#timeoutMs = session.timeoutMs
    this.#phase = 'open'
    this.#clearExpiry()
    // Counts the hello too.
    let awaited = 1
    const onAccepted = (): void => {
      awaited -= 1
      if (awaited === 0 && this.#phase === 'open') this.#onReady()
    }
    const send = (request: Sendable): void => {
      awaited += 1
      connection.send(request, (reply) => reply && onAccepted())
    }
    this.#credentials.sendAll(connection, send)
    if (this.#closing !== undefined) return this.#sendClose()
    connection.sayHello((refusal) => {
      if (refusal === undefined) onAccepted()
      // A session that was only opened for this answer need not wait for its expiry.
      else if (isNew) connection.send({ kind: 'closeSession' }, () => this.#end('refused', refusal))
      else this.#end('refused', refusal)
    })
    this.#watches.restore(connection, this.#watchedZxid, send)
    if (this.#listener?.onLease !== undefined) {
      const { timeoutMs } = this
      const confirm = (sent: Moment): void => this.#listener?.onLease?.(sent)
      const { clock } = this.#options
      const ephemerals = this.#ephemerals
      const onTrouble = (watch: GatewayWatch): void => this.#searchServer(connection, watch)
      const former = isNew ? undefined : this.server
      this.#renewal = new Renewal({ connection, clock, timeoutMs, ephemerals, confirm, onTrouble })
      this.#renewal.start(handshakeAt, former)
    }
    // What a refusal means depends on the kind of the server, which the first renewal finds out.
    this.#watches.sendAdditions()
    // The ping is answered after the first renewal, so the session is `alive` by the time it is
    // reported as connected.
    if (this.#listener?.onLease !== undefined) send({ kind: 'ping' })
    if (isShorter) this.#listener?.onShorterTimeout?.()
  }

  #searchServer(connection: Connection, watch: GatewayWatch): void {
    if (this.#search?.isOver === false || this.#closing !== undefined) return
    if (log.isEnabled)
      log.debug(
        '%s looks for another server: %s is %s',
        sessionName(this.#sessionId),
        this.#target?.name,
        watch.health,
      )
    this.#search = new ServerSearch({
      clock: this.#options.clock,
      present: this.#target!,
      watch,
      openProbe: (times, onConnected) =>
        new Link(
          { ...this.#options, ...times, avoided: this.#target },
          { ...NO_CALLBACKS, onConnected },
        ),
      onRecovery: () => this.#listener?.onRecovery?.(),
      mayMove: () => this.#listener?.mayMove?.(watch.health === 'silent') === true,
      move: () =>
        connection.end(
          connectionLoss('the server does not renew the lease, but another one works'),
        ),
    })
  }

  #onReady(): void {
    this.#phase = 'connected'
    if (log.isEnabled)
      log.debug('%s is connected to %s', sessionName(this.#sessionId), this.#target?.name)
    this.#watchedZxid = this.#lastZxid
    this.#connectedMono = this.#options.clock.mono()
    this.#listener?.onConnected()
  }

  #onReply(connection: Connection, request: Sendable, reply: Reply): void {
    const { zxid, err } = reply
    this.#listener?.checkReply?.(reply)
    if (zxid > this.#lastZxid) this.#lastZxid = zxid
    if (this.#phase === 'connected') this.#watchedZxid = this.#lastZxid
    if (err === 0) return
    if (err === WIRE_ERROR.SESSION_MOVED) {
      connection.end(connectionLoss('the server no longer has the session'))
    } else if (err === WIRE_ERROR.SESSION_EXPIRED) this.#end('expired', refusalOf(err, request))
    else if (this.#isFinal(request, err)) {
      const refusal = refusalOf(err, request)
      if (TRANSIENT.has(err)) connection.end(connectionLoss(refusal.message, refusal))
      else this.#end('refused', refusal)
    }
  }

  /** True if the session cannot work after this answer. */
  #isFinal(request: Sendable, err: number): boolean {
    if (err === WIRE_ERROR.SESSION_CLOSED_REQUIRE_SASL_AUTH) return true
    if (request.kind === 'auth') return this.#credentials.isRequired(request)
    return request.kind === 'setWatches' || request.kind === 'setWatches2'
  }

  /**
   * Only an answer proves that all events up to its zxid have arrived, because the events of a
   * multi share theirs. Without an answer, a gateway would send the event of a persistent watch
   * again after a reconnection, so the link pings.
   */
  #onEvent(connection: Connection, event: Notification): void {
    const isPersistent = this.#watches.fire(event)
    if (isPersistent && this.isConnected && connection.isIdle) connection.ping()
  }

  #onLost(connection: Connection, server: Server, reason: ClientError, failAll: () => void): void {
    const was = this.#phase
    const found = this.#search?.isOver === false ? this.#search.found : undefined
    this.#connection = undefined
    this.#renewal?.stop()
    this.#search?.stop()
    this.#watches.onDisconnected()
    if (was === 'ended') return failAll()
    this.#phase = 'seeking'
    this.#lastError = reason
    if (was !== 'seeking') this.#expireAfter(connection.heardMono)
    failAll()
    if (reason.code === 'SESSION_EXPIRED') return this.#end('expired', reason)
    if (was !== 'connected') return this.#onFailedAttempt(server, reason)
    this.#logFailure('has lost its connection to', server, reason)
    // A server that accepts the session and then drops it at once must not cause a busy loop.
    if (this.#options.clock.mono() - this.#connectedMono >= STEADY_MS) this.#rotation.reset()
    if (found !== undefined) this.#rotation.prefer(found)
    this.#listener?.onDisconnected(reason)
    this.#seek()
  }

  #onFailedAttempt(server: Server, error: ClientError): void {
    this.#logFailure('cannot connect to', server, error)
    this.#lastError = error
    if (!this.#rotation.hasMoreAddresses) this.#listener?.onUnreachable?.(server, error)
    this.#seek()
  }

  /** The message of a `ClientError` quotes no data or credentials. */
  #logFailure(what: string, { name }: Server, { message }: ClientError): void {
    if (log.isEnabled) log.debug('%s %s %s (%s)', sessionName(this.#sessionId), what, name, message)
  }

  #expireAfter(heardMono: number): void {
    const { clock, expiryMs = Math.ceil((this.#timeoutMs * 4) / 3) } = this.#options
    if (expiryMs === Infinity) return
    this.#expiryTimer = clock.setTimer(Math.max(0, heardMono + expiryMs - clock.mono()), () => {
      const message = `session 0x${hexOfLong(this.#sessionId)} counts as expired, because no server has answered for ${expiryMs} ms`
      const error = new ClientError(WIRE_ERROR.SESSION_EXPIRED, message, undefined, this.#lastError)
      this.#end('expired', error)
    })
  }

  #clearExpiry(): void {
    if (this.#expiryTimer !== undefined) this.#options.clock.clearTimer(this.#expiryTimer)
    this.#expiryTimer = undefined
  }

  #end(why: 'expired' | 'refused', error: ClientError | ZooKeeperError): void {
    if (log.isEnabled) log.debug('%s is %s (%s)', sessionName(this.#sessionId), why, error.message)
    const listener = this.#listener
    this.#listener = undefined
    this.#stop(error instanceof ClientError ? error : connectionLoss(error.message, error))
    listener?.onEnd(why, error)
  }

  #stop(reason: ClientError): void {
    if (this.#phase === 'ended') return
    this.#phase = 'ended'
    this.#lastError = reason
    this.#rotation.stop()
    this.#clearExpiry()
    this.#connection?.end(reason)
    this.#watches.end()
    this.#credentials.end(connectionLoss(reason.message, reason))
    this.#onClosed?.()
  }
}
