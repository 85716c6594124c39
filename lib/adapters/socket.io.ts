/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/adapters/socket.io`: broadcasts, rooms and requests across all servers. */
import type { Namespace } from 'socket.io'
import type * as Peer from 'socket.io-adapter'
import { reasonOf } from '../core/base/kind.js'
import { badArguments, checkOptions, describe } from '../app/api/arguments.js'
import { warn } from '../app/api/warning.js'
import { checkPlace } from './place.js'
import type { SessionSource } from './place.js'
import { toText } from './packet-text.js'
import { loadPeer } from './peer.js'
import type { Foreign } from './peer.js'
import { SocketServers } from './socket-servers.js'

export interface AdapterOptions {
  /**
   * Called if a message could not be sent, if this server has missed some, or if a listener for `serverSideEmit` has
   * thrown. Default: `process.emitWarning`.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Gives each adapter the connection to the other servers, and closes it after the last adapter. */
interface Connection {
  readonly open: () => Promise<SocketServers>
  readonly release: () => void
  readonly onError: (error: unknown) => void
}

const { ClusterAdapterWithHeartbeat, MessageType } = loadPeer(
  'socket.io',
  'socket.io-adapter',
) as typeof Peer

/** The group replaces socket.io's heartbeats. The interval is the longest that a timer can have. */
const NO_HEARTBEATS = { heartbeatInterval: 2 ** 31 - 1, heartbeatTimeout: Infinity }
const { INITIAL_HEARTBEAT, HEARTBEAT, ADAPTER_CLOSE } = MessageType
const UNSENT: readonly number[] = [INITIAL_HEARTBEAT, HEARTBEAT, ADAPTER_CLOSE]

class VivariumAdapter extends ClusterAdapterWithHeartbeat {
  readonly #connection: Connection
  readonly #servers: Promise<SocketServers>
  readonly #added: Promise<(() => Promise<void>) | void>
  #closing: Promise<void> | undefined

  constructor(namespace: Namespace, connection: Connection) {
    super(namespace, NO_HEARTBEATS)
    const nsp = namespace.name
    this.#connection = connection
    this.#servers = connection.open()
    this.#added = this.#servers.then((servers) => {
      return servers.add({
        uid: this.uid,
        nsp,
        onMessage: (message) => this.onMessage(message as Peer.ClusterMessage),
        onServer: (uid, isPresent) => {
          this.onMessage({ uid, nsp, type: isPresent ? HEARTBEAT : ADAPTER_CLOSE })
        },
        // A client connects again after this, and can then load what it has missed.
        onMissed: () => namespace.sockets.forEach((socket) => socket.conn.close()),
      })
    }, connection.onError)
  }

  override async serverCount(): Promise<number> {
    await this.#added
    return super.serverCount()
  }

  override async serverSideEmit(packet: unknown[]): Promise<void> {
    // Before that, a request would expect no answers.
    await this.#added
    await super.serverSideEmit(packet)
  }

  /** socket.io awaits the result, although the base class declares none. */
  override close(): Foreign {
    super.close()
    this.#closing ??= this.#added.then((remove) => remove?.()).then(this.#connection.release)
    return this.#closing
  }

  protected override async doPublish(message: Peer.ClusterMessage): Promise<string> {
    if (!UNSENT.includes(message.type)) await this.#send(message)
    return ''
  }

  protected override doPublishResponse(_: string, response: Peer.ClusterResponse): Promise<void> {
    return this.#send(response)
  }

  /** Reports its errors, because socket.io drops them. */
  async #send(message: object): Promise<void> {
    let servers: SocketServers | undefined
    try {
      // The caller may change the message's values after this call.
      const text = toText(message)
      servers = await this.#servers
      await servers.publish(text)
    } catch (error) {
      if (servers === undefined) this.#connection.onError(error)
      else servers.report(error)
    }
  }
}

/**
 * Returns the value for the option `adapter` of one socket.io `Server`. All servers with the same path form one cluster.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 */
export function createAdapter(
  session: SessionSource,
  path: string,
  options?: AdapterOptions,
): (namespace: Foreign) => Foreign {
  checkPlace(session, path)
  checkOptions(options, ['onError'])
  const onError =
    options?.onError ?? ((error) => warn(`the socket.io adapter at ${path}: ${reasonOf(error)}`))
  if (typeof onError !== 'function')
    throw badArguments(`option 'onError' must be a function, not ${describe(onError)}`)
  let servers: Promise<SocketServers> | undefined
  let users = 0
  const connection: Connection = {
    onError,
    open: () => {
      users += 1
      return (servers ??= Promise.resolve(session).then(
        (zk) => new SocketServers(zk, path, onError).ready,
      ))
    },
    release: () => {
      users -= 1
      if (users > 0) return
      servers?.then((open) => open.close()).catch(() => undefined)
      servers = undefined
    },
  }
  // socket.io calls it with `new`, which an arrow function refuses.
  return function (namespace: Namespace) {
    return new VivariumAdapter(namespace, connection)
  }
}
