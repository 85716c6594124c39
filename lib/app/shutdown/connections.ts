/**
 * Finds the connections on which a request is still arriving. An HTTP server reports a request only
 * when its headers are complete, so this compares the byte counts of sockets.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { ignoring } from '../api/ignored-errors.js'
import { performance } from '../../shell/time/real-time.js'
import { ACCEPTED } from './sockets.js'

/**
 * The time that a new connection gets for its first byte. Node's `close` has no such limit, so it
 * also waits for the spare connections that browsers open and never use.
 */
const FIRST_BYTE_MS = 2000

/** The byte counts of a connection at its beginning, or at the end of its latest exchange. */
interface Counts {
  readonly bytesRead: number
  readonly bytesWritten: number
  /** Set until the first response. */
  readonly openedAt?: number
}

interface Watched {
  /** The number of open connections that the server has accepted while it was watched. */
  accepted: number
  /** True if the server had connections before that. */
  hadEarlier: boolean
  readonly onAccepted: (socket: Socket) => void
  readonly stop: () => void
}

export class Connections {
  readonly #servers = new Map<Server, Watched>()
  /** `undefined` for a socket that carries TLS records or HTTP/2 frames. */
  readonly #counts = new Map<Socket, Counts | undefined>()
  /** The TCP sockets whose TLS handshake is incomplete, with the time of their acceptance. */
  readonly #handshakes = new Map<string, { socket: Socket; openedAt: number }>()
  readonly #covers: (server: Server) => boolean
  readonly #onClose: (socket: Socket) => void
  #pruneAtSize = 0

  /** @param covers Chooses further servers, which are watched from their next connection on. */
  constructor(covers: (server: Server) => boolean, onClose: (socket: Socket) => void) {
    this.#covers = covers
    this.#onClose = onClose
    subscribe(ACCEPTED, this.#discover)
  }

  /** True if a client has begun a request or a TLS handshake, or has only just connected. */
  get isReceiving(): boolean {
    const isNew = (openedAt = -Infinity): boolean => performance.now() - openedAt < FIRST_BYTE_MS
    for (const { socket, openedAt } of this.#handshakes.values())
      if (socket.bytesRead > 0 || isNew(openedAt)) return true
    for (const [socket, counts] of this.#counts) {
      // Only an upgraded connection, such as a WebSocket, is written to outside of a response.
      if (counts === undefined || socket.bytesWritten !== counts.bytesWritten) continue
      if (socket.bytesRead > counts.bytesRead || isNew(counts.openedAt)) return true
    }
    return false
  }

  /**
   * Resolves with true if a connection from before `watch` is in use. Node tells only the number of
   * connections, so this closes the idle ones, and leaves out servers that may have WebSockets.
   */
  async hasEarlierRequests(): Promise<boolean> {
    for (const [server, watched] of this.#servers) {
      const upgrades = server.listenerCount('upgrade') + server.listenerCount('connect') > 0
      if (!watched.hadEarlier || upgrades || (await countOf(server)) <= watched.accepted) continue
      ;(server as HttpServer).closeIdleConnections()
      return true
    }
    return false
  }

  watch(server: Server): void {
    if (this.#servers.has(server)) return
    const isHttp1 = 'closeAllConnections' in server
    const onAccepted = (socket: Socket): void => {
      const key = 'setSecureContext' in server ? endpointsOf(socket) : undefined
      if (key !== undefined) this.#handshakes.set(key, { socket, openedAt: performance.now() })
      watched.accepted += 1
      this.track(socket, isHttp1 && key === undefined, () => {
        watched.accepted -= 1
        if (key !== undefined) this.#handshakes.delete(key)
      })
    }
    const onSecure = (socket: TLSSocket): void => {
      this.#handshakes.delete(endpointsOf(socket))
      this.track(socket, socket.alpnProtocol !== 'h2')
    }
    const stop = (): void => {
      server.off('connection', onAccepted).off('secureConnection', onSecure).off('close', stop)
      this.#servers.delete(server)
    }
    const watched: Watched = { accepted: 0, hadEarlier: false, onAccepted, stop }
    this.#servers.set(server, watched)
    server.on('connection', onAccepted).on('secureConnection', onSecure).on('close', stop)
    if (isHttp1)
      void countOf(server).then((count) => (watched.hadEarlier = count > watched.accepted))
  }

  /** @param awaitsRequest True for a new connection of HTTP/1. */
  track(socket: Socket, awaitsRequest: boolean = false, onClose?: () => void): void {
    if (this.#counts.has(socket) || socket.destroyed) return onClose?.()
    if (this.#counts.size >= this.#pruneAtSize) this.#prune()
    const counts = { bytesRead: 0, bytesWritten: 0, openedAt: performance.now() }
    this.#counts.set(socket, awaitsRequest ? counts : undefined)
    socket.once('close', () => {
      this.#counts.delete(socket)
      onClose?.()
      this.#onClose(socket)
    })
  }

  /** Call this when the request has its response. Further bytes then belong to the next request. */
  answered(socket: Socket, request: IncomingMessage): void {
    if (!this.#counts.has(socket)) return
    const { bytesRead, bytesWritten } = socket
    this.#counts.set(socket, request.complete ? { bytesRead, bytesWritten } : undefined)
    // The rest of a refused upload is no new request.
    if (!request.complete) request.once('end', () => this.answered(socket, request))
  }

  stopTracking(): void {
    unsubscribe(ACCEPTED, this.#discover)
    for (const { stop } of this.#servers.values()) stop()
  }

  /** A socket that was sent to another process is no longer connected, but emits no `close`. */
  #prune(): void {
    for (const socket of this.#counts.keys()) if (socket.pending) this.#counts.delete(socket)
    this.#pruneAtSize = 2 * this.#counts.size
  }

  /** Node publishes a connection after the server has emitted it. */
  readonly #discover = (message: unknown): void => {
    const { socket } = message as { socket: Socket & { server?: Server } }
    const { server } = socket
    if (!server || this.#servers.has(server) || !this.#covers(server)) return
    this.watch(server)
    this.#servers.get(server)?.onAccepted(socket)
  }
}

/** Node offers no other way to match a TLS socket with its TCP socket. */
function endpointsOf({ localPort, remoteAddress, remotePort }: Socket): string {
  return `${localPort} ${remoteAddress} ${remotePort}`
}

/** Other runtimes than Node may lack the method, or throw. */
export async function countOf(server: Server): Promise<number> {
  const found = await new Promise<number>((resolve) => {
    server.getConnections((error, count) => resolve(error ? 0 : count))
  }).catch(ignoring('count the connections of a server'))
  return found ?? 0
}
