/**
 * Tracks the running requests of a program's servers, and closes these servers without failing a
 * request.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Http2Session } from 'node:http2'
import { Server } from 'node:net'
import type { Socket } from 'node:net'
import { badArguments, describe } from '../api/arguments.js'
import { bindContext } from '../api/caller-context.js'
import { Deferred } from '../api/deferred.js'
import { clearTimeout, performance, setImmediate, setTimeout } from '../../shell/time/real-time.js'
import type { Timer } from '../../shell/time/real-time.js'
import { Connections } from './connections.js'
import { endKeepAlive } from './keep-alive.js'
import { Sockets } from './sockets.js'

/**
 * What {@link gracefulShutdown} can close: a server of `node:http`, `node:https`, `node:http2` or
 * `node:net`, or a function that closes any other server. The function may return a promise.
 */
export type Closable = Server | (() => unknown)

/** Node publishes each HTTP/1 request of the thread here, before the server emits it. */
const REQUEST_START = 'http.server.request.start'

/**
 * Idle connections stay open for this long after the last response. A busy client may have sent its
 * next request already, and that request would fail if the connection were closed at once.
 */
const IDLE_MS = 250
/** For this long after `close`, a request that is still arriving holds up the shutdown. */
export const ARRIVAL_MS = 2000

interface RequestStart {
  readonly server: Server
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

interface RequestsOptions {
  /** Makes `destroy` also close upgraded connections. */
  readonly closesSockets?: boolean | undefined
}

export class Requests {
  /** True if the shutdown has spent time on a request that had not arrived yet. */
  hasAwaitedArrival = false
  #isClosing = false
  #arrivalDeadline = 0
  /**
   * True if the program has named no server, so that each HTTP server is added with its first
   * request.
   */
  readonly #coversAll: boolean
  readonly #servers = new Set<Server>()
  readonly #closers: (() => unknown)[] = []
  /** The newest unfinished response of each HTTP/1 connection. */
  readonly #responses = new Map<Socket, ServerResponse>()
  /** Undoes `endKeepAlive` for the newest response of a connection. */
  readonly #restoreKeepAlive = new WeakMap<Socket, (() => void) | undefined>()
  readonly #connections: Connections
  /**
   * HTTP/2 sessions, and from `close` on also the functions and the plain TCP servers that have not
   * finished.
   */
  readonly #others = new Set<Http2Session | Closable>()
  /** The HTTP/2 sessions that have begun after `close`, until their first request. */
  readonly #newSessions = new Set<Http2Session>()
  /** The servers that have stopped listening, and still have connections. */
  readonly #closing = new Set<Server>()
  /** Set with the option `closesSockets`. */
  readonly #sockets: Sockets | undefined
  /** The pending promise of `idle`. */
  #idle: Deferred<void> | undefined
  #idleTimer: Timer | undefined

  /** @throws TypeError (`BAD_ARGUMENTS`) if one of the values is no server. */
  constructor(given: Closable | readonly Closable[] | undefined, options: RequestsOptions = {}) {
    const all = given === undefined ? [] : [given].flat()
    all.forEach(checkClosable)
    this.#coversAll = given === undefined
    this.#connections = new Connections(
      (server) => isHttp1(server) && this.#covers(server),
      // A pipelined response that waits behind another one emits nothing if its connection breaks.
      (socket) => this.#finishResponse(socket),
    )
    for (const one of all) {
      if (typeof one === 'function') this.#closers.push(bindContext(one))
      else this.add(one)
    }
    // Other runtimes than Node may not publish their requests.
    for (const server of this.#servers)
      if (isHttp1(server) && !isHttp2(server)) server.prependListener('request', this.#onRequest)
    this.#sockets = options.closesSockets === true ? new Sockets(this.#servers) : undefined
    subscribe(REQUEST_START, this.#onRequestStart)
  }

  /** The number of requests, HTTP/2 sessions and other servers that have not finished. */
  get size(): number {
    return this.#responses.size + this.#others.size
  }

  /**
   * The number of requests that an exit would cut off. An open connection to a plain TCP server is
   * none, nor is a request whose client has gone. A server emits `close` before its last connection
   * does, and a program may exit there.
   */
  get unanswered(): number {
    const gone = [...this.#responses.keys()].filter((each) => each.readableEnded || each.errored)
    return this.size - gone.length - [...this.#closing].filter((each) => !isHttp(each)).length
  }

  /**
   * Stops listening, and tells clients not to reuse their connections. Resolves like `idle`. It
   * does not wait for upgraded connections such as WebSockets, which do not end by themselves.
   *
   * @param onError Gets the error of a function that closes a server.
   */
  close(onError: (error: unknown) => void): Promise<void> {
    this.#arrivalDeadline = performance.now() + ARRIVAL_MS
    this.#isClosing = true
    for (const [socket, response] of this.#responses) this.#endKeepAlive(socket, response)
    for (const session of this.#others) (session as Http2Session).close()
    for (const server of this.#servers) this.#stopListening(server)
    for (const closer of this.#closers) {
      this.#others.add(closer)
      void Promise.resolve()
        .then(closer)
        .catch(onError)
        .then(() => this.#finish(closer))
    }
    return this.idle()
  }

  /** After `close`: resolves when no request is running. */
  idle(): Promise<void> {
    const { promise } = (this.#idle ??= new Deferred())
    this.#check()
    return promise
  }

  /**
   * After `close` has resolved: waits up to `ARRIVAL_MS` for the requests that are still arriving,
   * and then until they have finished.
   */
  async arrived(): Promise<void> {
    while ((await this.#isArriving()) || this.size > 0) {
      this.hasAwaitedArrival = true
      if (this.#closing.size === 0) await new Promise((resolve) => afterIdleTime(resolve))
      await this.idle()
    }
  }

  /**
   * Destroys the remaining HTTP connections, so that they cannot block a framework's own `close`.
   */
  async destroy(): Promise<void> {
    for (const server of this.#servers)
      (server as { closeAllConnections?(): void }).closeAllConnections?.()
    for (const socket of this.#responses.keys()) socket.destroy()
    for (const other of [...this.#others, ...this.#newSessions])
      if ('destroy' in other) other.destroy()
    this.stopTracking()
    await this.#sockets?.destroy((server) => isHttp(server) && this.#covers(server))
  }

  stopTracking(): void {
    clearTimeout(this.#idleTimer)
    this.#isClosing = false
    this.#arrivalDeadline = 0
    this.#idle = undefined
    this.#sockets?.stopTracking()
    this.#connections.stopTracking()
    unsubscribe(REQUEST_START, this.#onRequestStart)
    for (const server of this.#servers)
      server.off('request', this.#onRequest).off('session', this.#onSession)
  }

  add(server: Server): void {
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    if (isHttp(server)) this.#connections.watch(server)
    if (isHttp2(server)) server.on('session', this.#onSession)
    if (this.#isClosing) this.#stopListening(server)
  }

  /** Forgets a server that `add` was given, once it has closed. */
  delete(server: Server): void {
    this.#servers.delete(server)
    server.off('session', this.#onSession)
  }

  #covers(server: Server): boolean {
    return this.#servers.has(server) || this.#coversAll || this.#sharesHandler(server)
  }

  readonly #onRequestStart = (message: unknown): void => {
    const { server, request, response } = message as RequestStart
    if (!this.#covers(server)) return
    this.add(server)
    this.#onRequest(request, response)
  }

  /**
   * For `localhost`, Fastify hides a second server behind the one that it shows. Both have the same
   * handler.
   */
  #sharesHandler(server: Server): boolean {
    const handlers = server.listeners('request')
    return [...this.#servers].some((known) =>
      known.listeners('request').some((handler) => handlers.includes(handler)),
    )
  }

  readonly #onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const { socket } = request
    if (this.#responses.get(socket) === response) return
    this.#responses.set(socket, response)
    response.once('close', () => {
      if (this.#responses.get(socket) !== response) return
      this.#connections.answered(socket, request)
      this.#finishResponse(socket)
    })
    this.#connections.track(socket)
    if (!this.#isClosing) return
    this.#endKeepAlive(socket, response)
    this.#check()
  }

  /** Only the last of several pipelined responses may close their connection. */
  #endKeepAlive(socket: Socket, response: ServerResponse): void {
    this.#restoreKeepAlive.get(socket)?.()
    this.#restoreKeepAlive.set(socket, endKeepAlive(response))
  }

  readonly #onSession = (session: Http2Session): void => {
    session.once('close', () => {
      this.#newSessions.delete(session)
      this.#finish(session)
    })
    if (!this.#isClosing) return void this.#others.add(session)
    // The client connected before the shutdown. An immediate GOAWAY would refuse its request.
    const close = (): void => session.close()
    this.#newSessions.add(session)
    session.once('stream', () => {
      this.#newSessions.delete(session)
      this.#others.add(session)
      setTimeout(close, IDLE_MS).unref()
    })
    setTimeout(close, Math.max(this.#arrivalDeadline - performance.now(), IDLE_MS)).unref()
    this.hasAwaitedArrival = true
  }

  #stopListening(server: Server): void {
    this.#closing.add(server)
    if (!isHttp(server)) this.#others.add(server)
    // Use the `close` of `net.Server`, because that of an HTTP server would also destroy idle
    // connections. In other runtimes than Node, the server may not inherit from that class.
    const base = server instanceof Server ? Server.prototype : server
    base.close.call(server, () => {
      this.#closing.delete(server)
      this.#finish(server)
    })
  }

  #finishResponse(socket: Socket): void {
    if (this.#responses.delete(socket)) this.#check()
  }

  #finish(other: Http2Session | Closable): void {
    this.#others.delete(other)
    this.#check()
  }

  #check(): void {
    if (this.#idle === undefined) return
    clearTimeout(this.#idleTimer)
    if (this.size > 0) return
    if (this.#closing.size === 0) return this.#resolveIfIdle()
    this.#idleTimer = afterIdleTime(() => this.#resolveIfIdle())
  }

  #resolveIfIdle(): void {
    if (this.size > 0) return
    this.#idle?.resolve()
    this.#idle = undefined
  }

  async #isArriving(): Promise<boolean> {
    if (performance.now() >= this.#arrivalDeadline) return false
    const connections = this.#connections
    return this.#newSessions.size > 0 || connections.isReceiving || connections.hasEarlierRequests()
  }
}

/**
 * If the thread was blocked, requests may be waiting in their sockets. Node reads them before it
 * runs an immediate.
 */
function afterIdleTime(run: (nothing: void) => void): Timer {
  return setTimeout(() => setImmediate(run), IDLE_MS)
}

export const isHttp = (server: Server): boolean => isHttp1(server) || isHttp2(server)
const isHttp2 = (server: Server): boolean => 'updateSettings' in server
const isHttp1 = (server: Server): boolean => 'closeAllConnections' in server

/**
 * Refuses a framework's application in place of a server. An Express application is a function, and
 * would be mistaken for one that closes a server. The `close` of Fastify or NestJS also closes the
 * pools that jobs still need.
 */
function checkClosable(value: unknown): void {
  const isApplication = 'listen' in Object(value)
  if (typeof value === 'function' && !isApplication) return
  if (typeof value === 'object' && isApplication && 'address' in Object(value)) return
  const found = isApplication ? "a framework's application" : describe(value)
  throw badArguments(
    `option 'server' must be a server of Node.js, a function that closes a server, or an array of these, not ${found}. Leave it out to close every HTTP server`,
  )
}
