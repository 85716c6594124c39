/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/adapters/socket.io`: broadcasts, rooms and requests across all
 * servers.
 */
import type { Namespace, Server } from 'socket.io'
import type * as Peer from 'socket.io-adapter'
import { codeOf, reasonOf } from '../core/base/kind.js'
import { checkFunction, checkOptions } from '../app/api/arguments.js'
import { warn } from '../app/api/warning.js'
import { isExpectedError } from '../recipes/common/call-lifecycle.js'
import { checkTarget } from './target.js'
import type { SessionSource } from './target.js'
import { TYPE } from './packet-text.js'
import { loadPeer } from './peer.js'
import type { Foreign } from './peer.js'
import { SharedNamespace } from './socket-namespace.js'
import { SocketServers } from './socket-servers.js'
import type { Service } from '../app/session/service.js'

/** The options of {@link createAdapter}. */
export interface AdapterOptions {
  /**
   * Called if a message could not be sent, if this server has missed messages (ZooKeeperError
   * `MESSAGES_MISSED`), or if a listener for `serverSideEmit` has thrown.
   *
   * @default The `onError` of `open` if the adapter was given its result, and otherwise a
   *   `VivariumWarning`.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

type AdapterClass = new (namespace: Namespace, servers: SocketServers) => Peer.Adapter

/**
 * Subclasses a built-in adapter of socket.io. Each call is first sent to the other servers, and
 * then the built-in adapter applies it to the local clients at once. A listener may make further
 * calls during that second step, and this order makes them reach the other servers after the first
 * call.
 */
function extend(BuiltIn: typeof Peer.Adapter): AdapterClass {
  return class VivariumAdapter extends BuiltIn {
    readonly #shared: SharedNamespace

    constructor(namespace: Namespace, servers: SocketServers) {
      super(namespace)
      this.#shared = new SharedNamespace(namespace, this, BuiltIn.prototype, servers)
    }

    override broadcast(packet: unknown, opts: Peer.BroadcastOptions): void {
      this.#shared.forward(TYPE.broadcast, opts, { packet })
      super.broadcast(packet, opts)
    }

    override broadcastWithAck(...args: Parameters<Peer.Adapter['broadcastWithAck']>): void {
      this.#shared.broadcastWithAck(...args)
      super.broadcastWithAck(...args)
    }

    override addSockets(opts: Peer.BroadcastOptions, rooms: Peer.Room[]): void {
      this.#shared.forward(TYPE.join, opts, { rooms })
      super.addSockets(opts, rooms)
    }

    override delSockets(opts: Peer.BroadcastOptions, rooms: Peer.Room[]): void {
      this.#shared.forward(TYPE.leave, opts, { rooms })
      super.delSockets(opts, rooms)
    }

    override disconnectSockets(opts: Peer.BroadcastOptions, close: boolean): void {
      this.#shared.forward(TYPE.disconnect, opts, { close })
      super.disconnectSockets(opts, close)
    }

    override async fetchSockets(opts: Peer.BroadcastOptions): Promise<unknown[]> {
      return (await Promise.all([super.fetchSockets(opts), this.#shared.fetchSockets(opts)])).flat()
    }

    override serverSideEmit(packet: unknown[]): void {
      this.#shared.serverSideEmit(packet)
    }

    override async serverCount(): Promise<number> {
      return 1 + (await this.#shared.countOthers())
    }

    override close(): Promise<void> {
      return this.#shared.close()
    }
  }
}

const { Adapter, SessionAwareAdapter } = loadPeer('socket.io', 'socket.io-adapter') as typeof Peer
const PlainAdapter = extend(Adapter)
const RecoveringAdapter = extend(SessionAwareAdapter)

/**
 * Returns the default error handler. It skips repeated errors, because after the end of the session
 * every message fails in the same way.
 */
function reporter(path: string): (error: unknown, service: Service | undefined) => void {
  let last: unknown
  return (error, service) => {
    const isEnd = isExpectedError(undefined, undefined, error)
    if (error === last || (isEnd && codeOf(error) === codeOf(last))) return
    last = error
    if (service !== undefined) return service.report(error, { kind: 'adapter', name: path })
    const loss = isEnd ? ' drops its messages for other servers' : ''
    warn(`the socket.io adapter at ${path}${loss}: ${reasonOf(error)}`)
  }
}

/**
 * Returns a socket.io adapter that connects the servers of all processes, in place of the Redis
 * adapter. Pass it as the option `adapter` of one socket.io 4.8 `Server`. Broadcasts, rooms,
 * namespaces, acknowledgements, `fetchSockets` and `serverSideEmit` then work across all servers
 * with the same path.
 *
 * A call acts on the server's own clients at once, and on those of other servers when it is
 * committed. If a server has missed messages, it closes its connections, so that its clients
 * reconnect. Connection state recovery works only at the same server.
 *
 * HTTP long polling needs sticky sessions, as with any adapter; `transports: ['websocket']` does
 * not. Importing this module throws ZooKeeperError `INSTALLATION` if socket.io is not installed.
 *
 * Acknowledgements for a broadcast or a `RemoteSocket` need `timeout(ms)`, even if no client is
 * addressed. Those for `serverSideEmit` have 5 s. `fetchSockets` returns the local sockets first,
 * and then a `RemoteSocket` with a copy of the data for each other one. It fails after 5 s, or
 * after `io.timeout(ms)`.
 *
 * Requests stop waiting for a server when its session ends, which is immediate for a killed worker
 * on the same machine. A broadcast still times out if that server's clients have received it
 * without acknowledging it.
 *
 * Other servers receive values as JSON with binary data, even with a custom `parser`. This includes
 * acknowledgements and `socket.data`. Values are copied at the time of the call. `io.of(/…/).emit`
 * reaches only the namespaces that the calling server has.
 *
 * @param session The result of `open`, a session that was opened with `resume: true`, or a promise
 *   of either.
 * @param path The znode that holds the data. With the result of `open`, it may be a name instead,
 *   which is stored at `/adapters/<name>`. Processes with the same path share their data, so give
 *   each use its own.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @example
 * ```ts
 * import { createServer } from 'node:http'
 * import { Server } from 'socket.io'
 * import { open } from 'vivarium'
 * import { createAdapter } from 'vivarium/adapters/socket.io'
 *
 * const shared = await open()
 * const io = new Server(createServer(), { adapter: createAdapter(shared, 'chat'), transports: ['websocket'] })
 * io.on('connection', (socket) => socket.join('lobby'))
 * io.to('lobby').emit('news', 'hello') // reaches the clients of all processes
 *
 * console.log(await io.sockets.adapter.serverCount()) // prints: 1
 * await io.close()
 * await shared.drain()
 * ```
 */
export function createAdapter(
  session: SessionSource,
  path: string,
  options?: AdapterOptions,
): (namespace: Foreign) => Foreign {
  checkTarget(session, path)
  checkOptions(options, { onError: true })
  const customOnError = options?.onError ?? undefined
  if (customOnError !== undefined) checkFunction("option 'onError'", customOnError)
  const onError =
    customOnError === undefined ? reporter(path) : (error: unknown) => customOnError(error)
  const connections = new WeakMap<Server, SocketServers>()
  // socket.io calls it with `new`, which an arrow function refuses.
  return function (namespace: Namespace) {
    const { server } = namespace
    let servers = connections.get(server)
    if (servers === undefined || servers.isClosed) {
      servers = new SocketServers(session, path, onError)
      connections.set(server, servers)
    }
    const Class = server._opts.connectionStateRecovery ? RecoveringAdapter : PlainAdapter
    return new Class(namespace, servers)
  }
}
