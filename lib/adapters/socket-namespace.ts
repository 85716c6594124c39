/**
 * The cluster side of one socket.io namespace: sends the calls of its adapter to the other servers,
 * and applies their calls to the local clients. socket-servers.ts carries the messages.
 */
import timers from 'node:timers'
import type { Namespace } from 'socket.io'
import type { Adapter, BroadcastOptions } from 'socket.io-adapter'
import { TYPE } from './packet-text.js'
import type { Message } from './packet-text.js'
import type { Foreign } from './peer.js'
import type { Receiver, SocketServers } from './socket-servers.js'

/** The time that socket.io's cluster adapters give to a request. */
const TIMEOUT_MS = 5000

export class SharedNamespace implements Receiver {
  readonly uid: string
  readonly nsp: string
  readonly #namespace: Namespace
  readonly #adapter: Adapter
  /** The methods of socket.io's built-in adapter. They act only on the local clients. */
  readonly #builtIn: Adapter
  readonly #servers: SocketServers
  readonly #remove: () => Promise<void>
  #closing: Promise<void> | undefined

  constructor(namespace: Namespace, adapter: Adapter, builtIn: Adapter, servers: SocketServers) {
    this.uid = servers.newId()
    this.nsp = namespace.name
    this.#namespace = namespace
    this.#adapter = adapter
    this.#builtIn = builtIn
    this.#servers = servers
    this.#remove = servers.add(this)
  }

  get hasClients(): boolean {
    return this.#namespace.sockets.size > 0
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#remove())
  }

  countOthers(): Promise<number> {
    return this.#servers.countOthers(this.nsp)
  }

  /** Sends a call that expects no answer to the other servers, unless it has the flag `local`. */
  forward(type: Message['type'], opts: BroadcastOptions, data: object): void {
    if (!isLocal(opts)) this.#servers.send(this.#message(type, data, opts))
  }

  /** socket.io expects one call of `onCount` for each server that it has counted. */
  broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    onCount: (clients: number) => void,
    onAck: (value: unknown) => void,
  ): void {
    if (isLocal(opts)) {
      void this.countOthers().then((count) => Array.from({ length: count }, () => onCount(0)))
      return
    }
    const counted = new Set<string>()
    const request = this.#message(TYPE.broadcast, { packet }, opts)
    void this.#servers.ask(request, opts.flags?.timeout, ({ uid, type, data }) => {
      if (type === TYPE.clientAck) return onAck(data.packet)
      if (counted.has(uid)) return
      counted.add(uid)
      onCount(type === TYPE.gone ? 0 : data.clientCount)
    })
  }

  /** Resolves with the sockets of the other servers. */
  async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    if (isLocal(opts)) return []
    const request = this.#message(TYPE.fetch, {}, opts)
    const { error, answers } = await this.#collect(request, opts.flags?.timeout || TIMEOUT_MS)
    if (error !== null) throw error
    return answers.flatMap(({ sockets }) => sockets)
  }

  serverSideEmit(packet: unknown[]): void {
    const onAnswers = packet.at(-1)
    if (typeof onAnswers !== 'function')
      return this.#servers.send(this.#message(TYPE.serverEvent, { packet }))
    this.#collect(this.#message(TYPE.serverEvent, { packet: packet.slice(0, -1) }), TIMEOUT_MS)
      .then(({ error, answers }) => {
        const values = answers.map((answer) => answer.packet)
        onAnswers(error, values)
      })
      .catch(this.#servers.onError)
  }

  onMessage({ uid, type, data }: Message): void {
    const [adapter, builtIn] = [this.#adapter, this.#builtIn]
    const requestId: string | undefined = data?.requestId
    const answer = (as: Message['type'], values: object): void =>
      this.#servers.send(this.#message(as, { requestId, ...values }), uid)
    switch (type) {
      case TYPE.broadcast:
        if (requestId === undefined)
          return builtIn.broadcast.call(adapter, data.packet, optionsOf(data))
        builtIn.broadcastWithAck.call(
          adapter,
          data.packet,
          optionsOf(data),
          (clientCount) => answer(TYPE.clientCount, { clientCount }),
          (packet: unknown) => answer(TYPE.clientAck, { packet }),
        )
        return this.#dropAcksAfter(data.packet.id, data.opts.flags?.timeout)
      case TYPE.join:
        return builtIn.addSockets.call(adapter, optionsOf(data), data.rooms)
      case TYPE.leave:
        return builtIn.delSockets.call(adapter, optionsOf(data), data.rooms)
      case TYPE.disconnect:
        return builtIn.disconnectSockets.call(adapter, optionsOf(data), data.close)
      case TYPE.fetch:
        return void builtIn.fetchSockets
          .call(adapter, optionsOf(data))
          .then((sockets) => answer(TYPE.fetched, { sockets: sockets.map(detailsOf) }))
      case TYPE.serverEvent: {
        let isAnswered = false
        const ack = (packet: unknown): void => {
          if (!isAnswered) answer(TYPE.serverAck, { packet })
          isAnswered = true
        }
        const packet = requestId === undefined ? data.packet : [...data.packet, ack]
        return this.#namespace._onServerSideEmit(packet)
      }
      default:
      // `SocketServers` handles answers and parts.
    }
  }

  /**
   * Closes all connections after messages were missed. Each client then reconnects, and can load
   * what it has missed.
   */
  onMissed(): void {
    for (const socket of this.#namespace.sockets.values()) socket.conn.close()
    // socket.io recovers a connection if it finds the client's last packet in this list, which has
    // a gap now.
    if ('packets' in this.#adapter) this.#adapter.packets = []
  }

  /** At a broadcast's timeout, socket.io drops the pending acknowledgements only at the sender. */
  #dropAcksAfter(packetId: number, timeoutMs: number | undefined): void {
    const drop = (): void => {
      for (const socket of this.#namespace.sockets.values())
        (socket as Foreign).acks.delete(packetId)
    }
    timers.setTimeout(drop, timeoutMs).unref()
  }

  #message(type: Message['type'], data: object, opts?: BroadcastOptions): Message {
    const { uid, nsp } = this
    if (opts === undefined) return { uid, nsp, type, data }
    const { rooms, except = [], flags } = opts
    const plain = { rooms: [...rooms], except: [...except], flags }
    return { uid, nsp, type, data: { ...data, opts: plain } }
  }

  /** Resolves with the `data` of one answer of each server. */
  async #collect(
    request: Message,
    timeoutMs: number,
  ): Promise<{ readonly error: Error | null; readonly answers: Foreign[] }> {
    const answers: unknown[] = []
    const missing = await this.#servers.ask(request, timeoutMs, ({ type, data }) => {
      if (type !== TYPE.gone) answers.push(data)
    })
    const error = missing === 0 ? null : new Error(`timeout reached: missing ${missing} responses`)
    return { error, answers }
  }
}

function isLocal(opts: BroadcastOptions): boolean {
  return opts.flags?.local === true
}

function optionsOf({ opts }: Message['data']): BroadcastOptions {
  return { rooms: new Set(opts.rooms), except: new Set(opts.except), flags: opts.flags }
}

/** What socket.io needs for a `RemoteSocket`. */
function detailsOf({ id, handshake, rooms, data }: Foreign): object {
  // A middleware may have added the store of express-session, which JSON cannot express.
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data }
}
