// When a gateway reads, writes and closes a connection, in virtual time and without a network.
import { FakeProcess } from '../../fake-process.js'
import { Duplex } from 'node:stream'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import { Gateway } from '../../../lib/gateway/gateway.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import type { GatewayOptions } from '../../../lib/gateway/options.js'
import { encodeConnectRequest } from '../../../lib/shell/jute/connect.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { encodeHello } from '../../../lib/shell/jute/extensions.js'
import { XID } from '../../../lib/shell/jute/opcodes.js'
import { decodeReplyHeader } from '../../../lib/shell/jute/replies.js'
import type { ClientRequest } from '../../../lib/shell/jute/requests.js'
import { systemClock } from '../../../lib/shell/time/system-clock.js'
import { encodeRequest } from '../jute/encode.js'
import { FakeSessions } from './fake-sessions.js'

const test = ava.serial
const MIB = 2 ** 20
const SYNC = { kind: 'sync', path: '/' } as const
const PING = { kind: 'ping' } as const
const GET = { kind: 'getData', path: '/a', watch: false } as const
const REMOVE = {
  kind: 'reconfig',
  joiningServers: undefined,
  leavingServers: '2',
  newMembers: undefined,
  curConfigId: -1,
} as const

function scene(t: ExecutionContext, options: GatewayOptions = {}) {
  const clock = new FakeProcess(t)
  const sessions = new FakeSessions()
  const gateway = new Gateway(sessions, checkOptions(options), undefined, {
    ...systemClock,
    mono: () => clock.now,
    setTimer: (ms, fire) => clock.setTimer(fire, ms, false),
    clearTimer: (timer) => void clock.timers.delete(timer),
  })
  /** A client that has sent its connect request. While `isReading` is false, output piles up. */
  const connect = async (asked: object = {}, remoteAddress = '192.0.2.1') => {
    const splitter = new FrameSplitter(Infinity)
    const socket = new Duplex({
      read: () => undefined,
      write(chunk: Buffer, _, done) {
        splitter.push(chunk)
        if (client.isReading) done()
        else client.take = done
      },
    })
    const client = {
      socket,
      isReading: true,
      take: (): void => undefined,
      /** The xid and the error of each frame since the last call. */
      answers(): string[] {
        const lines = []
        for (let frame; (frame = splitter.next());) {
          const { xid, err } = decodeReplyHeader(frame)
          lines.push(`${xid} ${err}`)
        }
        return lines
      },
      async send(...requests: ClientRequest[]): Promise<void> {
        socket.push(Buffer.concat(requests.map((each, index) => encodeRequest(index + 1, each))))
        await clock.advance()
      },
    }
    gateway.acceptLocal(
      Object.assign(socket, { remoteAddress, remotePort: 7, setNoDelay() {} }) as never,
    )
    const request = {
      protocolVersion: 0,
      lastZxidSeen: 0,
      timeoutMs: 5000,
      sessionId: 0,
      readOnly: true,
    }
    socket.push(encodeConnectRequest({ ...request, password: Buffer.alloc(16), ...asked }))
    await clock.advance()
    client.answers()
    return client
  }
  return { clock, sessions, gateway, connect, report: () => gateway.connections().at(-1) }
}

test('reading pauses at 1,000 unanswered requests or 4 MiB of them, and goes on after an answer', async (t) => {
  const { clock, sessions, connect, report } = scene(t, { frameBytesMax: 2 * MIB })
  // The other fields of this request have 22 bytes.
  const large = { kind: 'setData', path: '/a', data: Buffer.alloc(MIB - 22), version: 1 } as const
  for (const [request, most] of [
    [SYNC, 1000],
    [large, 4],
  ] as const) {
    const client = await connect()
    await client.send(...Array.from({ length: most + 1 }, () => request))
    t.like(report(), { outstanding: most, isPaused: true })
    t.true(client.socket.isPaused())
    for (const zxid of [1, 2]) sessions.last.settle(zxid)
    await clock.advance()
    t.like(report(), { outstanding: most - 1, isPaused: false })
    t.false(client.socket.isPaused())
  }
})

test('reading pauses at 4 MiB of output, and a connection ends above 64 MiB, or after 30 s without progress', async (t) => {
  const { clock, sessions, gateway, connect, report } = scene(t)
  const stalled = async (...requests: ClientRequest[]) => {
    const client = await connect()
    await clock.advance(1000)
    client.isReading = false
    // The other fields of the answer have 92 bytes.
    sessions.last.bytes = Buffer.alloc(MIB - 92)
    await client.send(...requests)
    return client
  }
  const slow = await stalled(GET, GET, GET, GET, GET)
  t.like(report(), { isPaused: true, counters: { received: 5, sent: 5 } })
  await clock.advance(30_000)
  slow.take()
  t.is(await clock.msUntil(() => slow.socket.destroyed, 40_000), 30_100)
  await stalled(SYNC, ...Array.from({ length: 65 }, () => GET))
  const counters = report()?.counters
  sessions.last.settle(1)
  t.deepEqual([counters?.sent, gateway.refusals()], [66, { STALLED: 1, OUTPUT_OVERFLOW: 1 }])
})

test('the pages of a listing wait for the client, and stay in order with other answers', async (t) => {
  const { clock, sessions, connect, report } = scene(t)
  const client = await connect()
  const children = Array.from({ length: 10 }, () => 'n'.repeat(65_536))
  Object.assign(sessions.last, { children: () => ({ children }) })
  const list = { kind: 'getChildren', path: '/', watch: false } as const
  await client.send(list, { ...GET, path: encodeHello(PROTOCOL_RANGE) })
  t.deepEqual(client.answers(), ['1 0', '2 0'])
  const expected = ['1 -101', ...children.map(() => `${XID.page} 0`), '2 0', '3 -101']
  for (const isEnded of [false, true]) {
    client.isReading = false
    await client.send(GET, list, GET)
    t.is(Math.floor(client.socket.writableLength / 65_536), 4)
    t.false(report()?.isPaused)
    if (isEnded) sessions.last.client.onEnd('closed')
    client.isReading = true
    client.take()
    await clock.advance()
    t.deepEqual(client.answers(), expected)
  }
})

test('a reconfig holds later requests back, and is tried 40 times while the new quorum is missing', async (t) => {
  const { clock, sessions, connect } = scene(t)
  let [prepared, ended] = [0, 0]
  sessions.prepareRemoval = () => (prepared++, () => void ended++)
  const client = await connect()
  const { writes } = Object.assign(sessions.last, { bytes: Buffer.of() })
  // The log has NO_NODE for NEW_CONFIG_NO_QUORUM.
  const refuse = () => writes.shift()?.settle({ kind: 'error', zxid: 1, code: 'NO_NODE' })
  await client.send(REMOVE, PING)
  for (let attempt = 1; attempt < 40; attempt++) {
    await clock.msUntil(() => writes.length)
    refuse()
    t.is(await clock.msUntil(() => writes.length), 50)
  }
  t.deepEqual([client.answers(), prepared, ended], [[], 39, 39])
  refuse()
  await clock.advance()
  t.deepEqual(client.answers(), ['1 -13', '-2 0'])
  await client.send({ ...REMOVE, leavingServers: undefined, joiningServers: 'server.4=h:4:4' })
  await clock.msUntil(() => writes.length)
  refuse()
  client.socket.destroy()
  await clock.advance(50)
  t.deepEqual([writes, prepared], [[], 39], 'it ends with its connection')
})

test('a reconfig that meets a defect does not hold later requests back', async (t) => {
  const { clock, sessions, connect } = scene(t)
  const client = await connect()
  sessions.last.data = () => {
    throw Object.assign(new Error('a defect'), { stack: undefined })
  }
  await client.send(REMOVE, PING)
  t.deepEqual(client.answers(), ['1 -1', '-2 0'])
  t.deepEqual(clock.warnings, [
    'the gateway had an internal error with the client 192.0.2.1:7, and has answered its reconfig request with SYSTEMERROR: a defect (at an unknown place). This is a bug in Vivarium: please report it',
  ])
})

test('after a tick without a leader, only readers are served, until there is a leader again', async (t) => {
  const { clock, sessions, gateway, connect } = scene(t, { readOnly: true })
  const writer = await connect()
  await clock.advance(500)
  sessions.isServing = false
  await writer.send(PING)
  t.is(await clock.msUntil(() => writer.socket.writableEnded), 2100)
  t.deepEqual(writer.answers(), [])
  const reader = await connect()
  await clock.advance(200)
  await reader.send(REMOVE, GET)
  t.deepEqual(reader.answers(), ['1 -119', '2 -101'])
  sessions.isServing = true
  t.is(await clock.msUntil(() => reader.socket.writableEnded), 100)
  t.deepEqual(gateway.refusals(), { NOT_SERVING: 1 })
})

test('each way to lose or miss a session is counted by its reason', async (t) => {
  const { clock, sessions, gateway, connect } = scene(t)
  const reasons = () => Object.keys(gateway.refusals()).join()
  for (const end of ['closed', 'expired', 'failed'] as const) {
    const { socket } = await connect()
    sessions.last.client.onEnd(end)
    t.true(socket.writableEnded)
  }
  for (const code of ['SESSION_MOVED', 'CONNECTION_LOSS', 'SESSION_EXPIRED'] as const) {
    sessions.refusal = new ZooKeeperError(code, '')
    await connect({ sessionId: 5 })
  }
  t.is(
    reasons(),
    'SESSION_EXPIRED,REPLICA_FAILED,SESSION_MOVED,SESSION_UNAVAILABLE,SESSION_REFUSED',
  )
  Object.assign(sessions, { refusal: undefined, isPrompt: false })
  const { socket } = await connect({ sessionId: 5 })
  socket.destroy()
  await clock.advance()
  sessions.waiting.shift()?.()
  await clock.advance()
  t.deepEqual([sessions.last.isDetached, sessions.last.writes], [true, []])
})

test('a report has the plain address of the client, and the latency of its last request', async (t) => {
  const { clock, sessions, gateway, connect, report } = scene(t)
  for (const address of ['::ffff:192.0.2.1', '::ffff:1', '64:ff9b::192.0.2.1'])
    await connect({}, address)
  const addresses = gateway.connections().map(({ remoteAddress }) => remoteAddress)
  t.deepEqual(addresses, ['192.0.2.1', '::ffff:1', '64:ff9b::192.0.2.1'])
  await (await connect()).send(SYNC)
  await clock.advance(30)
  sessions.last.settle(9)
  const last = { operation: 'SYNC', xid: 1, zxid: 9, latencyMs: 30 }
  t.like(report(), {
    remotePort: 7,
    timeoutMs: 5000,
    last,
    counters: { received: 2, sent: 2, latencyMsMax: 30 },
  })
  await gateway[Symbol.asyncDispose]()
  t.deepEqual([(await connect()).socket.destroyed, clock.timers.size], [true, 0])
})
