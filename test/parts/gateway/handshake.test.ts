// The first frame of a connection: which clients are accepted, which session they get, and how
// others are refused.
import test from 'ava'
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import { FakeSessions } from './fake-sessions.js'
import { OPEN, RawClient } from './raw-client.js'
import { client, gatewayOver, served, stranger, until } from './support.js'

test('a new session has an id, a password of 16 bytes and a negotiated timeout', async (t) => {
  const { port } = await served(t, { tickTime: 1000 })
  for (const [asked, given] of [
    [10, 2000],
    [5000, 5000],
    [1_000_000, 20_000],
    [-1, 2000],
  ] as const) {
    const raw = await client(t, port, { timeoutMs: asked })
    t.is(raw.session?.timeoutMs, given)
    t.true(Number(raw.session?.sessionId) > 0)
    t.is(raw.session?.password?.length, 16)
    t.is(raw.session?.protocolVersion, 0)
  }
})

test('only a client that sends the read-only field gets it in the answer', async (t) => {
  const { port } = await served(t)
  t.is((await client(t, port, { readOnly: undefined })).session?.readOnly, undefined)
  t.is((await client(t, port, { readOnly: false })).session?.readOnly, false)
  t.is((await client(t, port, { readOnly: true })).session?.readOnly, false)
})

test('a session of another ensemble is answered as expired, even if its id or its last zxid is newer', async (t) => {
  const { port, zk } = await served(t)
  const ahead = zk.replica.status().lastZxid + 1_000_000
  const known = (await client(t, port)).session
  for (const asked of [
    { sessionId: ahead },
    { sessionId: 1, lastZxidSeen: ahead },
    { sessionId: 1, lastZxidSeen: 0x7000_0000_0000_0000n },
    // This is a client of an ensemble that was restored to an older state.
    { sessionId: known?.sessionId ?? 0, password: known?.password, lastZxidSeen: ahead },
  ]) {
    t.is((await (await stranger(t, port)).greet(asked))?.timeoutMs, 0)
  }
  t.true(Number((await client(t, port, { lastZxidSeen: ahead })).session?.sessionId) > 0)
  await until(() => zk.replica.status().sessions === 3)
})

test('a replica catches up before it decides about a session that it does not know', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  sessions.behind = 500
  for (const asked of [{ sessionId: 1500 }, { sessionId: 5, lastZxidSeen: 1500 }]) {
    sessions.lastZxid = 1000
    const raw = await stranger(t, gateway.port)
    t.is((await raw.greet(asked))?.sessionId, asked.sessionId)
    t.is(sessions.lastZxid, 1500)
  }
})

test('a client that leaves while its replica catches up keeps its session for another server', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  sessions.isPrompt = false
  const raw = await stranger(t, gateway.port)
  void raw.greet({ sessionId: 1500 })
  await until(() => sessions.waiting.length === 1)
  raw.destroy()
  await until(() => gateway.connections().length === 0)
  sessions.lastZxid = 1500
  sessions.waiting[0]?.()
  await new Promise((resolve) => setImmediate(resolve))
  t.deepEqual(sessions.opened, [])
})

test('an ended session, a foreign session and a wrong password are all answered as expired', async (t) => {
  const { port } = await served(t)
  const known = (await client(t, port)).session
  const zeros = new Uint8Array(16)
  for (const asked of [
    { sessionId: 1, password: zeros },
    { sessionId: 0x7000_0000_0000_0000n, password: zeros },
    { sessionId: -5, password: zeros },
    { sessionId: known?.sessionId ?? 0, password: zeros },
    { sessionId: known?.sessionId ?? 0, password: undefined },
    { sessionId: known?.sessionId ?? 0, password: new Uint8Array(3) },
  ]) {
    const raw = await stranger(t, port)
    t.deepEqual(await raw.greet(asked), {
      protocolVersion: 0,
      timeoutMs: 0,
      sessionId: 0,
      password: Buffer.alloc(16),
      readOnly: false,
    })
    t.is(await raw.frame(), undefined)
  }
})

test('a wrong password does not affect the connection that has the session', async (t) => {
  const { port } = await served(t)
  const raw = await client(t, port)
  await (await stranger(t, port)).greet({ sessionId: raw.session?.sessionId ?? 0 })
  t.is(await raw.err({ kind: 'ping' }), 0)
})

test('a client attaches its session again with the password, and its former connection is closed', async (t) => {
  const { port, gateway } = await served(t)
  const first = await client(t, port)
  const { sessionId = 0, password } = first.session ?? {}
  await first.ask({ kind: 'create', path: '/mine', data: undefined, acl: OPEN, flags: 1 })
  const second = await client(t, port, { sessionId, password })
  t.is(await first.frame(), undefined)
  t.is(gateway.refusals()['SESSION_MOVED'], 1)
  t.deepEqual(second.session, first.session)
  t.deepEqual((await second.ask({ kind: 'getEphemerals', prefix: '/' })).body, {
    kind: 'getEphemerals',
    paths: ['/mine'],
  })
})

test('while there is no leader, no client is accepted', async (t) => {
  const sessions = new FakeSessions()
  sessions.isServing = false
  const gateway = await gatewayOver(t, sessions)
  t.is(await (await stranger(t, gateway.port)).greet(), undefined)
  t.is(gateway.refusals()['NOT_SERVING'], 1)
  t.is(sessions.opened.length, 0)
})

test('requests that arrive before the session is open wait for it', async (t) => {
  const sessions = new FakeSessions()
  sessions.isPrompt = false
  const gateway = await gatewayOver(t, sessions)
  const raw = await stranger(t, gateway.port)
  const greeted = raw.greet()
  await until(() => sessions.waiting.length === 1)
  raw.send({ kind: 'ping' }, -2)
  raw.send({ kind: 'exists', path: '/a', watch: false }, 1)
  sessions.waiting[0]?.()
  t.is((await greeted)?.sessionId, 900)
  t.deepEqual(await raw.lines(2), ['reply -2 0', 'reply 1 -101'])
})

test('if the leader is lost while a session is attached, the connection ends and the session stays', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  for (const [code, reason] of [
    ['CONNECTION_LOSS', 'SESSION_UNAVAILABLE'],
    ['SESSION_MOVED', 'SESSION_MOVED'],
  ] as const) {
    sessions.refusal = new ZooKeeperError(code, 'gone')
    const raw = await stranger(t, gateway.port)
    t.is(await raw.greet({ sessionId: 5 }), undefined)
    t.is(gateway.refusals()[reason], 1)
  }
})

test('a new session is closed if its client disconnected before the session was open', async (t) => {
  const sessions = new FakeSessions()
  sessions.isPrompt = false
  const gateway = await gatewayOver(t, sessions)
  const raw = await RawClient.open(gateway.port)
  void raw.greet()
  await until(() => sessions.waiting.length === 1)
  const closing = gateway.close()
  sessions.waiting[0]?.()
  await closing
  t.deepEqual(
    sessions.last.writes.map(({ body }) => body.kind),
    ['closeSession'],
  )
  t.is(await raw.frame(), undefined)
})

test('a too long connect request is refused as soon as its length has arrived', async (t) => {
  const gateway = await gatewayOver(t, new FakeSessions())
  const raw = await stranger(t, gateway.port)
  raw.write(Buffer.from([0, 0, 4, 1]))
  t.is(await raw.frame(), undefined)
  t.is(gateway.refusals()['FRAME_TOO_LARGE'], 1)
})

test('the counters in the report of a connection are live', async (t) => {
  const gateway = await gatewayOver(t, new FakeSessions())
  await client(t, gateway.port)
  t.is(gateway.connections()[0]?.counters.received, 1)
  gateway.connections()[0]?.counters.reset()
  t.is(gateway.connections()[0]?.counters.received, 0)
})
