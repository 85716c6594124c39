// Links over TCP with TLS: members with valid certificates are linked, and all others are refused
// with the reason.
import { X509Certificate, generateKeyPairSync } from 'node:crypto'
import { readFileSync, copyFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect as connectPlainly, type Socket } from 'node:net'
import { connect, type PeerCertificate } from 'node:tls'
import anyTest, { type ExecutionContext, type TestFn } from 'ava'
import { Admission } from '../../../lib/shell/host/admission.js'
import { Credentials, checkTls, type TlsOptions } from '../../../lib/shell/tls/credentials.js'
import { checkName } from '../../../lib/shell/tls/objections.js'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { eventually } from '../../support.js'
import { Authority, HAS_OPENSSL, type Issued } from '../tls/authority.js'
import { GUEST, LISTED, conformance } from './conformance.js'
import { Recorder, freePort, memberOf } from './support.js'
import { IS_LINUX } from '../../systems.js'

// Only on Linux, every address of 127.0.0.0/8 belongs to this machine.
const canRun = HAS_OPENSSL && IS_LINUX
// Issuing a certificate blocks this process, so the links of a concurrent test would time out.
const test: TestFn['skip'] = canRun ? anyTest.serial : anyTest.skip

const authority = canRun ? new Authority() : (undefined as unknown as Authority)
anyTest.after.always(() => authority?.remove())

/** The guest is another process on the host of member 1. */
const hostOf = (id: number): string => `127.0.0.${id === GUEST ? 1 : id}`
const issued = new Map<number, Issued>()
if (canRun) {
  for (const id of [1, 2, 3, GUEST]) issued.set(id, authority.issue(`m${id}`, `IP:${hostOf(id)}`))
}

if (canRun) {
  conformance('tls', async () => {
    const addresses = new Map<number, string>()
    for (const id of [...LISTED, GUEST])
      addresses.set(id, `tcp://${hostOf(id)}:${await freePort()}`)
    const addressOf = (id: number): string => addresses.get(id)!
    const peers = new Map(LISTED.map((id) => [id, addressOf(id)]))
    return {
      create: (options) => {
        const id = options.identity().replicaId
        const tls = checkTls({ ...issued.get(id)!, ca: authority.ca })
        return new SocketTransport({ ...options, listen: addressOf(id), peers, tls })
      },
      addressOf,
      remove: () => undefined,
    }
  })
}

interface Node {
  readonly transport: SocketTransport
  readonly host: Recorder
  readonly port: number
  /** Returns the reasons of refusals that `status().waitingFor` shows. */
  readonly reason: () => string
}

/** Starts members by id. Each has its own options for TLS, or none. */
async function start(
  t: ExecutionContext,
  members: Readonly<Record<number, Partial<TlsOptions> | undefined>>,
): Promise<Map<number, Node>> {
  const ids = Object.keys(members).map(Number)
  const peers = new Map<number, string>()
  for (const id of ids) peers.set(id, `tcp://${hostOf(id)}:${await freePort()}`)
  const nodes = new Map<number, Node>()
  for (const id of ids) {
    const tls = members[id]
    const admission = new Admission(ids)
    const host = new Recorder()
    const refused = host.refused.bind(host)
    host.refused = (refusal, detail) => {
      admission.refused(refusal, detail)
      refused(refusal, detail)
    }
    const transport = new SocketTransport({
      identity: () => memberOf(id),
      accept: () => undefined,
      guests: ({ address }) => address,
      listen: peers.get(id)!,
      peers,
      tls: tls && checkTls({ ...issued.get(id)!, ca: authority.ca, ...tls }),
      insecure: tls === undefined || tls.allowPlain === true,
    })
    const port = Number(peers.get(id)!.replace(/.*:/, ''))
    nodes.set(id, { transport, host, port, reason: () => admission.describe() })
    t.teardown(() => transport.close())
    await transport.start(host)
  }
  return nodes
}

async function heard({ host, reason }: Node, pattern: RegExp): Promise<void> {
  await host.until(() => pattern.test(reason()), `${String(pattern)}, but ${reason()}`)
}

test('a certificate that has expired is refused, both sides learn why, and other links stay', async (t) => {
  const old = authority.issue('old', `IP:${hostOf(3)}`, {
    from: '20200101000000Z',
    until: '20210101000000Z',
  })
  const nodes = await start(t, { 1: {}, 2: {}, 3: old })
  const link = await nodes.get(1)!.host.linkTo(2)
  await heard(nodes.get(1)!, /127\.0\.0\.3.* the certificate has expired/)
  await heard(nodes.get(3)!, /refused this replica: the certificate has expired/)
  t.deepEqual(nodes.get(1)!.host.links, [link])
  t.deepEqual(nodes.get(3)!.host.links, [])
})

test('a second process with the id of a linked member learns why it is refused, and the link stays', async (t) => {
  const { host, port } = (await start(t, { 1: {}, 2: {} })).get(1)!
  const link = await host.linkTo(2)
  const twin = new Recorder()
  const transport = new SocketTransport({
    identity: () => memberOf(2, { incarnationKey: 77 }),
    accept: () => undefined,
    listen: `tcp://${hostOf(2)}:${await freePort()}`,
    peers: new Map([[1, `tcp://${hostOf(1)}:${port}`]]),
    tls: checkTls({ ...issued.get(2)!, ca: authority.ca }),
  })
  t.teardown(() => transport.close())
  await transport.start(twin)
  await twin.until(() => twin.refusals.length > 0)
  t.is(twin.refusals[0], 'ID_IN_USE')
  t.deepEqual(host.links, [link])
})

test('a member cannot appear as another one with its own certificate', async (t) => {
  const nodes = await start(t, { 1: {}, 2: {}, 3: issued.get(2)! })
  const kept = await nodes.get(1)!.host.linkTo(2)
  await heard(nodes.get(1)!, /peer 3 was refused: .*127\.0\.0\.2/)
  await heard(
    nodes.get(3)!,
    /refused this replica: the certificate is for IP Address:127\.0\.0\.2, not for 127\.0\.0\.3/,
  )
  t.deepEqual(nodes.get(1)!.host.links, [kept])
  t.deepEqual(nodes.get(3)!.host.links, [])
})

test('a certificate of another authority is refused', async (t) => {
  const other = new Authority('others')
  t.teardown(() => other.remove())
  const foreign = other.issue('m3', `IP:${hostOf(3)}`)
  const nodes = await start(t, { 1: {}, 2: {}, 3: foreign })
  const kept = await nodes.get(1)!.host.linkTo(2)
  await heard(nodes.get(1)!, /127\.0\.0\.3.*not issued by an authority/)
  await heard(nodes.get(3)!, /not issued by an authority/)
  t.deepEqual(nodes.get(1)!.host.links, [kept])
})

test('a revoked certificate is refused once the list names it, and a new one is used without a restart', async (t) => {
  const place = `${authority.dir}/live`
  const first = authority.issue('first', `IP:${hostOf(3)}`)
  copyFileSync(first.cert, `${place}.pem`)
  copyFileSync(first.key, `${place}.key`)
  const crl = authority.revoked()
  const nodes = await start(t, {
    1: { crl },
    2: { crl },
    3: { cert: `${place}.pem`, key: `${place}.key` },
  })
  const [one, three] = [nodes.get(1)!, nodes.get(3)!]
  const kept = await one.host.linkTo(2)
  const link = await one.host.linkTo(3)
  authority.revoke(first)
  // Files are checked once a second.
  await new Promise((resolve) => setTimeout(resolve, 1100))
  link.close('the test opens it again')
  await heard(three, /refused this replica: the certificate is revoked/)
  t.deepEqual(one.host.links, [kept])
  const second = authority.issue('second', `IP:${hostOf(3)}`)
  // The new certificate does not match the old key. So the old pair stays in use until both files
  // are new.
  copyFileSync(second.cert, `${place}.pem`)
  await new Promise((resolve) => setTimeout(resolve, 1100))
  copyFileSync(second.key, `${place}.key`)
  await one.host.linkTo(3)
  t.deepEqual(one.host.links[0], kept)
})

test('a certificate of the authority is not enough for a member on a host that is not listed, or not any more', async (t) => {
  const stranger = authority.issue('stranger', 'IP:127.0.0.9')
  const nodes = await start(t, { 1: {}, 2: {} })
  const one = nodes.get(1)!
  const kept = await one.host.linkTo(2)
  const address = `tcp://127.0.0.9:${await freePort()}`
  const two = [`tcp://${hostOf(2)}:${nodes.get(2)!.port}`]
  one.transport.setPeers(
    new Map([
      [2, two],
      [9, [address]],
    ]),
  )
  one.transport.setPeers(new Map([[2, two]]))
  const transport = new SocketTransport({
    identity: () => memberOf(9, { role: 'observer', address }),
    accept: () => undefined,
    listen: address,
    peers: new Map([[1, `tcp://${hostOf(1)}:${one.port}`]]),
    tls: checkTls({ ...stranger, ca: authority.ca }),
  })
  t.teardown(() => transport.close())
  await transport.start(new Recorder())
  await heard(one, /replica 9 is not in the list of peers: over TCP it needs a secret/)
  t.deepEqual(one.host.links, [kept])
})

test('a connection without a certificate is refused, and the other side gets the reason', async (t) => {
  const { host, port } = (await start(t, { 1: {} })).get(1)!
  const socket = connect({ port, host: hostOf(1), ca: authority.text(authority.ca) })
  const text = await new Promise((resolve) =>
    socket.once('data', (chunk) => resolve(String(chunk))),
  )
  t.is(text, 'it showed no certificate')
  t.deepEqual(host.refusals, ['BAD_CERTIFICATE'])
  socket.destroy()
})

test('a connection that falls silent before, during or after its TLS handshake is closed', async (t) => {
  const address = `tcp://${hostOf(1)}:${await freePort()}`
  const tls = checkTls({ ...issued.get(1)!, ca: authority.ca })
  const transport = new SocketTransport({
    identity: () => memberOf(1),
    accept: () => undefined,
    listen: address,
    peers: new Map([[1, address]]),
    tls,
    handshakeTimeoutMs: 5000,
  })
  t.teardown(() => transport.close())
  const host = new Recorder()
  await transport.start(host)
  const place = { host: hostOf(1), port: Number(address.replace(/.*:/, '')) }
  const { cert, key } = issued.get(2)!
  const files = {
    ca: authority.text(authority.ca),
    cert: authority.text(cert),
    key: authority.text(key),
  }
  const half = connectPlainly(place)
  half.write(Buffer.from([0x16, 3, 1, 2, 0, 1]))
  const sockets = [connectPlainly(place), half, connect({ ...place, ...files })]
  // Some connections end with a reset.
  const closed = (socket: Socket): Promise<void> =>
    new Promise((resolve) => {
      socket.resume().on('error', () => undefined)
      socket.once('close', () => resolve())
    })
  await Promise.all(sockets.map(closed))
  t.deepEqual(host.refusals.sort(), ['HANDSHAKE_TIMEOUT', 'TLS_FAILED', 'TLS_FAILED'])
})

test('a member with TLS and one without say so on both sides', async (t) => {
  const nodes = await start(t, { 1: {}, 2: undefined })
  await heard(nodes.get(1)!, /127\.0\.0\.\d does not use TLS, which is required here/)
  await heard(nodes.get(2)!, /127\.0\.0\.\d uses TLS, but this replica has neither/)
  for (const { host } of nodes.values()) t.deepEqual(host.links, [])
})

test('while plain links are allowed, members with and without TLS form links', async (t) => {
  const nodes = await start(t, { 1: { allowPlain: true }, 2: undefined, 3: {} })
  await nodes.get(1)!.host.linkTo(2)
  await nodes.get(1)!.host.linkTo(3)
  await nodes.get(2)!.host.linkTo(1)
  const peers = nodes.get(1)!.host.links.map(({ peer }) => peer.replicaId)
  t.deepEqual(
    peers.toSorted((a, b) => a - b),
    [2, 3],
  )
})

test('files that cannot be used are refused at the start, with their names', (t) => {
  const { cert, key } = issued.get(1)!
  const { ca } = authority
  const fails = (options: object, message: RegExp): void => {
    t.throws(() => checkTls(options), { message })
  }
  fails({ key }, /tls\.cert' is missing/)
  fails({ cert, key: '' }, /tls\.key' must be/)
  fails({ cert, key: issued.get(2)!.key }, /certificate and key cannot be used: .*mismatch/)
  fails({ cert: '/nowhere.pem', key }, /tls\.cert' cannot be read: ENOENT.*nowhere/)
  fails({ cert, key, crl: ca }, /'tls\.crl' needs 'tls\.ca'/)
  fails({ cert, key, CA: ca }, /no field "CA"/)
  const crl = authority.text(authority.revoked())
  fails({ cert, key, ca, crl: crl.slice(0, -20) }, /tls\.crl' is not complete/)
  fails({ cert, key, ca: key }, /tls\.ca' contains something other than certificates/)
  writeFileSync(`${authority.dir}/der`, 'no PEM')
  fails({ cert: `${authority.dir}/der`, key }, /der is not a PEM file/)
  const marked = Buffer.concat([Buffer.from([0xef, 0xbb, 0xbf]), Buffer.from(authority.text(cert))])
  t.notThrows(() => checkTls({ cert: marked, key, ca }), 'a byte order mark')
  const texts = { cert: authority.text(cert), key: Buffer.from(authority.text(key)) }
  t.is(checkTls(texts).cert, texts.cert)
})

test('the former certificate stays in use until the changed files are readable', async (t) => {
  const place = `${authority.dir}/changing.pem`
  const { cert, key } = issued.get(1)!
  copyFileSync(cert, place)
  const credentials = new Credentials(checkTls({ cert: place, key }))
  const former = credentials.context
  rmSync(place)
  symlinkSync(place, place)
  await new Promise((resolve) => setTimeout(resolve, 1100))
  t.is(credentials.context, former)
  rmSync(place)
  copyFileSync(cert, place)
  await new Promise((resolve) => setTimeout(resolve, 1100))
  t.not(credentials.context, former)
})

test('the common name of a certificate does not authenticate a member', (t) => {
  const certificate = (file: string, names: string): PeerCertificate =>
    new X509Certificate(authority.text(authority.issue(file, names).cert)).toLegacyObject()
  t.is(checkName('one.example', certificate('any', 'DNS:one.example')), undefined)
  t.regex(
    checkName('two.example', certificate('two.example', 'email:a@b.example'))!.message,
    /not for two/,
  )
  const bare = { subject: { CN: 'two.example' } } as PeerCertificate
  t.regex(checkName('two.example', bare)!.message, /CN:two\.example, not for two\.example/)
})

test('an intermediate authority in `ca` admits its own certificates, and not those of its root', async (t) => {
  const department = new Authority('department', authority)
  t.teardown(() => department.remove())
  const { ca } = department
  const [one, two] = [1, 2].map((id) => ({ ...department.issue(`d${id}`, `IP:${hostOf(id)}`), ca }))
  const both = authority.text(authority.ca) + authority.text(ca)
  const nodes = await start(t, { 1: one, 2: two, 3: { ca: both } })
  const link = await nodes.get(1)!.host.linkTo(2)
  await heard(nodes.get(1)!, /127\.0\.0\.3.*not issued by an authority/)
  t.deepEqual(nodes.get(1)!.host.links, [link])

  const crl = department.revoked()
  const revoking = await start(t, { 1: { ...one, crl }, 2: { ...two, crl } })
  await heard(revoking.get(1)!, /up to the root, which must be in `ca`/)
})

for (const [what, terms, reason] of [
  ['has expired', { from: '20200101000000Z', until: '20210101000000Z' }, /not valid now/],
  ['is only for signing code', { usage: 'codeSigning' }, /extended key usage/],
  ['is only for servers', { usage: 'serverAuth' }, /extended key usage/],
] as const) {
  test(`an intermediate authority in \`ca\` that ${what} admits no member`, async (t) => {
    const department = new Authority('department', authority, terms)
    t.teardown(() => department.remove())
    const { ca } = department
    const [one, two] = [1, 2].map((id) => ({
      ...department.issue(`d${id}`, `IP:${hostOf(id)}`),
      ca,
    }))
    const nodes = await start(t, { 1: one, 2: two })
    await heard(nodes.get(1)!, reason)
    t.deepEqual(nodes.get(1)!.host.links, [])
  })
}

test('an intermediate authority stops being trusted when it expires, although no file changes', async (t) => {
  const until = new Date(Date.now() + 2000).toISOString().replaceAll(/[-:T]|\.\d+/g, '')
  const department = new Authority('department', authority, { until })
  t.teardown(() => department.remove())
  const credentials = new Credentials(checkTls({ ...issued.get(1)!, ca: department.ca }))
  const isTrusted = (): boolean => String(credentials.context.ca).includes('BEGIN TRUSTED')
  await eventually('it is not trusted', () => !isTrusted())
  t.false(isTrusted())
})

test('a wildcard stands for the first label of a host, and a refusal names the rule', (t) => {
  const refusal = (host: string, subjectaltname?: string): string | undefined => {
    return checkName(host, { subjectaltname, subject: { CN: host } } as PeerCertificate)?.message
  }
  t.is(refusal('service-0.members', 'DNS:other, DNS:*.members'), undefined)
  t.is(refusal('Service-0.Members.', 'DNS:*.members'), undefined)
  for (const host of ['members', 'a.b.members', 'a.members.default.svc', 'a.nonmembers'])
    t.regex(refusal(host, 'DNS:*.members') ?? '', /first label of a name only$/, host)
  t.truthy(refusal('10.0.0.1', 'DNS:*.0.0.1'))
  t.truthy(refusal('a.members', 'URI:*.members'))
  t.regex(refusal('one') ?? '', /no subjectAltName, and the common name does not count$/)
})

test('a key of another type than its certificate is refused', (t) => {
  const { privateKey } = generateKeyPairSync('ed25519')
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' })
  t.throws(() => checkTls({ ...issued.get(1)!, key }), {
    message: /does not belong to the certificate: its type is ed25519, .* for the type ec \(/,
  })
})

test('an unusable PEM file is named, and a key that was given as text is not shown', (t) => {
  const { cert, key } = issued.get(1)!
  const broken = `${authority.dir}/broken.pem`
  writeFileSync(broken, authority.text(cert).replaceAll('\n', '\r'))
  const message = /^[^-]* \([^()]*broken\.pem\)$/
  t.throws(() => checkTls({ cert: broken, key: authority.text(key) }), { message })
  t.throws(() => checkTls({ cert, key, ca: broken }), { message })
})

test('a PEM file is refused if it is in UTF-16, even in part', (t) => {
  const { cert, key } = issued.get(1)!
  const wide = `${authority.dir}/wide.pem`
  writeFileSync(wide, `\ufeff${authority.text(cert)}`.replaceAll('\n', '\r\n'), 'utf16le')
  t.throws(() => checkTls({ cert: wide, key }), { message: /wide\.pem is not a PEM file in UTF-8/ })
  const ca = Buffer.concat([Buffer.from(authority.text(cert)), readFileSync(wide)])
  t.throws(() => checkTls({ cert, key, ca }), { message: /'tls.ca' is not a PEM file in UTF-8/ })
})
