// Sessions whose clients change the replica, and sessions during failures.
import test from 'ava'
import { join } from '../../../lib/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { FakeSessions } from './fake-sessions.js'
import { OPEN } from './raw-client.js'
import { client, gatewayOver, served, servedThree, stranger, until } from './support.js'

const EPHEMERAL = { kind: 'create', data: undefined, acl: OPEN, flags: 1 } as const

test('a session moves from replica to replica with its ephemerals', async (t) => {
  const { gateways } = await servedThree(t)
  const [first, ...others] = gateways.map(({ port }) => port) as [number, number, number]
  let raw = await client(t, first)
  const { sessionId = 0, password } = raw.session ?? {}
  let { zxid } = await raw.ask({ ...EPHEMERAL, path: '/mine' })
  for (const port of [...others, first]) {
    const before = raw
    // The replica may not have applied everything yet that the client has seen.
    raw = await client(t, port, { sessionId, password, lastZxidSeen: zxid })
    t.is(raw.session?.sessionId, sessionId)
    t.is(await before.frame(), undefined)
    const { body, zxid: seen } = await raw.ask({ kind: 'getEphemerals', prefix: '' })
    t.deepEqual(body?.kind === 'getEphemerals' ? body.paths : [], ['/mine'])
    // Like a real client, it tells its newest zxid. A replica that has not applied the last move
    // would turn it away.
    zxid = seen
  }
})

test('the client of a killed replica continues its session at another replica', async (t) => {
  const { world, gateways } = await servedThree(t)
  const victim = world.leader ?? 1
  const raw = await client(t, gateways[victim - 1]?.port ?? 0)
  const { sessionId = 0, password } = raw.session ?? {}
  await raw.ask({ ...EPHEMERAL, path: '/mine' })
  await world.kill(victim)
  t.is(await raw.frame(), undefined)
  const port = gateways[victim % 3]?.port ?? 0
  let again
  while (again === undefined) {
    const next = await stranger(t, port)
    const answer = await next.greet({ sessionId, password })
    if (answer === undefined) await new Promise((resolve) => setTimeout(resolve, 20))
    else again = next
  }
  const { body } = await again.ask({ kind: 'getEphemerals', prefix: '' })
  t.deepEqual(body?.kind === 'getEphemerals' ? body.paths : [], ['/mine'])
})

test('the clients of a follower keep their connections while another leader is elected', async (t) => {
  const { world, gateways } = await servedThree(t, { tickTime: 20_000 })
  const leader = world.leader ?? 1
  const raw = await client(t, gateways[leader % 3]?.port ?? 0)
  const sent: string[] = []
  for (let xid = 1; xid <= 30; xid++) {
    raw.send({ ...EPHEMERAL, path: `/e${xid}` }, xid)
    sent.push(`reply ${xid} 0`)
    if (xid === 10) await world.kill(leader)
  }
  t.deepEqual(await raw.lines(30), sent)
})

test('a session without a connection ends after its timeout, and one with pings continues', async (t) => {
  const { port, zk } = await served(t)
  const gone = await client(t, port, { timeoutMs: 4000 })
  const kept = await client(t, port, { timeoutMs: 4000 })
  await gone.ask({ ...EPHEMERAL, path: '/gone' })
  await kept.ask({ ...EPHEMERAL, path: '/kept' })
  gone.destroy()
  await new Promise((resolve) => setTimeout(resolve, 100))
  t.truthy(zk.existsSync('/gone'))
  const pings = setInterval(() => kept.send({ kind: 'ping' }, -2), 100)
  t.teardown(() => clearInterval(pings))
  await until(() => zk.existsSync('/gone') === null)
  t.truthy(zk.existsSync('/kept'))
  const { sessionId = 0, password } = gone.session ?? {}
  t.is((await (await stranger(t, port)).greet({ sessionId, password }))?.timeoutMs, 0)
})

test('a client that is silent for too long loses its session and its connection', async (t) => {
  const { port, gateway } = await served(t, { minSessionTimeout: 500 })
  const raw = await client(t, port, { timeoutMs: 500 })
  t.is(await raw.frame(), undefined)
  t.is(gateway.refusals()['SESSION_EXPIRED'], 1)
})

test('clients wait during a short time without a leader, and are disconnected after a tick', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions, { tickTime: 4000 })
  const raw = await client(t, gateway.port)
  sessions.isServing = false
  raw.send({ kind: 'ping' }, -2)
  await until(() => gateway.connections()[0]?.isPaused === true)
  sessions.isServing = true
  t.is(await raw.line(), 'reply -2 0')
  sessions.isServing = false
  raw.send({ kind: 'ping' }, -2)
  t.is(await raw.line(), 'closed')
  t.true(sessions.last.isDetached)
  t.is(gateway.refusals()['NOT_SERVING'], 1)
})

test('a client is notified exactly once when its session ends, for any reason', async (t) => {
  for (const [why, reason] of [
    ['expired', 'SESSION_EXPIRED'],
    ['moved', 'SESSION_MOVED'],
    ['failed', 'REPLICA_FAILED'],
  ] as const) {
    const sessions = new FakeSessions()
    const gateway = await gatewayOver(t, sessions)
    const raw = await client(t, gateway.port)
    sessions.last.client.onEvent({ type: 'NodeCreated', path: '/last', zxid: 5 })
    sessions.last.client.onEnd(why)
    t.deepEqual(await raw.lines(2), ['NodeCreated /last', 'closed'])
    t.deepEqual(gateway.refusals(), { [reason]: 1 })
    // The connection must not detach a session that it has lost.
    t.false(sessions.last.isDetached)
  }
})

test('a gateway with a replica on disk serves clients, and closes completely', async (t) => {
  const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-gateway-'))
  t.teardown(() => rm(dir, { recursive: true, force: true }))
  const zk = await join({ dir })
  const gateway = await serve(zk.replica, { port: 0 })
  const raw = await client(t, gateway.port)
  t.is(await raw.err({ ...EPHEMERAL, path: '/a', flags: 0 }), 0)
  t.is((await zk.exists('/a'))?.dataLength, 0)
  await gateway.close()
  t.is(await raw.frame(), undefined)
  await zk.close()
})

test('if its replica is closed first, a gateway disconnects its clients', async (t) => {
  const { port, gateway, zk } = await served(t)
  const raw = await client(t, port)
  await zk.close()
  t.is(await raw.frame(), undefined)
  t.is(await (await stranger(t, port)).greet(), undefined)
  t.deepEqual(gateway.refusals()['REPLICA_FAILED'], 1)
})

test('`serve` refuses an argument that is not a replica', async (t) => {
  for (const wrong of [undefined, null, {}, 'replica']) {
    await t.throwsAsync(serve(wrong as never, { port: 0 }), { code: 'BAD_ARGUMENTS' })
  }
})
