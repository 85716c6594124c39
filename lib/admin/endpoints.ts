/**
 * Tracks the addresses on which this process listens, if it is a worker of `node:cluster`. Workers
 * of one primary that listen on the same port share it, and a scrape may reach any of them.
 * metrics.ts compares the workers' endpoints to detect that case.
 *
 * An endpoint is a string of the host name, the primary's pid and the listen address.
 */
import cluster from 'node:cluster'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage } from 'node:http'
import type { Server } from 'node:net'
import { hostname } from 'node:os'
import { setImmediate } from '../shell/time/real-time.js'

const LISTENED = 'tracing:net.server.listen:asyncEnd'
const ENDPOINTS_MAX = 16

export class Endpoints {
  readonly #known = new Set<string>()
  readonly #onNew: () => void

  constructor(onNew: () => void) {
    this.#onNew = onNew
    if (cluster.isWorker) subscribe(LISTENED, this.#onListened)
  }

  get all(): readonly string[] {
    return [...this.#known]
  }

  /**
   * Returns the endpoint at which a request arrived; `undefined` unless this process is a worker.
   * Also records the endpoint, because its server may have started listening before this object
   * existed.
   */
  of(request: IncomingMessage): string | undefined {
    return this.#add((request.socket as { readonly server?: Server } | undefined)?.server)
  }

  close(): void {
    unsubscribe(LISTENED, this.#onListened)
  }

  readonly #onListened = (message: unknown): void => {
    // In a worker, the server's address is set only after this diagnostics message has been
    // published.
    setImmediate(() => this.#add((message as { readonly server?: Server }).server))
  }

  #add(server: Server | undefined): string | undefined {
    const address = cluster.isWorker ? server?.address() : undefined
    if (address === undefined || address === null) return undefined
    const listenAddress =
      typeof address === 'string' ? address : `${address.address} ${address.port}`
    const endpoint = `${hostname()} ${process.ppid} ${listenAddress}`
    if (this.#known.has(endpoint)) return endpoint
    this.#known.add(endpoint)
    for (const oldest of this.all.slice(0, -ENDPOINTS_MAX)) this.#known.delete(oldest)
    this.#onNew()
    return endpoint
  }
}
