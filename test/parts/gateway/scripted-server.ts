// A server that accepts every client, and sends the answers that the test chooses.
import type { ExecutionContext } from 'ava'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { ConnectOptions } from '../jute/one-connection.js'
import { encodeConnectResponse } from '../../../lib/shell/jute/connect.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import type { RequestFrame } from '../../../lib/shell/jute/requests.js'

/** Returns a connect response with a session and that timeout in ms. */
export function welcome(timeoutMs: number): Uint8Array {
  return encodeConnectResponse({
    protocolVersion: 0,
    timeoutMs,
    sessionId: 7,
    password: new Uint8Array(16),
    readOnly: false,
  })
}

/**
 * @param onRequest Called for each frame after the first one. The first one is answered with
 *   `greeting`.
 */
export async function scriptedServer(
  t: ExecutionContext,
  onRequest: (socket: Socket, request: RequestFrame) => void,
  greeting: Uint8Array = welcome(300),
): Promise<ConnectOptions> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    const splitter = new FrameSplitter()
    let isGreeted = false
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => {
      splitter.push(chunk)
      for (let frame = splitter.next(); frame !== undefined; frame = splitter.next()) {
        if (isGreeted) onRequest(socket, decodeRequest(frame))
        else socket.write(greeting)
        isGreeted = true
      }
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, timeoutMs: 60_000 }
}
