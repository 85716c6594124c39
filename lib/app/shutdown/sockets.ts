/** Tracks the connections of servers, because an HTTP server forgets those that are upgraded. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import { setTimeout } from '../../shell/time/real-time.js'

/** Node publishes each connection here that a server of the thread has accepted. */
export const ACCEPTED = 'net.server.socket'

/** The time in which `close` listeners can begin their writes. Nobody can await a listener. */
const LISTENERS_MS = 250

export class Sockets {
  readonly #open = new Map<Socket, Server>()
  readonly #stops: (() => unknown)[] = []
  #pruneAtSize = 0

  /** @param named These may also be handed connections, as with sticky sessions. */
  constructor(named: Iterable<Server>) {
    const onAccepted = (message: unknown): void => {
      const { socket } = message as { socket: Socket & { server: Server } }
      this.#add(socket, socket.server)
    }
    subscribe(ACCEPTED, onAccepted)
    this.#stops.push(() => unsubscribe(ACCEPTED, onAccepted))
    for (const server of named) {
      const onConnection = (socket: Socket): void => this.#add(socket, server)
      server.on('connection', onConnection)
      this.#stops.push(() => server.off('connection', onConnection))
    }
  }

  /** Destroys the connections of the chosen servers, and gives their listeners time to run. */
  async destroy(isChosen: (server: Server) => boolean): Promise<void> {
    const closings = [...this.#open]
      .filter(([socket, server]) => !socket.destroyed && !socket.pending && isChosen(server))
      .map(([socket]) => new Promise((resolve) => socket.once('close', resolve).destroy()))
    if (closings.length === 0) return
    await Promise.all(closings)
    await new Promise((resolve) => setTimeout(resolve, LISTENERS_MS))
  }

  stopTracking(): void {
    for (const stop of this.#stops.splice(0)) stop()
  }

  #add(socket: Socket, server: Server): void {
    if (this.#open.size >= this.#pruneAtSize) this.#prune()
    if (!this.#open.has(socket)) socket.once('close', () => this.#open.delete(socket))
    this.#open.set(socket, server)
  }

  /** A socket that was sent to another process is no longer connected, but emits no `close`. */
  #prune(): void {
    for (const socket of this.#open.keys()) if (socket.pending) this.#open.delete(socket)
    this.#pruneAtSize = 2 * this.#open.size
  }
}
