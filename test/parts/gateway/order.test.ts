// The order of answers and events for a client, and their zxids.
import test from 'ava'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { decodeLease, encodeHello, LEASE_PATH } from '../../../lib/shell/jute/extensions.js'
import { XID } from '../../../lib/shell/jute/opcodes.js'
import { FakeSessions } from './fake-sessions.js'
import { OPEN } from './raw-client.js'
import { client, gatewayOver, served, until } from './support.js'

test('answers have the order and the xids of their requests, and reads wait for earlier writes', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  const raw = await client(t, gateway.port)
  raw.send({ kind: 'exists', path: '/a', watch: false }, 70)
  raw.send({ kind: 'delete', path: '/a', version: -1 }, 5)
  raw.send({ kind: 'exists', path: '/a', watch: false }, -8)
  raw.send({ kind: 'ping' }, 66)
  raw.send({ kind: 'delete', path: '/b', version: -1 }, 5)
  raw.send({ kind: 'exists', path: '/a', watch: false }, 0)
  t.is(await raw.line(), 'reply 70 -101')
  await until(() => sessions.last.writes.length === 2)
  t.is(gateway.connections()[0]?.outstanding, 5)
  sessions.last.settle(1001)
  t.deepEqual(await raw.lines(3), ['reply 5 0', 'reply -8 -101', 'reply -2 0'])
  sessions.last.settle(1002, 'NODE_EXISTS')
  t.deepEqual(await raw.lines(2), ['reply 5 -110', 'reply 0 -101'])
  t.is(gateway.connections()[0]?.outstanding, 0)
})

test('the answer to a write has the zxid of its txn, and the answer to a read that of the state it shows', async (t) => {
  const { port, zk } = await served(t)
  const raw = await client(t, port)
  const create = { kind: 'create', data: undefined, acl: OPEN, flags: 0 } as const
  const first = await raw.ask({ ...create, path: '/a' })
  const failed = await raw.ask({ ...create, path: '/a' })
  t.is(failed.err, -110)
  t.is(failed.zxid, Number(first.zxid) + 1)
  const stat = zk.existsSync('/a')
  t.is<unknown, unknown>(first.zxid, stat?.czxid)
  t.is((await raw.ask({ kind: 'ping' })).zxid, failed.zxid)
  await zk.create('/b')
  const read = await raw.ask({ kind: 'getData', path: '/b', watch: false })
  t.is<unknown, unknown>(read.zxid, zk.existsSync('/b')?.czxid)
})

test('an event comes before every answer that shows the same change', async (t) => {
  const { port, zk } = await served(t)
  const raw = await client(t, port)
  await raw.ask({ kind: 'exists', path: '/a', watch: true })
  // The client's own write.
  raw.send({ kind: 'create', path: '/a', data: undefined, acl: OPEN, flags: 0 }, 10)
  raw.send({ kind: 'getData', path: '/a', watch: true }, 11)
  raw.send({ kind: 'setData', path: '/a', data: undefined, version: -1 }, 12)
  raw.send({ kind: 'exists', path: '/a', watch: true }, 13)
  t.deepEqual(await raw.lines(6), [
    'NodeCreated /a',
    'reply 10 0',
    'reply 11 0',
    'NodeDataChanged /a',
    'reply 12 0',
    'reply 13 0',
  ])
  // A write of another session.
  void zk.setData('/a', 'x')
  t.is(await raw.line(), 'NodeDataChanged /a')
})

test('an event has the zxid of its txn', async (t) => {
  const { port, zk } = await served(t)
  const raw = await client(t, port)
  await raw.ask({ kind: 'addWatch', path: '/', mode: 1 })
  await zk.create('/a')
  await zk.setData('/a', 'x')
  const frames = [await raw.frame(), await raw.frame()]
  const zxids = frames.map((frame) => Number(Buffer.from(frame ?? []).readBigInt64BE(4)))
  const stat = zk.existsSync('/a')
  t.deepEqual(zxids, [stat?.czxid, stat?.mzxid])
})

test('an unknown opcode is answered after the earlier requests, and the connection is closed', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  // createSession, error, notification, deleteContainer, a check outside of a multi, and an unknown
  // number.
  for (const opcode of [-10, -1, 0, 13, 20, 999]) {
    const raw = await client(t, gateway.port)
    raw.send({ kind: 'delete', path: '/a', version: -1 }, 1)
    raw.send({ kind: 'unknown', opcode, body: Buffer.from([1, 2, 3]) }, 2)
    raw.send({ kind: 'ping' }, -2)
    await until(() => sessions.last.writes.length === 1)
    await until(() => gateway.connections().at(-1)?.outstanding === 2)
    sessions.last.settle(1001)
    t.deepEqual(await raw.lines(3), ['reply 1 0', 'reply 2 -6', 'closed'], String(opcode))
    t.true(sessions.last.isDetached)
  }
  t.is(gateway.refusals()['UNKNOWN_REQUEST'], 6)
})

test('closeSession is answered after all earlier requests, and ends the session and the connection', async (t) => {
  const { port, zk } = await served(t)
  const raw = await client(t, port)
  raw.send({ kind: 'create', path: '/e', data: undefined, acl: OPEN, flags: 1 }, 1)
  raw.send({ kind: 'closeSession' }, 2)
  raw.send({ kind: 'ping' }, -2)
  t.deepEqual(await raw.lines(3), ['reply 1 0', 'reply 2 0', 'closed'])
  t.is(zk.existsSync('/e'), null)
})

test('the answers of one tick are sent in one write', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  const raw = await client(t, gateway.port)
  const chunks: number[] = []
  raw.socket.on('data', (chunk) => chunks.push(chunk.length))
  raw.send({ kind: 'delete', path: '/a', version: -1 }, 1)
  for (let xid = 2; xid <= 100; xid++) raw.send({ kind: 'checkWatches', path: '/a', type: 3 }, xid)
  await until(() => gateway.connections()[0]?.outstanding === 100)
  sessions.last.settle(1001)
  t.is((await raw.lines(100)).at(-1), 'reply 100 -121')
  t.deepEqual(chunks, [100 * 20])
})

test('after a client has left, the outcomes of its requests are dropped', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  const raw = await client(t, gateway.port)
  raw.send({ kind: 'delete', path: '/a', version: -1 }, 1)
  raw.send({ kind: 'exists', path: '/a', watch: true }, 2)
  await until(() => gateway.connections()[0]?.outstanding === 2)
  raw.destroy()
  await until(() => sessions.last.isDetached)
  sessions.last.settle(1001)
  t.deepEqual(sessions.last.watches, [])
  await until(() => gateway.connections().length === 0)
  t.deepEqual(gateway.refusals(), {})
})

test('only a read of the lease with its own xid overtakes a waiting write', async (t) => {
  const sessions = new FakeSessions()
  const raw = await client(t, (await gatewayOver(t, sessions)).port)
  const lease = { kind: 'getData', path: LEASE_PATH, watch: false } as const
  t.is(await raw.err({ ...lease, path: encodeHello(PROTOCOL_RANGE) }), 0)
  raw.send({ kind: 'delete', path: '/a', version: -1 }, 1)
  raw.send(lease, 2)
  raw.send({ ...lease, path: '/a' }, XID.lease)
  raw.send(lease, XID.lease)
  const { xid, body } = await raw.reply('getData')
  t.is(xid, XID.lease)
  t.deepEqual(
    decodeLease(body?.kind === 'getData' ? body.data : undefined)?.failover,
    sessions.last.failover,
  )
  sessions.last.settle(1001)
  t.deepEqual(await raw.lines(3), ['reply 1 0', 'reply 2 0', `reply ${XID.lease} -101`])
})
