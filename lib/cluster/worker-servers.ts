/**
 * Finds the servers of a worker, counts their requests, and closes them in its default shutdown.
 * Node's `worker.disconnect()` would close them too, but it resets keep-alive connections that are
 * in use, and closes the IPC channel.
 */
import cluster from 'node:cluster'
import { subscribe } from 'node:diagnostics_channel'
import { errorMonitor } from 'node:events'
import type { Server } from 'node:net'
import { countOf } from '../app/shutdown/connections.js'
import { isHttp, Requests } from '../app/shutdown/requests.js'
import { portName } from './offers.js'
import { protectSocket } from './worker-sockets.js'

/** Node publishes each call of `listen` here. */
const LISTEN = 'tracing:net.server.listen:asyncStart'

interface Listen {
  readonly server: Server
  readonly options: {
    readonly port?: unknown
    readonly exclusive?: boolean
    readonly reusePort?: boolean
  }
}

export class WorkerServers extends Requests {
  /** The open servers. One whose port the primary does not know has that port's name. */
  readonly #open = new Map<Server, string | undefined>()
  /** Each resolves when a call of `listen` has succeeded or failed. */
  readonly #listens = new Set<Promise<void>>()
  /** No other worker can take their connections, and a running job may still use them. */
  readonly #staysOpen = new WeakSet<Server>()
  readonly #onClose: () => void
  readonly #jobsEnded: () => Promise<unknown>
  #hasSeenListen = false

  /**
   * @param onClose Called when a server has closed, before the callback of its `close`.
   * @param jobsEnded Resolves when the jobs that are running now have ended.
   */
  constructor(onClose: () => void, jobsEnded: () => Promise<unknown>) {
    super(undefined, { closesSockets: true })
    this.#onClose = onClose
    this.#jobsEnded = jobsEnded
    subscribe(LISTEN, (message) => this.#onListen(message as Listen))
  }

  /**
   * The addresses that the primary does not know, such as a port with `exclusive` or `reusePort`.
   */
  get unshared(): string[] {
    return [...this.#open].flatMap(([{ listening }, name]) => (listening && name) || [])
  }

  /**
   * Calls `run` when each `listen` so far has succeeded or failed, or at once if none is pending.
   */
  afterListens(run: () => void): void {
    if (this.#listens.size === 0) run()
    else void Promise.all(this.#listens).then(run)
  }

  /** The connections of other protocols than HTTP are awaited, but do not count as requests. */
  override async close(onError: (error: unknown) => void): Promise<void> {
    const others = [...this.#open.keys()].filter((each) =>
      isHttp(each) ? hasOwnClose(each) : !this.#staysOpen.has(each),
    )
    const closed = others.map((server) => this.#closeWhole(server))
    await Promise.all([super.close(onError), ...closed, this.#closeHidden()])
    const exclusive = [...this.#open.keys()].filter((each) => this.#staysOpen.has(each))
    await Promise.all(exclusive.map((server) => this.#closeAfterJobs(server)))
  }

  /** Resolves when the last connection has ended. */
  async #closeWhole(server: Server): Promise<void> {
    this.delete(server)
    await new Promise((resolve) => server.once('close', resolve).close())
  }

  /** A server without connections, such as a replica's liveness socket, is open until the exit. */
  async #closeAfterJobs(server: Server): Promise<void> {
    if ((await countOf(server)) === 0) return
    await this.#jobsEnded()
    if (this.#open.has(server)) await this.#closeWhole(server)
  }

  /**
   * Other runtimes than Node may not publish their servers. Only a disconnect closes them there,
   * after which the primary hears nothing of the shutdown.
   */
  async #closeHidden(): Promise<void> {
    if (!('bun' in process.versions || 'deno' in process.versions)) return
    const worker = cluster.worker as (typeof cluster.worker & { state?: string }) | undefined
    if (this.#hasSeenListen || worker?.state !== 'listening' || !worker.isConnected()) return
    await new Promise((resolve) => worker.once('disconnect', resolve).disconnect())
  }

  #onListen({ server, options }: Listen): void {
    // A replica has an exclusive socket of its own, which says nothing about the program's servers.
    this.#hasSeenListen ||= options.exclusive !== true
    const events = ['listening', errorMonitor, 'close'] as string[]
    const settled = new Promise<void>((resolve) => {
      const onSettled = (): void => {
        for (const event of events) server.off(event, onSettled)
        this.#listens.delete(settled)
        if (server.listening) this.#onListening(server, options)
        resolve()
      }
      // The callback of `listen` may call `ready`, so this listener must come first.
      for (const event of events) server.prependListener(event, onSettled)
    })
    if (!isBadPort(options.port)) this.#listens.add(settled)
  }

  #onListening(server: Server, { port, exclusive, reusePort }: Listen['options']): void {
    const address = server.address()
    const isShared = !exclusive && !reusePort
    if (exclusive && !reusePort && !isHttp(server)) this.#staysOpen.add(server)
    const host = typeof address === 'string' ? undefined : address?.address
    // Bun hides the messages of node:cluster, from which the primary learns of shared addresses.
    const isKnown = isShared && !('bun' in process.versions)
    const name =
      typeof address === 'string' ? isShared && `the socket ${address}` : portName(port, host)
    this.#open.set(server, (!isKnown && name) || undefined)
    if (isShared && typeof address === 'string') protectSocket(address)
    server.prependOnceListener('close', () => {
      this.#open.delete(server)
      this.delete(server)
      this.#onClose()
    })
    if (isHttp(server)) this.add(server)
  }
}

/** `listen` throws for such a port, after it has published the call, and emits no event. */
function isBadPort(port: unknown): boolean {
  if (port === undefined || port === null) return false
  const number = typeof port === 'string' && port.trim() !== '' ? Number(port) : port
  return !(
    typeof number === 'number' &&
    Number.isInteger(number) &&
    number >= 0 &&
    number < 2 ** 16
  )
}

/** True if the program has replaced `close`, for example to end its WebSockets. */
function hasOwnClose(server: Server): boolean {
  return (['node:http', 'node:https', 'node:net'] as const).every(
    (name) => server.close !== process.getBuiltinModule?.(name).Server.prototype.close,
  )
}
