// The files of `serve` are read as people save them, and its options supply what a zoo.cfg lacks.
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { fingerprintsOf } from '../../../lib/app/archive/fingerprint.js'
import { checkJoinOptions } from '../../../lib/app/join/join-options.js'
import { targetsOf } from '../../../lib/cli/connection/server-socket.js'
import { readSecret } from '../../../lib/cli/serve/config-files.js'
import { planFromFlags, planFromZooCfg } from '../../../lib/cli/serve/serve-plan.js'
import type { ServeFlags, ServePlan } from '../../../lib/cli/serve/serve-plan.js'
import { sizeOf } from '../../../lib/shell/directory/ensemble-file.js'
import { encodeVoter } from '../../../lib/core/protocol/voter-list.js'
import { served } from '../gateway/support.js'
import { temporaryDirectory } from '../../support.js'
import { vivarium } from './support.js'

function file(t: ExecutionContext, content: string | Uint8Array): string {
  const path = join(temporaryDirectory(t), 'file')
  writeFileSync(path, content, { mode: 0o600 })
  return path
}

function plan(t: ExecutionContext, lines: string | Uint8Array, flags: ServeFlags = {}): ServePlan {
  return planFromZooCfg(file(t, lines), flags)
}

/** The text as editors and shells save it. */
function variantsOf(text: string): Buffer[] {
  const windows = `\ufeff${text.replaceAll('\n', '\r\n')}\r\n`
  const texts = [text, `${text}\n`, `${text} \n`, `${text}\n\n`, `\n\t${text}`, windows]
  return texts.map((each) => Buffer.from(each))
}

const ALONE = 'dataDir=/nowhere\nclientPort=1\n'
const SERVERS = `initLimit=1\nsyncLimit=1\nserver.1=a:1:2;3\nserver.2=b:4:5:observer\n`

const BINARY = Buffer.alloc(16, Buffer.of(0x80, 0x0a, 0xfe, 0x20))

function secretOf(secret: Uint8Array): Uint8Array | undefined {
  return checkJoinOptions({ dir: 'd', secret }).secret
}

test('a secret is the same for the command and for `join`, however it was saved', (t) => {
  const check = (saved: Buffer, expected: Buffer): void => {
    for (const secret of [readSecret(file(t, saved)), secretOf(saved)])
      t.deepEqual(Buffer.from(secret!), expected)
  }
  for (const text of ['a sécret of 16 b', 'two lines\nof a secret'])
    for (const bytes of variantsOf(text)) check(bytes, Buffer.from(text))
  check(BINARY, BINARY)
})

test('a secret that is blank, short or in UTF-16 is refused', (t) => {
  for (const [bytes, reason] of [
    [Buffer.from('\ufeff \r\n'), 'is empty'],
    [
      Buffer.from(` ${'x'.repeat(15)}\r\n`),
      'must have at least 16 bytes, but has 15: make one with "openssl rand -hex 32"',
    ],
    [Buffer.from('word', 'utf16le'), 'is text in UTF-16: save it as UTF-8'],
    [Buffer.from('\ufeffword', 'utf16le').swap16(), 'is text in UTF-16: save it as UTF-8'],
  ] as const) {
    const path = file(t, bytes)
    t.throws(() => readSecret(path), { message: `the secret in ${path} ${reason}` })
    t.throws(() => secretOf(bytes), { code: 'BAD_ARGUMENTS', message: `option 'secret' ${reason}` })
  }
})

test('a secret has the fingerprint that existing archives store', (t) => {
  const secrets = [Buffer.from(' two lines \r\nof a secret\r\n'), BINARY]
  t.deepEqual(
    secrets.map((each) => fingerprintsOf(secretOf(each))[0]),
    ['fingerprint-46aa', 'fingerprint-71d9'],
  )
})

test('a zoo.cfg is the same however it was saved in UTF-8, and other bytes get their reason', (t) => {
  const clean = plan(t, ALONE)
  for (const bytes of variantsOf(ALONE)) t.deepEqual(plan(t, bytes), clean)
  for (const bytes of [Buffer.from(`# é\n${ALONE}`, 'latin1'), Buffer.from(ALONE, 'utf16le')])
    t.throws(() => plan(t, bytes), { code: 'USAGE', message: /file is not UTF-8 text/ })
})

test('oversized input is refused with a short message', async (t) => {
  const large = file(t, '')
  truncateSync(large, 2 ** 30)
  t.throws(() => planFromZooCfg(large, {}), { message: /is larger than 4 MiB/ })
  t.throws(() => readSecret(large), { message: /is larger than 4 MiB/ })
  t.throws(() => plan(t, `${ALONE}tickTime=${'\\'.repeat(100_000)}x`), {
    message: /line 3 has 50009 characters, and the limit is 8192$/,
  })
  const { message } = t.throws(() => planFromFlags({ dir: 'd', size: 'x'.repeat(100_000) }))
  t.regex(message, /^--size x{1,500}… \(\d+ more characters\) …x{1,500}: expected a number$/)
  const keys = Array.from({ length: 1000 }, (_, index) => `key${index}=1\n`)
  t.true(plan(t, ALONE + keys.join('')).notes.includes('900 more keys are ignored'))
  const input = new Uint8Array(64 * 2 ** 20 + 1)
  const { code, stderr } = await vivarium(['set', '--dir', temporaryDirectory(t), '/a', '-'], input)
  t.is(code, 2)
  t.regex(stderr, /standard input has more than 67108864 bytes/)
})

test('an option supplies a key that zoo.cfg lacks', (t) => {
  const bare = plan(t, 'tickTime=100', { dir: '/d', 'client-port': '7', size: '3' })
  t.like(bare, { join: { dir: '/d', size: 3 }, gateway: { port: 7 } })
  const addressed = plan(t, 'dataDir=/d\nclientPortAddress=::', { 'client-port': '7' })
  t.like(addressed.gateway, { host: '::', port: 7 })
  const guarded = plan(t, `${ALONE}enforce.auth.enabled=true`, { 'require-auth': 'digest' })
  t.deepEqual(guarded.gateway.requiredAuth, ['digest'])
  const patient = plan(t, `${ALONE}minSessionTimeout=90000`, { 'session-timeout': '90s-99s' })
  t.is(patient.gateway.maxSessionTimeout, 99_000)
  const members = { id: '1', listen: 'tcp://a:1', peers: '1=tcp://a:1;3' }
  t.like(plan(t, ALONE, members).join, { id: 1, size: undefined, peers: { 1: 'tcp://a:1' } })
  t.like(plan(t, `dataDir=/nowhere\n${SERVERS}`, { id: '1' }).join, { id: 1, listen: 'tcp://a:1' })
})

test('an option that names other data or members than zoo.cfg is refused', (t) => {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, 'myid'), '1\n')
  const lines = `dataDir=${dir}\n${SERVERS}`
  t.throws(() => plan(t, lines, { dir: '/other' }), { message: /--dir and dataDir=/ })
  t.throws(() => plan(t, lines, { id: '2' }), { message: /--id 2 contradicts the id 1/ })
  t.throws(() => plan(t, lines, { size: '3' }), { message: /--size and the lines server/ })
})

test('the options of TLS supply single keys, and the other keys stay in force', (t) => {
  const both = (key: string, value: string): string =>
    `ssl.${key}=${value}\nssl.quorum.${key}=${value}\n`
  const lines = `dataDir=/nowhere\nsecureClientPort=9\nsslQuorum=true\n${SERVERS}`
  const [own, trusted] = [both('keyStore.location', 'o.pem'), both('trustStore.location', 'ca.pem')]
  for (const [keys, flags, more] of [
    [own, { 'tls-ca': 'ca.pem' }, {}],
    [trusted, { 'tls-cert': 'o.pem', 'tls-key': 'o.pem' }, {}],
    [own + trusted, { 'tls-crl': 'crl.pem' }, { crl: 'crl.pem' }],
  ] as const) {
    const { join: member, secureGateway } = plan(t, lines + keys, { id: '1', ...flags })
    for (const tls of [member.tls, secureGateway?.tls])
      t.like(tls, { cert: 'o.pem', key: 'o.pem', ca: 'ca.pem', ...more })
  }
  t.throws(() => plan(t, ALONE, { 'tls-crl': 'crl.pem' }), { message: /needs --tls-cert/ })
})

test('the ports for clients and the observers are passed on for the list of members', (t) => {
  const linesOf = ({ internals }: ServePlan): unknown => internals.servers?.map(encodeVoter)
  t.deepEqual(linesOf(plan(t, `dataDir=/nowhere\n${SERVERS}`, { id: '1' })), [
    'server.1=a:1:2:participant;0.0.0.0:3',
    'server.2=b:4:5:observer',
  ])
  t.deepEqual(linesOf(planFromFlags({ dir: 'd', peers: '1=tcp://a:1;a:3' })), [
    'server.1=a:1:1:participant;a:3',
  ])
})

test('data that a server refuses for its size gets that reason', async (t) => {
  const { port } = await served(t)
  const words = ['create', '--connect', `127.0.0.1:${port}`, '/a', '-']
  const { stderr } = await vivarium(words, new Uint8Array(2_000_000))
  t.regex(stderr, /the data has 2000000 bytes, and by default a server takes less than 1048576/)
})

test('an ensemble.json that an editor has saved with a byte order mark is read', (t) => {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, 'ensemble.json'), '\ufeff{"version":1,"size":3,"sockets":"/s"}\r\n')
  t.is(sizeOf(dir), 3)
})

test('--max-client-connections sets the limit for one address, also against a zoo.cfg', (t) => {
  const flags = { 'max-client-connections': '0' }
  t.is(planFromFlags({ dir: '/nowhere', ...flags }).gateway.maxClientConnections, 0)
  t.is(plan(t, `${ALONE}maxClientCnxns=5\n`, flags).gateway.maxClientConnections, 0)
  t.is(plan(t, `${ALONE}maxClientCnxns=5\n`).gateway.maxClientConnections, 5)
  t.throws(() => planFromFlags({ dir: '/nowhere', 'max-client-connections': 'many' }), {
    message: /--max-client-connections many/,
  })
})

test('the election timeout comes from its flag or its key, which the note on syncLimit names', (t) => {
  const key = (ms: number): string => `${ALONE}vivarium.electionTimeout=${ms}\n`
  const flag = (text: string): ServeFlags => ({ 'election-timeout': text })
  t.is(plan(t, ALONE).join.electionTimeout, undefined)
  for (const ms of [1000, 60_000]) {
    t.is(plan(t, key(ms)).join.electionTimeout, ms)
    t.is(planFromFlags({ ...flag(`${ms / 1000}s`), dir: '/nowhere' }).join.electionTimeout, ms)
  }
  const both = plan(t, `${key(2000)}syncLimit=5`, flag('1.5s'))
  t.is(both.join.electionTimeout, 1500)
  t.regex(both.notes[0] ?? '', /^line 3: .* is ignored: --election-timeout overrides it$/)
  t.regex(both.notes[1] ?? '', /^line 4: syncLimit is ignored: vivarium\.electionTimeout/)
  for (const [ms, limit] of [
    [999, 'least 1000'],
    [60_001, 'most 60000'],
  ] as const) {
    t.throws(() => plan(t, key(ms)), { message: new RegExp(`Timeout=${ms}: .* at ${limit}`) })
    t.throws(() => plan(t, ALONE, flag(`${ms}ms`)), {
      message: new RegExp(`timeout ${ms}ms: .* at ${limit}ms`),
    })
  }
})

test('TLS for clients is at the only port, at both, or at a second one', (t) => {
  const stores = 'ssl.keyStore.location=o.pem\nssl.trustStore.location=ca.pem\n'
  const tls = { cert: 'o.pem', key: 'o.pem', ca: 'ca.pem' }
  const unified = { ...tls, allowPlain: true }
  const pair = { 'tls-cert': 'c', 'tls-key': 'k' }
  const second = 'secureClientPort=2 secureClientPortAddress=s'
  const rows: [lines: string, flags: ServeFlags, ...gateways: object[]][] = [
    ['clientPort=1', pair, { port: 1, tls: { cert: 'c', key: 'k' } }],
    [second, {}, { port: 2, host: 's', tls }],
    [second, { 'client-address': 'f' }, { port: 2, host: 'f', tls }],
    [second, { 'tls-cert': 'c' }, { port: 2, host: 's', tls: { ...tls, cert: 'c' } }],
    [second, { 'tls-key': 'k' }, { port: 2, host: 's', tls: { ...tls, key: 'k' } }],
    [second, pair, { port: 2, host: 's', tls: { cert: 'c', key: 'k', ca: 'ca.pem' } }],
    [second, { 'tls-allow-plain': true }, { port: 2, host: 's', tls: unified }],
    [
      second,
      { 'tls-client-auth': 'none' },
      { port: 2, host: 's', tls: { cert: 'o.pem', key: 'o.pem' } },
    ],
    ['clientPort=1 client.portUnification=true', {}, { port: 1, tls: unified }],
    [`clientPort=1 ${second}`, {}, { port: 1 }, { port: 2, host: 's', tls }],
    [`server.1=a:3:4;1 ${second}`, {}, { port: 1 }, { port: 2, host: 's', tls }],
  ]
  for (const [lines, flags, ...expected] of rows) {
    const made = plan(t, stores + lines.replaceAll(' ', '\n'), { dir: '/nowhere', ...flags })
    const gateways = [made.gateway, made.secureGateway].flatMap((each) =>
      each ? { port: each.port, host: each.host, tls: each.tls } : [],
    )
    t.deepEqual(JSON.parse(JSON.stringify(gateways)), expected, lines)
    t.is(made.join.tls, undefined)
  }
  t.deepEqual(plan(t, `dataDir=/nowhere\nsecureClientPort=2\n${stores}`).notes, [
    'clients are served on 127.0.0.1:2 only: no secureClientPortAddress (0.0.0.0 is everywhere)',
  ])
  t.throws(() => plan(t, `${ALONE}secureClientPortAddress=s`), {
    message: /: secureClientPortAddress is set but secureClientPort is not set$/,
  })
  const quorum = 'sslQuorum=true\nssl.quorum.keyStore.location=o.pem\nssl.quorum.clientAuth=none'
  t.throws(() => plan(t, `dataDir=/nowhere\n${SERVERS}${quorum}`, { id: '1' }), {
    message: /clientAuth=none: members always check each other’s certificates, so .* "need"$/,
  })
})

test('flags for the key store do not turn off the clientAuth of a zoo.cfg', (t) => {
  const pair = { 'tls-cert': 'c', 'tls-key': 'k' }
  const lines = 'dataDir=/nowhere\nsecureClientPort=2\nssl.clientAuth='
  t.throws(() => plan(t, `${lines}need`, pair), { message: /trustStore\.location is not set/ })
  // The default is `need`, as in ZooKeeper.
  t.throws(() => plan(t, 'dataDir=/nowhere\nsecureClientPort=2', pair), {
    message: /trustStore\.location is not set/,
  })
  t.throws(() => plan(t, `${lines}want`, pair), { message: /expected need or none/ })
  t.like(plan(t, `${lines}need`, { ...pair, 'tls-ca': 'a' }).gateway.tls, { ca: 'a' })
  for (const made of [
    plan(t, `${lines}none`, pair),
    plan(t, `${lines}need`, { ...pair, 'tls-client-auth': 'none' }),
  ])
    t.like(made.gateway.tls, { cert: 'c', ca: undefined })
})

test('a client refuses a certificate without its key, or without an authority', (t) => {
  const pem = file(t, '-----BEGIN ')
  for (const [names, message] of [
    [['tls-cert'], '--tls-cert and --tls-key must be given together'],
    [['tls-key', 'tls-ca'], '--tls-cert and --tls-key must be given together'],
    [
      ['tls-cert', 'tls-key'],
      '--tls-cert needs --tls-ca, the authority of the server’s certificate',
    ],
  ] as const)
    t.throws(
      () => targetsOf({ connect: 'a:1', ...Object.fromEntries(names.map((name) => [name, pem])) }),
      { message },
    )
})
