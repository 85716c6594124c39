// A server that accepts every client, and sends the answers that the test chooses.
import type { ExecutionContext } from 'ava'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { encodeReply } from '../jute/encode.js'
import type { ConnectOptions } from '../jute/one-connection.js'
import { encodeConnectResponse } from '../../../lib/shell/jute/connect.js'
import { decodeHello, NO_STAT } from '../../../lib/shell/jute/extensions.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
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

/** Returns Apache ZooKeeper's answer if the request belongs to a client's hello. */
export function answerToHello({ xid, request }: RequestFrame): Uint8Array | undefined {
  if (request.kind === 'getData' && decodeHello(request.path) !== undefined)
    return encodeReply({ xid, zxid: 0, err: WIRE_ERROR.NO_NODE })
  if (request.kind !== 'exists' || request.path !== '') return undefined
  return encodeReply({ xid, zxid: 0, err: 0 }, { kind: 'exists', stat: NO_STAT })
}

/**
 * @param onRequest Called for each frame after the first one, except for a hello. The first one is
 *   answered with `greeting`.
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
    const answer = (request: RequestFrame): void => {
      const hello = answerToHello(request)
      if (hello === undefined) onRequest(socket, request)
      else socket.write(hello)
    }
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => {
      splitter.push(chunk)
      for (let frame = splitter.next(); frame !== undefined; frame = splitter.next()) {
        if (isGreeted) answer(decodeRequest(frame))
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
