// SASL logins with DIGEST-MD5: recorded answers of real clients, wrong answers, and the permissions
// after a login.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { createHash } from 'node:crypto'
import { DigestMd5Login } from '../../../lib/gateway/digest-md5.js'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import { FakeSessions } from './fake-sessions.js'
import type { RawClient } from './raw-client.js'
import { client, gatewayOver, served, until } from './support.js'

const PASSWORD = `bob's "secret"`
const USERS = new Map([['bob', PASSWORD]])
const SASL_USERS = { bob: PASSWORD, zoë: 'é' }
const CREATE = { kind: 'create', data: undefined, flags: 0 } as const

/**
 * The answers that clients in these languages sent to a gateway, and the last token of the gateway.
 */
const RECORDED = [
  {
    language: 'Java',
    nonce: 'egRxzH3X6vafSb8Q+WymLDaTwgTcjgeI',
    answer:
      'charset=utf-8,username="bob",realm="zk-sasl-md5",nonce="egRxzH3X6vafSb8Q+WymLDaTwgTcjgeI",nc=00000001,' +
      'cnonce="bTK+boWIiw0tHqqkBQ5sQ9AvLeUzBw6CDZOrH0T3",digest-uri="zookeeper/zk-sasl-md5",maxbuf=65536,' +
      'response=a344dbcf3a8110722729d9a5a1814a72,qop=auth,authzid="bob"',
    end: 'rspauth=e372d1f54348dc16e86e7e1c833cf292',
  },
  {
    language: 'Python',
    nonce: '7lMyaP04kGm4OzdwpD3p/8PHUgRkF/w7',
    answer:
      'qop=auth,realm="zk-sasl-md5",username="bob",nonce="7lMyaP04kGm4OzdwpD3p/8PHUgRkF/w7",' +
      'cnonce="14569478558228333",nc=00000001,digest-uri="zookeeper/zk-sasl-md5",response=aba53c06d61a34778851c20d3669ffb9',
    end: 'rspauth=d87609e368a32f032748c63eed548ec1',
  },
]

function answered(nonce: string, answer: string): ReturnType<DigestMd5Login['next']> {
  const login = new DigestMd5Login(USERS, nonce)
  login.next(new Uint8Array(0))
  return login.next(Buffer.from(answer))
}

for (const { language, nonce, answer, end } of RECORDED) {
  test(`the recorded response of the ${language} client authenticates its user, and gets the expected server token`, (t) => {
    t.deepEqual(answered(nonce, answer), { kind: 'proved', user: 'bob', token: Buffer.from(end) })
  })
}

test('a DIGEST-MD5 answer with any wrong value is refused', (t) => {
  const { nonce, answer } = RECORDED[0]!
  const wrong = [
    '',
    'nonsense',
    `${answer},qop=auth`,
    `${answer},x="${'x'.repeat(4096)}"`,
    answer.replace('"bob",realm', '"eve",realm'),
    answer.replace('authzid="bob"', 'authzid="eve"'),
    answer.replace('00000001', '00000002'),
    answer.replace('realm="zk', 'realm="other'),
    answer.replace('zookeeper/', 'imap/'),
    answer.replace('qop=auth', 'qop=auth-conf'),
    answer.replace('a344', 'a345'),
    answer.replace(/cnonce="[^"]*",/, ''),
    answer.replace(/response=[^,]*,/, ''),
  ]
  for (const text of wrong) t.is(answered(nonce, text).kind, 'refused', text)
  t.is(answered('another', answer).kind, 'refused')
})

/** Makes the client's answer by RFC 2831. */
function answerTo(
  challenge: string,
  user: string,
  password: string,
  encoding: BufferEncoding,
): Buffer {
  const nonce = /nonce="([^"]*)"/.exec(challenge)?.[1] ?? ''
  const md5 = (...parts: (string | Buffer)[]): Buffer => {
    const hash = createHash('md5')
    for (const part of parts) hash.update(part)
    return hash.digest()
  }
  const account = md5(Buffer.from(`${user}:zk-sasl-md5:${password}`, encoding))
  const secret = md5(account, `:${nonce}:abc`).toString('hex')
  const what = md5('AUTHENTICATE:zookeeper/zk-sasl-md5').toString('hex')
  const response = md5(`${secret}:${nonce}:00000001:abc:auth:${what}`).toString('hex')
  const uri = 'digest-uri="zookeeper/zk-sasl-md5"'
  return Buffer.from(
    `username="${user}",realm="zk-sasl-md5",nonce="${nonce}",cnonce="abc",nc=00000001,${uri},response=${response}`,
  )
}

async function say(
  raw: RawClient,
  token: Uint8Array,
): Promise<readonly [number, string | undefined]> {
  const { err, body } = await raw.ask({ kind: 'sasl', token })
  const said = body?.kind === 'sasl' ? body.token : Buffer.from('no token field')
  return [err, said === undefined ? undefined : Buffer.from(said).toString()]
}

async function login(
  raw: RawClient,
  user: string,
  password: string,
  encoding: BufferEncoding = 'utf8',
): Promise<readonly [number, string | undefined]> {
  const [, challenge = ''] = await say(raw, new Uint8Array(0))
  return say(raw, answerTo(challenge, user, password, encoding))
}

async function err(t: ExecutionContext, port: number, path: string): Promise<number> {
  return (await client(t, port)).err({ kind: 'getData', path, watch: false })
}

test('after a login, a client has the permissions of that user, and other clients do not', async (t) => {
  const { port } = await served(t, { saslUsers: SASL_USERS })
  const raw = await client(t, port)
  const [code, end] = await login(raw, 'bob', PASSWORD)
  t.is(code, 0)
  t.regex(end ?? '', /^rspauth=[0-9a-f]{32}$/)
  const mine = [{ perms: 31, scheme: 'sasl', id: 'bob' }]
  t.is(await raw.err({ ...CREATE, path: '/a', acl: mine }), 0)
  t.is(await raw.err({ ...CREATE, path: '/b', acl: [{ perms: 31, scheme: 'auth', id: '' }] }), 0)
  for (const path of ['/a', '/b']) {
    t.is(await raw.err({ kind: 'getData', path, watch: false }), 0)
    t.is(await err(t, port, path), -102)
  }
  t.deepEqual((await raw.ask({ kind: 'whoAmI' })).body, {
    kind: 'whoAmI',
    identities: [
      { scheme: 'ip', user: '127.0.0.1' },
      { scheme: 'sasl', user: 'bob' },
    ],
  })
})

test('a name or password beyond ASCII is the same in Java and in Python', async (t) => {
  const { port } = await served(t, { saslUsers: SASL_USERS })
  for (const encoding of ['latin1', 'utf8'] as const) {
    t.is((await login(await client(t, port), 'zoë', 'é', encoding))[0], 0, encoding)
  }
})

test('a login that is refused is answered with an empty token, and ends the connection', async (t) => {
  const { port, gateway } = await served(t, { saslUsers: SASL_USERS })
  const raw = await client(t, port)
  t.deepEqual(await login(raw, 'bob', 'wrong'), [-115, undefined])
  t.is(await raw.line(), 'closed')
  const { port: without } = await served(t)
  t.deepEqual(await say(await client(t, without), Buffer.from('hello')), [-115, undefined])
  t.is(gateway.refusals()['AUTH_FAILED'], 1)
})

test('a login applies to later requests, and is answered in their order', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions, { saslUsers: SASL_USERS })
  const raw = await client(t, gateway.port)
  const [, challenge = ''] = await say(raw, new Uint8Array(0))
  raw.send({ kind: 'delete', path: '/a', version: -1 }, 1)
  raw.send({ kind: 'whoAmI' }, 2)
  raw.send({ kind: 'sasl', token: answerTo(challenge, 'bob', PASSWORD, 'utf8') }, 3)
  raw.send({ kind: 'whoAmI' }, 4)
  await until(() => gateway.connections()[0]?.outstanding === 4)
  sessions.last.settle(1001)
  t.is(await raw.line(), 'reply 1 0')
  const identities = async (): Promise<number> => {
    const { body } = await raw.reply('whoAmI')
    return body?.kind === 'whoAmI' ? body.identities.length : 0
  }
  t.is(await identities(), 1)
  t.is(await raw.line(), 'reply 3 0')
  t.is(await identities(), 2)
})

test('with `requiredAuth`, the requests of a client without an identity are refused', async (t) => {
  const { port, zk, gateway } = await served(t, { saslUsers: SASL_USERS, requiredAuth: ['sasl'] })
  const acl = [{ perms: 31, scheme: 'world', id: 'anyone' }]
  const requests = [
    { ...CREATE, path: '/a', acl },
    { kind: 'getData', path: '/', watch: false },
    { kind: 'ping' },
  ] as const
  for (const request of requests) {
    const raw = await client(t, port)
    raw.send({ kind: 'auth', type: 0, scheme: 'digest', auth: Buffer.from('joe:pw') }, -4)
    raw.send(request, request.kind === 'ping' ? -2 : 1)
    t.deepEqual(
      [await raw.line(), (await raw.line()).split(' ').at(-1), await raw.line()],
      ['reply -4 0', '-124', 'closed'],
    )
  }
  t.is(zk.existsSync('/a'), null)
  t.is(gateway.refusals()['AUTH_REQUIRED'], requests.length)
  t.deepEqual(await login(await client(t, port), 'bob', 'wrong'), [-124, undefined])
  const raw = await client(t, port)
  t.is((await login(raw, 'bob', PASSWORD))[0], 0)
  t.is(await raw.err({ ...CREATE, path: '/a', acl }), 0)
})

test('a required digest login admits only listed users and the superuser', async (t) => {
  const { port } = await served(t, {
    saslUsers: { ...SASL_USERS, 'a:b': 'c' },
    superDigest: digestIdentity('root', 'pw').id,
    requiredAuth: ['sasl', 'digest'],
  })
  for (const [credentials, err] of [
    [[`bob:${PASSWORD}`], 0],
    [['root:pw'], 0],
    [['joe:pw', `bob:${PASSWORD}`], 0],
    [['bob:wrong'], -124],
    [['root:wrong'], -124],
    [[`joe:${PASSWORD}`], -124],
  ] as const) {
    const raw = await client(t, port)
    for (const each of credentials) {
      raw.send({ kind: 'auth', type: 0, scheme: 'digest', auth: Buffer.from(each) }, -4)
      t.is(await raw.line(), 'reply -4 0')
    }
    t.is(await raw.err({ kind: 'sync', path: '/' }), err, credentials.join())
  }
})

test('wrong options for the authentication of clients are refused', (t) => {
  for (const options of [
    { requiredAuth: ['sasl'] },
    { requiredAuth: ['kerberos'] },
    { requiredAuth: 'digest' },
    { saslUsers: { bob: 1 } },
    { saslUsers: 'bob' },
    { saslUsers: { '': 'pw' } },
    { saslUsers: { ['u'.repeat(300)]: 'pw' } },
  ]) {
    t.throws(
      () => checkOptions(options as never),
      { code: 'BAD_ARGUMENTS' },
      JSON.stringify(options),
    )
  }
})
