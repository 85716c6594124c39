// How a link finds its servers: connect strings, names, pauses and the handshake.
import test from 'ava'
import { parseConnectString } from '../../../lib/client/link/connect-string.js'
import { networkOf } from '../../../lib/client/session/connect.js'
import { Random } from '../../../lib/core/base/random.js'
import { APACHE_ID, StandIn, TIMEOUT_MS } from './stand-in.js'

test('a connect string is read as people type it', (t) => {
  const read = (text: string): string => {
    const { servers, chroot } = parseConnectString(text)
    return `${servers.map(({ host, port }) => `${host} ${port}`).join(',')}${chroot}`
  }
  t.is(read('a'), 'a 2181')
  t.is(read('\uFEFF a:1 , B : 2,/app/x/\r\n'), 'a 1,B 2/app/x')
  t.is(read('[::1],[FE80::1%eth0]:3/'), '::1 2181,FE80::1%eth0 3')
  t.is(read('a\u200b,b。c'), 'a\u200b 2181,b。c 2181')
  for (const chroot of ['/a,b', '/a,b/c', '/tenant:1,eu', '/a b', '/a '])
    t.is(read(`h${chroot}/`), `h 2181${chroot}`)
})

test('a wrong connect string is refused with its wrong part', (t) => {
  const wrong: [unknown, RegExp][] = [
    [undefined, /must be a text/],
    ['/app', /no server/],
    ['zk://a:1', /no scheme/],
    ['a:0', /port from 1.*a:0/],
    ['a:65536', /a:65536/],
    ['::1', /\[IPV6\]/],
    ['a;b', /commas/],
    ['a:1 b:1', /commas/],
    ['a:1/app,b:1/app', /once, after the last server/],
    ['a/app,b/app', /once, after the last server/],
    ['a/app/, b/app/, c/app/', /once, after the last server/],
    ['a/app,b:1,c', /once, after the last server/],
    ['a/x//y', /chroot/],
    ['a//', /chroot.*empty component/],
  ]
  for (const [text, message] of wrong)
    t.throws(() => parseConnectString(text), { code: 'BAD_ARGUMENTS', message })
})

test('a wrong option `tls` is refused with its field', async (t) => {
  const refused = (tls: unknown, message: RegExp): Promise<unknown> =>
    t.throwsAsync(networkOf(tls), { code: 'BAD_ARGUMENTS', message })
  await refused('yes', /must be true/)
  await refused({ cert: 'client.pem' }, /tls\.key/)
  await refused({ rejectUnauthorized: false }, /rejectUnauthorized/)
})

test('every address of a name is tried, and a name without one is skipped', async (t) => {
  const servers = new StandIn()
  servers.addresses.set('b', ['b1', 'b2'])
  servers.down.add('b1')
  const failed: string[] = []
  const link = servers.link('none,hangs,b', { onUnreachable: ({ host }) => failed.push(host) })
  await servers.advance(TIMEOUT_MS)
  t.true(link.isConnected)
  t.deepEqual(failed, ['none', 'hangs'])
  t.deepEqual(
    servers.dials.map(({ address }) => address),
    ['b1', 'b2'],
  )
})

test('a move resolves the name again, and sends the exact id and the newest zxid', async (t) => {
  const servers = new StandIn()
  const link = servers.link('a')
  await servers.advance(TIMEOUT_MS)
  servers.addresses.set('a', ['a2'])
  link.move()
  await servers.advance(10)
  t.is(servers.dials.at(-1)?.address, 'a2')
  t.like(servers.greetings, [
    { sessionId: 0, lastZxidSeen: 0 },
    { sessionId: APACHE_ID, lastZxidSeen: servers.zxid },
  ])
})

test('the first round has no pause, and later pauses grow up to a second', async (t) => {
  const servers = new StandIn()
  servers.down.add('a1')
  servers.link('a:1,a:2')
  await servers.advance(20_000)
  const pauses = servers.dials
    .slice(1)
    .map(({ at }, index) => at - 1 - (servers.dials[index]?.at ?? 0))
  t.deepEqual(pauses.slice(0, 6), [0, 50, 0, 100, 0, 200])
  t.is(Math.max(...pauses), 1000)
})

test('clients spread over the servers', async (t) => {
  const servers = new StandIn()
  servers.addresses.set('b', ['b1', 'b2'])
  for (let seed = 0; seed < 30; seed += 1) servers.link('a,b', {}, { random: new Random(seed) })
  await servers.advance(1)
  t.is(new Set(servers.dials.map(({ address }) => address)).size, 3)
})
