// What a gateway decides about one handshake, login or request, at the limits of each rule.
import { createHash } from 'node:crypto'
import test from 'ava'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import { catchUp } from '../../../lib/gateway/catch-up.js'
import { DigestMd5Login } from '../../../lib/gateway/digest-md5.js'
import { admit, ConnectRefused } from '../../../lib/gateway/handshake.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import { errnoOf, evaluate } from '../../../lib/gateway/reads.js'
import { bodyOf } from '../../../lib/gateway/writes.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { encodeHello, LEASE_PATH } from '../../../lib/shell/jute/extensions.js'
import { XID } from '../../../lib/shell/jute/opcodes.js'
import { client, served } from './support.js'

const md5 = (data: string | Buffer): Buffer => createHash('md5').update(data).digest()

/** Answers a challenge as RFC 2831 says, and returns the user or the reason of the refusal. */
function login(changed: Record<string, string | undefined>, password = 'pw', rest = ''): string {
  const server = new DigestMd5Login(new Map([['bob', 'pw']]), 'N')
  server.next(Buffer.of())
  const session = `:N:C${changed['authzid'] === undefined ? '' : `:${changed['authzid']}`}`
  const secret = md5(Buffer.concat([md5(`bob:zk-sasl-md5:${password}`), Buffer.from(session)]))
  const request = md5('AUTHENTICATE:zookeeper/zk-sasl-md5').toString('hex')
  const response = md5(`${secret.toString('hex')}:N:00000001:C:auth:${request}`).toString('hex')
  const fields = {
    username: 'bob',
    realm: 'zk-sasl-md5',
    nonce: 'N',
    nc: '00000001',
    cnonce: 'C',
    'digest-uri': 'zookeeper/zk-sasl-md5',
    response,
    ...changed,
  }
  const pairs = Object.entries<string | undefined>(fields).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}="${value}"`,
  )
  const step = server.next(
    Buffer.from(rest === ' ' ? pairs.join(',').padEnd(4096) : pairs.join(',') + rest),
  )
  return step.kind === 'refused' ? step.detail : step.kind === 'proved' ? step.user : step.kind
}

test('a SASL login is refused for the one field that is wrong, even with the right password', (t) => {
  const malformed = 'the login response is too long or is not a list of name=value pairs'
  for (const [outcome, expected] of [
    [login({}), 'bob'],
    [login({ authzid: 'bob', username: 'b\\ob' }, 'pw', ', qop = auth'), 'bob'],
    [login({}, 'pw', ' '), 'bob'],
    [login({}, 'pw', ' '.repeat(4096)), malformed],
    [login({}, 'pw', ',nc=00000001'), malformed],
    [login({}, 'pw', ',nothing'), malformed],
    [login({ authzid: 'alice' }), 'the client asks to act as another user'],
    [
      login({ qop: 'auth-int' }),
      'the client must use qop=auth: signing and encryption are not supported',
    ],
    [login({ cnonce: undefined }), "the login response has no 'cnonce' (client nonce)"],
    [login({ username: 'eve' }), 'there is no user "eve" in saslUsers'],
    [login({ username: undefined }), 'there is no user "" in saslUsers'],
    [login({ response: undefined }), 'wrong password for user "bob"'],
    [login({}, 'other'), 'wrong password for user "bob"'],
  ])
    t.is(outcome, expected)
  for (const name of ['realm', 'nonce', 'nc', 'digest-uri'])
    t.is(login({ [name]: 'x' }), `the login response has a wrong or missing '${name}'`)
})

test('a handshake opens, attaches or refuses a session, and says why it refuses', async (t) => {
  const ahead = 'SESSION_EXPIRED the client has seen zxid 21, which this ensemble has not reached'
  const leaderless = 'NOT_SERVING this replica has no leader or is being repaired'
  const rows: [string, object, string][] = [
    ['serving', { timeoutMs: 1 }, 'open 4000'],
    ['serving', { timeoutMs: 99_000 }, 'open 40000'],
    ['serving', { sessionId: 20, lastZxidSeen: 20 }, 'attach 20'],
    ['serving', { sessionId: 21 }, ahead],
    ['serving', { sessionId: 5, lastZxidSeen: 21 }, ahead],
    ['serving', { sessionId: -5 }, 'SESSION_EXPIRED session -5 does not belong to this ensemble'],
    [
      'serving',
      { sessionId: 5, password: undefined },
      'SESSION_EXPIRED the client sent a session id without a password',
    ],
    ['left', { sessionId: 10 }, 'attach 10'],
    ['left', { sessionId: 11 }, 'SESSION_UNAVAILABLE the client disconnected during the handshake'],
    ['leaderless', { readOnly: true }, leaderless],
    ['read-only', { readOnly: false }, leaderless],
    ['read-only', { readOnly: true, lastZxidSeen: 10 }, 'read -1'],
    ['read-only', { readOnly: true, sessionId: 5 }, 'read 5'],
    [
      'read-only',
      { readOnly: true, lastZxidSeen: 11 },
      'CLIENT_AHEAD the client has seen zxid 11, and this replica only 10',
    ],
  ]
  for (const [state, more, expected] of rows) {
    const sessions = {
      isServing: state === 'serving' || state === 'left',
      lastZxid: 10,
      catchUp: () => void (sessions.lastZxid = 20),
      open: (timeoutMs: number) => `open ${timeoutMs}`,
      attach: (id: number) => `attach ${id}`,
      openReadOnly: (id: number) => `read ${id}`,
    }
    const gateway = { sessions, options: checkOptions(), isReadOnly: state === 'read-only' }
    const asked = {
      timeoutMs: 5000,
      sessionId: 0,
      lastZxidSeen: 0,
      password: Buffer.alloc(16),
      ...more,
    }
    const outcome: unknown = await admit(
      asked as never,
      gateway as never,
      { isGreeted: state !== 'left' } as never,
    ).catch(
      (error: ZooKeeperError | ConnectRefused) =>
        `${error instanceof ConnectRefused ? error.reason : error.code} ${error.message}`,
    )
    t.is(outcome, expected)
  }
})

test('a write beyond a limit goes to the leader as one that it must refuse', (t) => {
  const isSent = (request: object): boolean =>
    !JSON.stringify(bodyOf(request as never)).includes('\\u0000')
  const [longest, tooLong] = ['/'.padEnd(4096, 'x'), '/'.padEnd(4096, 'x').replace('x', 'é')]
  const create = { path: '/a', acl: OPEN_ACL }
  const check = { kind: 'check', path: '/a', version: 1 }
  for (const kind of ['delete', 'setData', 'setACL', 'create']) {
    t.true(isSent({ ...create, kind, flags: 0, path: longest }), kind)
    t.false(isSent({ ...create, kind, flags: 0, path: tooLong }), kind)
  }
  t.false(isSent({ kind: 'multi', operations: [{ ...check, path: tooLong }] }))
  t.true(isSent({ kind: 'multi', operations: Array.from({ length: 1000 }, () => check) }))
  t.false(isSent({ kind: 'multi', operations: Array.from({ length: 1001 }, () => check) }))
  const accepted = (kind: string, ttl?: number): number[] =>
    [-1, 0, 1, 2, 3, 4, 5, 6, 7].filter((flags) => isSent({ ...create, kind, flags, ttl }))
  t.deepEqual(accepted('create2'), [0, 1, 2, 3, 4])
  t.deepEqual(accepted('createContainer'), [4])
  t.deepEqual(
    [0, 1, 2 ** 40 - 1, 2 ** 40].map((ttl) => accepted('createTTL', ttl)),
    [[], [5, 6], [5, 6], []],
  )
  for (const [count, scheme, id, isKept] of [
    [0, 1, 1, false],
    [128, 32, 32, true],
    [128, 32, 33, false],
    [129, 1, 1, false],
    [1, 256, 256, true],
    [1, 257, 1, false],
    [1, 1, 257, false],
  ] as const) {
    const acl = Array.from({ length: count }, () => ({
      perms: 1,
      scheme: 's'.repeat(scheme),
      id: 'i'.repeat(id),
    }))
    t.deepEqual(bodyOf({ kind: 'setACL', path: '/a', acl, version: 2 }), {
      kind: 'setAcl',
      path: '/a',
      version: 2,
      acl: isKept ? acl : [{ perms: 0, scheme: '', id: '' }],
    })
  }
})

test('a multiRead is answered up to 1,000 reads and 16 MiB', (t) => {
  const name = 'n'.repeat(2 ** 20)
  const session = {
    data: (path: string) => ({ data: { length: Number(path) } }),
    children: () => ({ children: [name, name] }),
  }
  const err = (kind: 'getData' | 'getChildren', paths: string[], hasPages = false): number =>
    evaluate(
      session as never,
      { kind: 'multiRead', operations: paths.map((path) => ({ kind, path, watch: false })) },
      hasPages,
    ).err
  const times = (length: number): string[] => Array.from({ length }, () => '1')
  t.deepEqual([err('getData', times(1000)), err('getData', times(1001))], [0, -8])
  t.deepEqual([err('getData', ['16777215', '1']), err('getData', ['16777215', '2'])], [0, -8])
  t.deepEqual(
    [
      err('getChildren', times(8)),
      err('getChildren', times(9)),
      err('getChildren', times(9), true),
    ],
    [0, -8, 0],
  )
  t.is(errnoOf(new ZooKeeperError('OVERLOADED', '')), -127)
  t.throws(() => errnoOf(new Error('a defect')), { message: 'a defect' })
})

test('a watch that is set again fires only for changes after the zxid that its client has seen', (t) => {
  const old = { czxid: 5, mzxid: 5, pzxid: 5, numChildren: 0 }
  const stats: Record<string, object> = {
    '/': { ...old, pzxid: 6 },
    '/old': old,
    '/set': { ...old, mzxid: 6 },
    '/new': { ...old, czxid: 6, mzxid: 6, pzxid: 6 },
    '/up': { ...old, pzxid: 6, numChildren: 1 },
    '/up/new': { ...old, czxid: 6 },
  }
  for (const [list, expected] of Object.entries({
    data: 'data /old,NodeDataChanged /set,NodeDataChanged /new,data /up,NodeDeleted /gone,NodeDeleted /old/never,data /hidden',
    exist:
      'NodeCreated /old,NodeCreated /set,NodeCreated /new,NodeCreated /up,data /gone,data /old/never,data /hidden',
    child:
      'child /old,child /set,NodeChildrenChanged /new,NodeChildrenChanged /up,NodeDeleted /gone,NodeDeleted /old/never,child /hidden',
    persistent: 'NodeDataChanged /set,NodeCreated /new,NodeChildrenChanged /up,NodeDeleted /gone',
    persistentRecursive:
      'NodeDataChanged /set,NodeCreated /new,NodeCreated /up/new,NodeDeleted /gone',
  })) {
    const lines: string[] = []
    const session = {
      stat(path: string) {
        if (path === '/hidden') throw new ZooKeeperError('NO_AUTH', '')
        return stats[path]
      },
      children: () => ({ children: ['new'] }),
      addWatch: (path: string, kind: string) =>
        kind.startsWith('persistent') || lines.push(`${kind} ${path}`),
    }
    const lists = {
      relativeZxid: 5,
      data: [],
      exist: [],
      child: [],
      persistent: [],
      persistentRecursive: [],
      [list]: ['/old', '/set', '/new', '/up', '/gone', '/old/never', '/hidden'],
    }
    t.true(catchUp(session as never, lists, 9, ({ type, path }) => lines.push(`${type} ${path}`)))
    t.is(lines.join(), expected, list)
  }
})

test('only a getData of the lease overtakes, and a frame one byte too long is counted by its reason', async (t) => {
  const { gateway, port } = await served(t, { frameBytesMax: 100 })
  const raw = await client(t, port)
  raw.send({ kind: 'sync', path: '/' }, 1)
  raw.send({ kind: 'exists', path: LEASE_PATH, watch: false }, XID.lease)
  t.deepEqual(await raw.lines(2), ['reply 1 0', `reply ${XID.lease} -101`])
  // The xid, the opcode, the path's length and the flag take 13 bytes.
  t.is(await raw.err({ kind: 'exists', path: '/'.padEnd(87, 'x'), watch: false }), -101)
  raw.send({ kind: 'exists', path: '/'.padEnd(88, 'x'), watch: false })
  // A client that may send longer rewrites has the same limit for all other requests.
  const other = await client(t, port)
  t.is(await other.err({ kind: 'getData', path: encodeHello(PROTOCOL_RANGE), watch: false }), 0)
  t.is(await other.err({ kind: 'exists', path: '/'.padEnd(87, 'x'), watch: false }), -101)
  other.send({ kind: 'exists', path: '/'.padEnd(88, 'x'), watch: false })
  t.deepEqual([await raw.line(), await other.line()], ['closed', 'closed'])
  t.deepEqual(gateway.refusals(), { FRAME_TOO_LARGE: 2 })
})
