// A link with TLS checks the name of its server, and shows its own certificate.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import anyTest, { type TestFn } from 'ava'
import { LINK_CLOCK } from '../../../lib/client/link/network.js'
import { Link } from '../../../lib/client/link/link.js'
import type { Network } from '../../../lib/client/link/network.js'
import { openSecureSocket } from '../../../lib/client/link/secure-network.js'
import { FakeSessions } from '../gateway/fake-sessions.js'
import { gatewayOver } from '../gateway/support.js'
import { Authority, HAS_OPENSSL } from '../tls/authority.js'
import { networkOf } from '../../../lib/client/session/connect.js'

const test = (HAS_OPENSSL ? anyTest : anyTest.skip) as TestFn

test('the certificate of a server must fit its name, not the address that the name has', async (t) => {
  const authority = new Authority()
  t.teardown(() => authority.remove())
  const { cert, key } = authority.issue('server', 'DNS:localhost')
  const tls = { ca: authority.ca, cert, key }
  const { port } = await gatewayOver(t, new FakeSessions(), { tls })
  const outcome = async (host: string, option: unknown): Promise<string> => {
    const resolve: Network['resolve'] = (_host, done) => done(['127.0.0.1'])
    const network = { ...(await networkOf(option)), resolve }
    const servers = [{ host, port, name: host }]
    return new Promise((tell) => {
      const end = (text: string): void => void link.close(0).then(() => tell(text))
      const link: Link = new Link(
        { servers, network, clock: LINK_CLOCK, sessionTimeoutMs: 200_000, openingMs: 100_000 },
        {
          onConnected: () => end('connected'),
          onUnreachable: (_server, { message }) => end(message),
          onDisconnected: () => undefined,
          onEnd: () => undefined,
          onEvent: () => undefined,
        },
      )
    })
  }
  t.is(await outcome('localhost', tls), 'connected')
  t.regex(await outcome('127.0.0.1', tls), /does not match/)
  t.regex(await outcome('localhost', true), /certificate/)
  t.not(await outcome('localhost', { ca: authority.ca }), 'connected')
})

test('a client sends the name of its server for SNI, but no address', async (t) => {
  const authority = new Authority()
  t.teardown(() => authority.remove())
  const { cert, key } = authority.issue('server', 'DNS:localhost,IP:127.0.0.1')
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (socket) =>
    socket.end(String(socket.servername)),
  )
  t.teardown(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const nameSentFor = async (host: string): Promise<string> => {
    const target = { host, address: '127.0.0.1', port }
    const socket = openSecureSocket(target, { ca: readFileSync(authority.ca) }, () => undefined)
    return (await socket.toArray()).join('')
  }
  t.is(await nameSentFor('localhost'), 'localhost')
  t.is(await nameSentFor('127.0.0.1'), 'false')
})
