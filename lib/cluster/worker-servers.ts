/**
 * Finds and closes the servers whose ports a worker shares. Node's `worker.disconnect()` would
 * close them too, but it resets keep-alive connections that are in use, and closes the IPC channel.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer } from 'node:http'
import type { Server } from 'node:net'
import { Deferred } from '../app/api/deferred.js'
import type { Servers } from '../app/shutdown/phases.js'
import { isHttp, Requests } from '../app/shutdown/requests.js'
import { protectSocket } from './worker-sockets.js'

/** Node publishes each call of `listen` here. */
const LISTEN = 'tracing:net.server.listen:asyncStart'

interface Listen {
  readonly server: Server
  readonly options: { readonly exclusive?: boolean; readonly reusePort?: boolean }
}

export class WorkerServers implements Servers {
  /** Resolves with `close`. */
  readonly closed: Deferred<void> = new Deferred()
  /** The number of calls of `listen` so far. */
  listens = 0
  readonly #requests = new Requests([], { onlyAdded: true })
  readonly #open = new Set<Server>()
  readonly #onClose: () => void

  /** @param onClose Called when a server has closed, before the callback of its `close`. */
  constructor(onClose: () => void) {
    this.#onClose = onClose
    subscribe(LISTEN, (message) => {
      const { server, options } = message as Listen
      if (options.exclusive || options.reusePort) return
      this.listens += 1
      server.once('listening', () => this.#add(server))
    })
  }

  get hasFound(): boolean {
    return this.#open.size > 0
  }

  get size(): number {
    return this.#requests.size
  }

  /** Resolves when all connections have ended, including WebSockets. */
  async close(onError: (error: unknown) => void): Promise<void> {
    const servers = [...this.#open]
    const closed = servers.map((server) => new Promise((resolve) => server.once('close', resolve)))
    for (const server of servers.filter((each) => !isHttp(each) || hasOwnClose(each))) {
      this.#requests.delete(server)
      server.close()
    }
    await this.#requests.close(onError)
    await this.#requests.arrived()
    for (const server of servers) (server as Partial<HttpServer>).closeIdleConnections?.()
    await Promise.all(closed)
    this.closed.resolve()
  }

  currentEnded(): Promise<void> {
    return this.#requests.currentEnded()
  }

  idle(): Promise<void> {
    return this.#requests.idle()
  }

  /** The remaining connections end with the process. */
  destroy(): Promise<void> {
    return Promise.resolve()
  }

  #add(server: Server): void {
    if (!server.listening) return
    this.#open.add(server)
    const address = server.address()
    if (typeof address === 'string') protectSocket(address)
    server.once('close', () => {
      this.#open.delete(server)
      this.#requests.delete(server)
      this.#onClose()
    })
    if (isHttp(server)) this.#requests.add(server)
  }
}

/** True if the program has replaced `close`, for example to end its WebSockets. */
function hasOwnClose(server: Server): boolean {
  return (['node:http', 'node:https', 'node:net'] as const).every(
    (name) => server.close !== process.getBuiltinModule?.(name).Server.prototype.close,
  )
}
