/** Servers without sockets, which emit and publish what those of Node do. */
import { channel } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import { emitterAs } from '../../fake-process.js'

export type FakeServer = Server & { readonly calls: string[]; count: number }

/** After `close`, it emits that event only if `count`, its number of connections, is 0. */
export function fakeServer(kind: 'tcp' | 'http' | 'https' | 'http2' = 'http'): FakeServer {
  const server: FakeServer = emitterAs({
    calls: [],
    count: 0,
    listen: true,
    listening: true,
    address: () => null,
    getConnections: (done: (error: null, count: number) => void) => done(null, server.count),
    close(done = (): void => undefined) {
      server.once('close', done).calls.push('close')
      if (server.count === 0) queueMicrotask(() => server.emit('close'))
    },
    ...(/^https?$/.test(kind) && {
      closeAllConnections: () => server.calls.push('all'),
      closeIdleConnections: () => server.calls.push('idle'),
    }),
    ...(kind === 'https' && { setSecureContext: true }),
    ...(kind === 'http2' && { updateSettings: true }),
  })
  return server
}

export function fakeSocket(members: object = {}): Socket {
  const destroy = () => Object.assign(socket, { destroyed: true }).emit('close')
  const socket: Socket = emitterAs({
    bytesRead: 0,
    bytesWritten: 0,
    destroyed: false,
    destroy,
    ...members,
  })
  return socket
}

export function accept(server: FakeServer, members: object = {}): Socket {
  const socket = fakeSocket({ server, ...members }).once('close', () => (server.count -= 1))
  server.count += 1
  server.emit('connection', socket)
  channel('net.server.socket').publish({ socket })
  return socket
}

export function request(
  server: Server,
  socket: Socket = fakeSocket(),
  isPublished = true,
): ServerResponse {
  const req = emitterAs<IncomingMessage>({ socket, complete: true })
  const response = emitterAs<ServerResponse>({ req, shouldKeepAlive: true, writeHead() {} })
  if (isPublished) channel('http.server.request.start').publish({ server, request: req, response })
  server.emit('request', req, response)
  return response
}
