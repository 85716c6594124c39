/**
 * Dials and listens with node-ipc.
 *
 * node-ipc only opens the sockets. It must not process the data of Vivarium, because version
 * 12.0.0, the only usable one (docs/reference/installing.md):
 *
 * - sets a text encoding on every socket, also in raw mode, which destroys binary data;
 * - has one message parser per process, which the latest client or server configures for all;
 * - ignores the result of `write`, so a slow peer uses memory without limit.
 *
 * So every socket carries bytes in one direction. The side that opened the socket writes to it
 * directly. The side that accepted it reads directly, without the decoder of node-ipc.
 */
import { createRequire } from 'node:module'
import { Server, type Socket } from 'node:net'
import os from 'node:os'
import type * as NodeIpc from 'node-ipc'
import { assert } from '../../core/base/assert.js'
import { lookUp } from '../dns/lookups.js'
import type { Endpoint } from '../platform/endpoint.js'
import { endpointForLink, newEndpoint } from '../platform/sockets.js'
import { RESERVES_PORTS } from '../platform/system.js'
import type { Address } from './address.js'
import {
  SocketFile,
  clearSocketPath,
  removeTemporary,
  socketAdviceOn,
  temporaryName,
} from './socket-file.js'
import { TransportError, realPathsIn } from './transport-error.js'

// This loads the CommonJS file, which contains all dependencies. The ES module would load packages
// whose versions are not fixed if a package manager ignores the bundled ones.
const { IPCModule }: typeof NodeIpc = withoutInterfaces(() =>
  createRequire(import.meta.url)('node-ipc'),
)

/** The name of the client in a node-ipc instance. Each instance here has only one client. */
const PEER = 'peer'
const KEEP_ALIVE_MS = 10_000

export interface DialEvents {
  opened(): void
  /** Called when the socket has closed, even if this side closed it. This is the last event. */
  ended(reason: string): void
  /** The other side has written to this socket, which it should only read. */
  unexpectedBytes(bytes: Buffer): void
}

/**
 * Opens a socket to `address`. It is for writing only.
 *
 * There is one attempt, and the caller dials again if needed. node-ipc would dial forever at a
 * fixed interval, with a timer that can neither be cancelled nor unreferenced. For TLS, the caller
 * encrypts the socket afterwards, because node-ipc's own TLS reports a connection before the peer
 * is verified.
 */
export function dial(address: Address, events: DialEvents): Socket {
  const ipc = createIpc()
  ipc.config.interface.lookup = (host, options, done) => {
    lookUp(host, options, { done, isWaiting: () => !socket.destroyed })
  }
  let endpoint: ReturnType<typeof endpointForLink> | undefined
  if (address.kind === 'unix') ipc.connectTo(PEER, (endpoint = endpointForLink(address.path)).name)
  else ipc.connectToNet(PEER, address.host, address.port)
  const client = ipc.of[PEER]
  assert(client !== undefined, 'node-ipc must create its client synchronously')
  const { socket } = client
  let reason = 'the socket was closed'
  // Replace node-ipc's `data` listener. A socket without a `data` listener would not report its
  // end.
  socket.removeAllListeners('data')
  socket.on('data', (bytes: Buffer) => events.unexpectedBytes(bytes))
  // The socket is closed at once, because the peer will not read the queued data.
  socket.once('end', () => socket.destroy())
  client.on('error', (error) => {
    reason = realPathsIn(error.message)
  })
  client.on('disconnect', () => events.ended(reason))
  if (endpoint === undefined) client.on('connect', () => events.opened())
  else endpoint.onDialled(socket, () => events.opened())
  // Socket options are set only after connecting. Before that, an option that the system lacks
  // would make the connection fail.
  socket.prependOnceListener('connect', () => prepare(socket, address))
  return socket
}

export interface Listener {
  /**
   * Stops listening and deletes the socket file of this listener. The caller must close the
   * accepted sockets.
   */
  close(): Promise<void>
}

/**
 * Listens on `address` and passes on every accepted socket, without a listener for data.
 *
 * @param group  A group whose members may connect to a Unix socket, in addition to its owner.
 * @throws TransportError if the address is taken, or the system refuses to listen on it.
 */
export async function listen(
  address: Address,
  onSocket: (socket: Socket) => void,
  group: number | undefined,
): Promise<Listener> {
  if (address.kind === 'tcp') return new IpcListener(await bind(address, onSocket))
  await clearSocketPath(address.path)
  const temporary = temporaryName(address.path)
  try {
    const endpoint = newEndpoint(temporary)
    const server = await bind({ kind: 'unix', path: endpoint.name }, (socket) =>
      endpoint.onAccepted(socket, () => onSocket(socket)),
    )
    try {
      return new IpcListener(server, endpoint, new SocketFile(temporary, address.path, group))
    } catch (error) {
      await new IpcListener(server, endpoint).close()
      throw error
    }
  } finally {
    removeTemporary(temporary)
  }
}

class IpcListener implements Listener {
  readonly #server: Server
  readonly #endpoint: Endpoint | undefined
  readonly #file: SocketFile | undefined

  constructor(server: Server, endpoint?: Endpoint, file?: SocketFile) {
    this.#server = server
    this.#endpoint = endpoint
    this.#file = file
  }

  close(): Promise<void> {
    this.#file?.release()
    this.#endpoint?.close()
    // `close` calls back only after the accepted sockets are closed too. It does not close them
    // itself.
    return new Promise((resolve) => {
      this.#server.close(() => resolve())
    })
  }
}

function bind(address: Address, onSocket: (socket: Socket) => void): Promise<Server> {
  const ipc = createIpc()
  if (address.kind === 'unix') ipc.serve(address.path)
  else ipc.serveNet(address.host, address.port)
  // node-ipc reads `maxConnections` after it has created the server and before it listens. This
  // getter is the only way to run code between the two steps. No limit is needed here, because the
  // transport limits unfinished handshakes.
  Object.defineProperty(ipc.config, 'maxConnections', {
    get: () => {
      listenExclusively(ipc.server.server, address)
      return Infinity
    },
  })
  ipc.server.on('connect', (socket) => {
    // node-ipc has added its listeners in this same tick of the event loop, so they have read
    // nothing yet.
    socket.removeAllListeners('data')
    socket.removeAllListeners('message')
    prepare(socket, address)
    onSocket(socket)
  })
  return new Promise((resolve, reject) => {
    ipc.server.on('start', () => resolve(ipc.server.server))
    ipc.server.on('error', (cause) => reject(listenError(address, cause)))
    ipc.server.start()
    // This must be the first listener for connections. Then node-ipc does not install its decoder,
    // which could not be removed later.
    ipc.server.server.prependListener('connection', (socket: Socket) => {
      socket.setEncoding = (): Socket => socket
    })
  })
}

/**
 * Listens in this process. In a worker of node:cluster, a plain `listen` would use a handle of the
 * primary process, and every connection would wait for the primary's event loop.
 */
function listenExclusively(server: Server, address: Address): void {
  const place =
    address.kind === 'unix' ? { path: address.path } : { host: address.host, port: address.port }
  server.listen = (...given: unknown[]): Server => {
    const onListening = given.at(-1)
    assert(
      typeof onListening === 'function',
      'node-ipc must pass a callback as the last argument of listen()',
    )
    return Server.prototype.listen.call(server, { ...place, exclusive: true }, () => {
      onListening()
    })
  }
}

/**
 * Creates an instance of node-ipc. The default instance is not used, because the application may
 * use it.
 */
function createIpc(): NodeIpc.IPCModule {
  const ipc = withoutInterfaces(() => new IPCModule())
  ipc.config.rawBuffer = true
  ipc.config.silent = true
  ipc.config.logger = (): void => undefined
  // With `true`, node-ipc would delete the socket of another living process without a warning.
  ipc.config.unlink = false
  ipc.config.stopRetrying = true
  ipc.config.maxRetries = 0
  // node-ipc's delimiter is not set, because it would apply to every user of the module. Its
  // default host is not set either: that setting does not work for IPv6, so each call passes a
  // host.
  return ipc
}

/**
 * Each instance of node-ipc, also the one that it creates while it loads, lists the network
 * interfaces and makes no use of the result. That call throws if the process has no free
 * descriptor, or may not open a netlink socket. So it is replaced while `create` runs. No other
 * code can see that: `create` is synchronous, and each thread has its own `os` object.
 */
function withoutInterfaces<T>(create: () => T): T {
  const { networkInterfaces } = os
  Reflect.set(os, 'networkInterfaces', () => ({}))
  try {
    return create()
  } finally {
    Reflect.set(os, 'networkInterfaces', networkInterfaces)
  }
}

function prepare(socket: Socket, address: Address): void {
  if (address.kind === 'unix') return
  socket.setNoDelay(true)
  socket.setKeepAlive(true, KEEP_ALIVE_MS)
}

function listenError(address: Address, cause: Error): TransportError {
  const place = address.kind === 'unix' ? address.path : `${address.host}:${address.port}`
  const code = 'code' in cause ? cause.code : undefined
  if (code === 'EADDRINUSE') {
    return new TransportError('ADDRESS_IN_USE', `${place} is in use`, { cause })
  }
  if (code === 'EACCES' && RESERVES_PORTS && address.kind === 'tcp')
    return new TransportError('ADDRESS_IN_USE', `${place} is reserved by Windows`, { cause })
  if (code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND') {
    const message = `${place} is not an address of this machine`
    return new TransportError('BAD_ADDRESS', message, { cause })
  }
  const advice = address.kind === 'unix' ? socketAdviceOn(cause) : ''
  return new TransportError(
    'LISTEN_FAILED',
    `cannot listen on ${place}: ${cause.message}${advice}`,
    {
      cause,
    },
  )
}
