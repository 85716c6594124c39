/** The gateway's server: it accepts ZooKeeper clients and keeps track of their connections. */
import { createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import { Log } from '../app/api/log.js'
import { warnOfLoopbackServer } from '../app/join/loopback-warning.js'
import { countGateway } from '../app/view/gateway-count.js'
import type { ReplicaHandle, Session } from '../app/session/session.js'
import type { Clock, TimerHandle } from '../app/session/lifecycle/port.js'
import { remoteSessions, viewOf } from '../app/view/gateway-sessions.js'
import type { RemoteSessions } from '../app/view/gateway-port.js'
import { Acceptor } from '../shell/tls/acceptor.js'
import { Credentials } from '../shell/tls/credentials.js'
import { clearTimeout, setTimeout } from '../shell/time/real-time.js'
import { systemClock } from '../shell/time/system-clock.js'
import { CLOSE_MS_MAX, HANDSHAKE_MS_MAX, SWEEP_MS } from './bounds.js'
import type { CloseReason } from './close-reason.js'
import { Connection } from './connection.js'
import type { ConnectionHost } from './connection.js'
import { Counters } from './counters.js'
import { checkOptions } from './options.js'
import type { CheckedOptions, GatewayOptions } from './options.js'
import { snapshotOf } from './report.js'
import type { ConnectionReport, GatewayReport } from './report.js'
import { badArguments } from '../app/api/arguments.js'
import { ExpiryWatch } from '../app/api/expiry-watch.js'
import { serviceOf } from '../app/session/service.js'
import type { SharedSource } from '../app/session/service.js'

const log = new Log('gateway')

/**
 * A running gateway, as {@link serve} returns it: a TCP server for ZooKeeper's clients. It keeps
 * the process running until it is closed.
 */
export class Gateway {
  readonly #sessions: RemoteSessions
  readonly #options: CheckedOptions
  readonly #server: Server
  readonly #credentials: Credentials | undefined
  readonly #acceptor: Acceptor | undefined
  readonly #connections = new Set<Connection>()
  readonly #perAddress = new Map<string, number>()
  readonly #counters = new Counters()
  readonly #refusals = new Map<string, number>()
  readonly #clock: Clock
  readonly #startedAt: number
  readonly #host: ConnectionHost
  readonly #onClose: (() => void) | undefined
  #unwatch: (() => void) | undefined
  #address = ''
  #port = 0
  #sweeper: TimerHandle
  /** The latest time at which this replica was serving. */
  #servedAt: number
  #closing: Promise<void> | undefined

  /** @internal Called only by `serve`. */
  constructor(
    sessions: RemoteSessions,
    options: CheckedOptions,
    onClose?: () => void,
    clock: Clock = systemClock,
  ) {
    this.#clock = clock
    this.#startedAt = clock.mono()
    this.#servedAt = this.#startedAt
    this.#onClose = onClose
    this.#sessions = sessions
    this.#options = options
    this.#host = {
      report: this.#report(),
      now: () => clock.mono(),
      refused: (reason) => this.#count(reason),
      closed: (connection) => this.#connections.delete(connection),
    }
    this.#credentials = options.tls && new Credentials(options.tls)
    this.#acceptor = this.#createAcceptor()
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket))
  }

  /** The IP address on which the gateway listens. */
  get address(): string {
    return this.#address
  }

  /**
   * The TCP port on which the gateway listens. With the option `port: 0`, it is the port that the
   * system has chosen.
   */
  get port(): number {
    return this.#port
  }

  /** Returns a report on each open connection, with its session and counters, oldest first. */
  connections(): readonly ConnectionReport[] {
    return Array.from(this.#connections, snapshotOf)
  }

  /**
   * Returns the number of connections that the gateway has closed, by reason. Connections that the
   * client closed count only if they ended inside a frame (`TRUNCATED`). `INTERNAL_ERROR` also
   * counts requests that have failed without closing their connection. `DEBUG=vivarium:gateway`
   * logs each case.
   */
  refusals(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#refusals)
  }

  /**
   * Starts to listen on the port. `serve` has already called it for the gateway that it returns, so
   * do not call it again.
   *
   * @throws The error of `listen`: the port is in use, or not allowed.
   */
  async listen(): Promise<void> {
    const { port, host, sharePort } = this.#options
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen({ port, host, exclusive: !sharePort }, () => {
        this.#server.off('error', reject)
        resolve()
      })
    })
    const bound = this.#server.address() as AddressInfo
    this.#address = bound.address
    this.#port = bound.port
    warnOfLoopbackServer('the gateway', host, bound.address)
    this.#server.on('error', (error) => log.debug('listening: %s', error.message))
    this.#sweepLater()
    log.debug('listening on %s:%d', bound.address, bound.port)
  }

  /** @internal Called only by `serve`. The watch has the credentials until the gateway closes. */
  watchExpiry(watch: ExpiryWatch | undefined): void {
    this.#unwatch = this.#credentials && watch?.add(this.#credentials)
  }

  /**
   * @internal Called only by the command `vivarium` and by simulated clients, which need no port.
   */
  acceptLocal(socket: Socket): void {
    if (this.#sweeper === undefined) this.#sweepLater()
    this.#connect(socket)
  }

  /**
   * Stops listening and closes all connections. Resolves when all sockets are closed; clients get
   * 500 ms to read their last answers. The clients' sessions, ephemeral znodes and locks remain
   * until their timeout, so that the clients can reconnect to another gateway. The replica stays
   * open. Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Calls {@link Gateway.close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #close(): Promise<void> {
    this.#onClose?.()
    this.#unwatch?.()
    const ended = new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
    })
    this.#acceptor?.close()
    for (const connection of this.#connections) connection.end()
    const timer = setTimeout(() => {
      for (const connection of this.#connections) connection.destroy()
    }, CLOSE_MS_MAX)
    await ended
    clearTimeout(timer)
    this.#clock.clearTimer(this.#sweeper)
  }

  #accept(socket: Socket): void {
    const address = socket.remoteAddress ?? ''
    const known = this.#perAddress.get(address) ?? 0
    const { connectionsPerAddress } = this.#options
    if (connectionsPerAddress > 0 && known >= connectionsPerAddress) {
      socket.on('error', () => undefined)
      socket.destroy()
      this.#count('TOO_MANY_CONNECTIONS')
      log.debug('%s: more than %d connections', address, connectionsPerAddress)
      return
    }
    this.#perAddress.set(address, known + 1)
    socket.once('close', () => this.#release(address))
    if (this.#acceptor === undefined) this.#connect(socket)
    else this.#acceptor.accept(socket)
  }

  #createAcceptor(): Acceptor | undefined {
    if (this.#credentials === undefined) return undefined
    return new Acceptor(
      this.#credentials,
      { timeoutMs: HANDSHAKE_MS_MAX, pendingMax: Infinity, explains: false },
      {
        accepted: (socket) => this.#connect(socket),
        refused: (reason, detail) => {
          log.debug('%s: %s', reason, detail)
          this.#count(reason)
        },
      },
    )
  }

  #connect(socket: Socket): void {
    if (this.#closing !== undefined) return void socket.destroy()
    this.#connections.add(new Connection(socket, this.#host))
  }

  #release(address: string): void {
    const rest = (this.#perAddress.get(address) ?? 1) - 1
    if (rest === 0) this.#perAddress.delete(address)
    else this.#perAddress.set(address, rest)
  }

  #count(reason: CloseReason): void {
    this.#refusals.set(reason, (this.#refusals.get(reason) ?? 0) + 1)
  }

  #sweepLater(): void {
    this.#sweeper = this.#clock.setTimer(SWEEP_MS, () => {
      this.#sweepLater()
      this.#sweep()
    })
  }

  /**
   * Checks all connections for timeouts and for a missing leader. Clients wait during a short
   * election. After `tickTime` without a leader their connections are closed: they may find a
   * leader at another server, and must not believe that their session is alive. Clients in
   * read-only mode are disconnected when there is a leader again.
   */
  #sweep(): void {
    // A worker that disconnects closes its shared servers and waits for their connections. Clients
    // never close theirs, so the gateway must.
    if (this.#port !== 0 && !this.#server.listening) void this.close()
    const now = this.#clock.mono()
    if (this.#sessions.isServing) this.#servedAt = now
    const isReadOnly = this.#isReadOnly
    for (const connection of this.#connections) {
      if (connection.isReadOnly && !isReadOnly) connection.end()
      else if (this.#isLeaderOverdue && connection.isGreeted && !connection.isReadOnly)
        connection.refuse('NOT_SERVING', 'this replica has had no leader for longer than tickTime')
      connection.sweep(now)
    }
  }

  get #isLeaderOverdue(): boolean {
    return this.#clock.mono() - this.#servedAt > this.#options.tickMs
  }

  get #isReadOnly(): boolean {
    const { isServing, isReadable } = this.#sessions
    return this.#options.readOnly && !isServing && isReadable && this.#isLeaderOverdue
  }

  #report(): GatewayReport {
    const uptimeMs = (): number => this.#clock.mono() - this.#startedAt
    const portOf = (): number => this.#port
    const isReadOnly = (): boolean => this.#isReadOnly
    return {
      sessions: this.#sessions,
      options: this.#options,
      counters: this.#counters,
      refusals: this.#refusals,
      get port() {
        return portOf()
      },
      get isReadOnly() {
        return isReadOnly()
      },
      get uptimeMs() {
        return uptimeMs()
      },
      connections: () => this.connections(),
      resetConnections: () => {
        for (const connection of this.#connections) connection.resetCounters()
      },
    }
  }
}

/**
 * Starts a gateway: a TCP server that speaks ZooKeeper's client protocol, so that `connect` and
 * existing ZooKeeper clients and tools can use this ensemble. Resolves when the gateway listens, by
 * default on `127.0.0.1:2181`. By default, connections are not encrypted and need no login. An
 * address that other machines can reach needs a login, client certificates or `insecure`.
 *
 * @param from The result of `open`, or a session's `replica`. With the result of `open`, the
 *   gateway closes together with it. With a replica, close the gateway first and then the replica.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid, or if `open` has made this process
 *   a client.
 * @throws ZooKeeperError `INSECURE` if other machines could connect without a login.
 * @throws The error of `listen` if the port is in use (`EADDRINUSE`) or not allowed (`EACCES`).
 * @example
 * ```ts
 * import { open } from 'vivarium'
 * import { connect } from 'vivarium/client'
 * import { serve } from 'vivarium/gateway'
 *
 * const shared = await open('./data')
 * const gateway = await serve(shared, { port: 0 }) // 0: any free port
 *
 * // Any ZooKeeper client can connect now.
 * const zk = await connect(`${gateway.address}:${gateway.port}`)
 * console.log(gateway.connections().length) // prints: 1
 *
 * await zk.close()
 * await gateway.close()
 * await shared.close()
 * ```
 */
export function serve(
  from: ReplicaHandle | SharedSource,
  options?: GatewayOptions,
): Promise<Gateway>
/**
 * Starts a gateway for a replica of this process: a TCP server that speaks ZooKeeper's client
 * protocol. Resolves when the gateway listens, by default on `127.0.0.1:2181`. One replica may have
 * several gateways. Close the gateway first and then the replica.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @throws ZooKeeperError `INSECURE` if other machines could connect without a login.
 * @throws The error of `listen` if the port is in use (`EADDRINUSE`) or not allowed (`EACCES`).
 */
export function serve(replica: ReplicaHandle, options?: GatewayOptions): Promise<Gateway>
export async function serve(
  from: ReplicaHandle | SharedSource,
  options?: GatewayOptions,
): Promise<Gateway> {
  const session = serviceOf(from)?.session
  if (session === undefined) return serveReplica(from as ReplicaHandle, options)
  if (!session.hasWholeTree)
    throw badArguments('a gateway needs a replica, but open has made this process a client')
  const { replica } = session as Session
  const gateway = await serveReplica(replica, options)
  const closeAtEnd = (): void => {
    if (session.endReason === undefined) return
    session.off('state', closeAtEnd)
    void gateway.close()
  }
  session.on('lapse', closeAtEnd).on('state', closeAtEnd)
  closeAtEnd()
  return gateway
}

async function serveReplica(replica: ReplicaHandle, options?: GatewayOptions): Promise<Gateway> {
  const sessions = remoteSessions(replica)
  const uncount = countGateway(replica)
  try {
    const gateway = await serveSessions(sessions, options, uncount)
    gateway.watchExpiry(viewOf(replica)?.context.of(ExpiryWatch))
    return gateway
  } catch (error) {
    uncount()
    throw error
  }
}

/** Like `serve`, for any implementation of `RemoteSessions`. */
export async function serveSessions(
  sessions: RemoteSessions,
  options?: GatewayOptions,
  onClose?: () => void,
): Promise<Gateway> {
  const checked = checkOptions(options, sessions.electionTimeoutMs)
  const gateway = new Gateway(sessions, checked, onClose)
  await gateway.listen()
  return gateway
}
