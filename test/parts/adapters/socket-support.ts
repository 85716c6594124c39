/** Real socket.io servers and clients for the tests of the adapter. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { Server } from 'socket.io'
import type { ServerOptions } from 'socket.io'
import { io as connect } from 'socket.io-client'
import type { Socket } from 'socket.io-client'
import { eventually } from '../../support.js'
import type { Scope } from '../../support.js'

export interface Listening {
  readonly io: Server
  readonly url: string
}

export async function listen(options: Partial<ServerOptions>): Promise<Listening> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { io: new Server(server, options), url }
}

/** Returns a client that is not connected yet. */
export function dial(scope: Scope, url: string, auth: object = {}): Socket {
  const options = { transports: ['websocket'], reconnection: false, forceNew: true, auth }
  const socket = connect(url, options)
  scope.teardown(() => void socket.close())
  return socket
}

export async function connected(scope: Scope, url: string): Promise<Socket> {
  const socket = dial(scope, url)
  await next(socket, 'connect')
  return socket
}

export function next(socket: Socket, event: string): Promise<unknown> {
  return new Promise((resolve) => socket.once(event, resolve))
}

/** Returns a list that gets the first value of each such event. */
export function record(socket: Socket, event: string): unknown[] {
  const values: unknown[] = []
  socket.on(event, (value: unknown) => values.push(value))
  return values
}

/** Waits until each namespace of this server counts so many servers. */
export async function counts(io: Server, servers: number): Promise<void> {
  for (const { adapter } of io._nsps.values())
    await eventually(`${servers} servers`, async () => (await adapter.serverCount()) === servers)
}

/**
 * Stands for a value of any size. AVA takes minutes to show the difference between two large ones.
 */
export function digestOf(value: unknown): string {
  const text = inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null })
  const bytes = Buffer.isBuffer(value) ? value : text
  return `${text.slice(0, 100)} ${createHash('sha256').update(bytes).digest('hex')}`
}
