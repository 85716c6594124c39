// A shutdown answers the requests that are still arriving, as Node's own `server.close()` does.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import { connect as connectHttp2, createSecureServer } from 'node:http2'
import { connect } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { finishWork } from '../../../lib/app/shutdown/phases.js'
import { Requests } from '../../../lib/app/shutdown/requests.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'

const [BEGINNING, REST] = ['GET / HTTP/1.1\r\n', 'Host: a\r\n\r\n']
const REQUEST = BEGINNING + REST
/** Longer than the time that an idle connection gets. */
const PAUSE_MS = 500

const answer: RequestListener = (_, response) => void setTimeout(() => response.end('ok'), PAUSE_MS)

async function connectTo(t: ExecutionContext, server: Server): Promise<Socket> {
  if (!server.listening) await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  await Promise.all([once(server, 'connection'), once(socket, 'connect')])
  return socket
}

async function shutDown(requests: Requests): Promise<void> {
  await finishWork({
    servers: () => [requests],
    jobs: () => [],
    timeoutMs: 60_000,
    drained: Promise.resolve(),
    onError: () => undefined,
  })
}

for (const [name, isReused, before, pauseMs, after, answers] of [
  ['a new connection without a byte', false, '', PAUSE_MS, REQUEST, 1],
  ['incomplete headers', false, BEGINNING, PAUSE_MS, REST, 1],
  ['incomplete headers on a reused connection', true, BEGINNING, PAUSE_MS, REST, 1],
  ['pipelined requests', false, '', 0, REQUEST + REQUEST, 2],
] as const) {
  for (const isNamed of [true, false]) {
    test.serial(`a shutdown answers ${name} (${isNamed ? 'named' : 'any'} server)`, async (t) => {
      const server = createServer(answer).unref()
      const requests = new Requests(isNamed ? server : undefined)
      const socket = await connectTo(t, server)
      if (isReused) {
        socket.write(REQUEST)
        await once(socket, 'data')
      }
      socket.write(before)
      const received = text(socket)
      const closing = shutDown(requests).then(() => server.closeAllConnections())
      await delay(pauseMs)
      socket.write(after)
      await closing
      t.is((await received).match(/200 OK/g)?.length, answers)
    })
  }
}

test.serial('a shutdown answers a request from before its installation', async (t) => {
  const server = createServer(answer)
  const socket = await connectTo(t, server)
  socket.write(REQUEST)
  await once(server, 'request')
  await shutDown(new Requests(server))
  t.regex(await text(socket), /200 OK/)
})

test.serial(
  'unused and upgraded connections and refused uploads hold up no shutdown',
  async (t) => {
    const server = createServer((_, response) => response.writeHead(413).end())
    server.keepAliveTimeout = 0
    server.on('upgrade', (_, socket: Socket) =>
      socket.resume().unref().write('HTTP/1.1 101 Switching\r\n\r\n'),
    )
    const requests = new Requests(server)
    await connectTo(t, server)
    for (const header of ['Connection: upgrade\r\nUpgrade: x', 'Content-Length: 4']) {
      const socket = await connectTo(t, server)
      socket.write(`${BEGINNING}${header}\r\n${REST}`)
      await once(socket, 'data')
      socket.write('more')
    }
    await t.notThrowsAsync(shutDown(requests))
  },
)

if (HAS_OPENSSL) {
  test.serial('a shutdown waits for a TLS handshake, and for its request of HTTP/2', async (t) => {
    const authority = new Authority()
    t.teardown(() => rmSync(authority.dir, { recursive: true }))
    const files = authority.issue('server', 'DNS:localhost')
    const [ca, cert, key] = [authority.ca, files.cert, files.key].map((file) =>
      authority.text(file),
    )
    const server = createSecureServer({ cert, key }, (_, response) => response.end('ok'))
    const requests = new Requests(server)
    const socket = await connectTo(t, server)
    const closing = shutDown(requests)
    t.is(await Promise.race([closing, delay(PAUSE_MS, 'waits')]), 'waits')
    const secure = connectTls({ socket, ca, servername: 'localhost', ALPNProtocols: ['h2'] })
    await once(server, 'session')
    const client = connectHttp2('https://localhost', { createConnection: () => secure })
    t.is(await text(client.request()), 'ok')
    await closing
  })
}
