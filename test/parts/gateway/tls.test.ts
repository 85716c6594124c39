// Clients over TLS can use the whole protocol. A client without TLS, or without a valid
// certificate, is refused with the reason.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import anyTest, { type ExecutionContext, type TestFn } from 'ava'
import type { Gateway } from '../../../lib/gateway/index.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import { Authority, HAS_OPENSSL } from '../tls/authority.js'
import { RawClient } from './raw-client.js'
import { served, until } from './support.js'

/** Serial, because `openssl` blocks the event loop that the other tests share. */
const test = (HAS_OPENSSL ? anyTest.serial : anyTest.skip) as TestFn

const authority = HAS_OPENSSL ? new Authority() : (undefined as unknown as Authority)
anyTest.after.always(() => authority?.remove())

const server = HAS_OPENSSL ? authority.issue('server', 'IP:127.0.0.1') : { cert: '', key: '' }

const pem = (path: string): string => authority.text(path)

/** Sends a four-letter word and returns the answer, or the code of the error. */
function ask(port: number, options?: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const place = { port, host: '127.0.0.1' }
    const socket = options === undefined ? connect(place) : connectTls({ ...place, ...options })
    let text = ''
    socket.on('data', (chunk: Buffer) => (text += chunk.toString()))
    socket.on('error', (error: NodeJS.ErrnoException) => (text = String(error.code)))
    socket.once('close', () => resolve(text))
    socket.write('ruok')
  })
}

const refusalsOf = ({ gateway }: { gateway: Gateway }): Readonly<Record<string, number>> =>
  gateway.refusals()

test('with a certificate the gateway speaks TLS 1.2 and 1.3 only, and clients need none', async (t) => {
  const tls = server
  const world = await served(t, { whitelist: ['ruok'], tls })
  const ca = pem(authority.ca)
  for (const version of ['TLSv1.2', 'TLSv1.3'] as const) {
    t.is(await ask(world.port, { ca, minVersion: version, maxVersion: version }), 'imok')
  }
  const old = {
    minVersion: 'TLSv1.1',
    maxVersion: 'TLSv1.1',
    ciphers: 'DEFAULT@SECLEVEL=0',
  } as const
  t.regex(await ask(world.port, { ca, ...old }), /^(ERR_SSL|EPROTO|ECONNRESET)/)
  t.is(await ask(world.port), '', 'a client without TLS')
  await until(() => refusalsOf(world)['TLS_MISMATCH'] === 1)
  t.true(refusalsOf(world)['TLS_FAILED']! >= 1)
})

test('TLS replaces a login on the network only if every client needs a certificate', (t) => {
  const [host, mutual] = ['10.0.0.1', { ...server, ca: authority.ca }]
  for (const tls of [server, { ...mutual, allowPlain: true }])
    t.throws(() => checkOptions({ host, tls }), { code: 'INSECURE' })
  t.like(checkOptions({ host, tls: mutual }), { host })
})

test('with an authority the gateway refuses clients without a valid certificate', async (t) => {
  const gone = authority.issue('gone', 'DNS:client')
  const tls = {
    ...server,
    ca: authority.ca,
    crl: authority.revoke(gone),
  }
  const world = await served(t, { whitelist: ['ruok'], tls })
  const ca = pem(authority.ca)
  const { cert, key } = authority.issue('client', 'DNS:client')
  t.is(await ask(world.port, { ca, cert: pem(cert), key: pem(key) }), 'imok')
  t.not(await ask(world.port, { ca }), 'imok')
  t.not(await ask(world.port, { ca, cert: pem(gone.cert), key: pem(gone.key) }), 'imok')
  await until(() => refusalsOf(world)['BAD_CERTIFICATE'] === 2)
})

test('with allowPlain one port serves clients with and without TLS', async (t) => {
  const tls = { ...server, allowPlain: true }
  const { port } = await served(t, { whitelist: ['ruok'], tls })
  t.is(await ask(port), 'imok')
  t.is(await ask(port, { ca: pem(authority.ca) }), 'imok')
})

test('a client that uses TLS at a gateway without it is counted as such', async (t) => {
  const world = await served(t)
  t.not(await ask(world.port, { rejectUnauthorized: false }), 'imok')
  await until(() => refusalsOf(world)['TLS_MISMATCH'] === 1)
})

test('a client that sends other bytes after its TLS handshake is disconnected', async (t) => {
  const world = await served(t, { tls: server })
  // A proxy between the client and the gateway, which adds the bytes.
  const toGateway: Socket[] = []
  const middle = createServer((near) => {
    const far = connect(world.port, '127.0.0.1')
    toGateway.push(far)
    for (const socket of [near, far]) socket.on('error', () => undefined)
    near.pipe(far, { end: false })
    far.pipe(near, { end: false })
    t.teardown(() => near.destroy())
    t.teardown(() => far.destroy())
  })
  t.teardown(() => middle.close())
  await once(middle.listen(0, '127.0.0.1'), 'listening')
  const { port } = middle.address() as AddressInfo
  const client = connectTls({ port, host: '127.0.0.1', ca: pem(authority.ca) })
  client.on('error', () => undefined)
  await once(client, 'secureConnect')
  await until(() => world.gateway.connections().length === 1)
  toGateway[0]!.write('these bytes are no TLS record')
  await until(() => world.gateway.connections().length === 0)
  t.deepEqual(refusalsOf(world), {}, 'it did not wait for the end of a time limit')
})

/** Connects a client with a session and a new certificate. */
async function certified(t: ExecutionContext, port: number, name?: string): Promise<RawClient> {
  const issued = name === undefined ? undefined : authority.issue(name, 'DNS:client')
  const own = issued && { cert: pem(issued.cert), key: pem(issued.key) }
  const raw = await RawClient.open(port, { ca: pem(authority.ca), ...own })
  t.teardown(() => raw.destroy())
  await raw.greet()
  return raw
}

async function create(raw: RawClient, path: string, scheme: string, id = ''): Promise<number> {
  const acl = [{ perms: 31, scheme, id }]
  return (await raw.ask({ kind: 'create', path, data: undefined, acl, flags: 0 })).err
}

async function read(raw: RawClient, path: string): Promise<number> {
  return (await raw.ask({ kind: 'getData', path, watch: false })).err
}

const login = (scheme: string) =>
  ({ kind: 'auth', type: 0, scheme, auth: Buffer.from('u:p') }) as const

test('the subject of a client’s certificate is an identity, and `auth` stands for it only without a login', async (t) => {
  const tls = { ...server, ca: authority.ca }
  const { port } = await served(t, { tls, requiredAuth: ['x509'] })
  const [ann, bob] = [await certified(t, port, 'ann'), await certified(t, port, 'bob')]
  t.is((await ann.ask(login('x509'))).err, 0)
  t.is(await create(ann, '/named', 'x509', 'CN=ann'), 0)
  t.is(await create(ann, '/own', 'auth'), 0)
  t.is(await create(ann, '/invalid', 'x509', 'ann'), -114)
  for (const path of ['/named', '/own'])
    t.deepEqual([await read(ann, path), await read(bob, path)], [0, -102], path)
  await ann.ask(login('digest'))
  t.is(await create(ann, '/of-a-user', 'auth'), 0)
  const sameCertificate = await certified(t, port, 'ann')
  t.is(await read(sameCertificate, '/own'), 0)
  t.is(await read(sameCertificate, '/of-a-user'), -102)
})

test('a certificate that the gateway does not check is no identity', async (t) => {
  const { port } = await served(t, { tls: server })
  const raw = await certified(t, port, 'unchecked')
  t.is(await create(raw, '/own', 'auth'), -114)
  t.is(await create(raw, '/named', 'x509', 'CN=unchecked'), 0)
  t.is(await read(raw, '/named'), -102)
  t.is((await raw.ask(login('x509'))).err, -115)
})
