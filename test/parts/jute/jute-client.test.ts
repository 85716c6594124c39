/** The client with servers that break the protocol. Only its connection ends, with a reason. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ClientError, connect } from './one-connection.js'
import type { ConnectOptions, ZooKeeperClient } from './one-connection.js'
import { encodeReply } from './encode.js'
import { scriptedServer as hastyServer, welcome } from '../gateway/scripted-server.js'

const GET_A = { kind: 'getData', path: '/a', watch: false } as const

/** With the default timeout, a busy machine looks like a silent server. */
const scriptedServer: typeof hastyServer = (t, onRequest, greeting) =>
  hastyServer(t, onRequest, greeting ?? welcome(60_000))

async function opened(t: ExecutionContext, options: ConnectOptions): Promise<ZooKeeperClient> {
  const client = await connect(options)
  t.teardown(() => client.drop())
  return client
}

async function refusal(promise: Promise<unknown>): Promise<string> {
  try {
    await promise
    return 'none'
  } catch (error) {
    if (error instanceof ClientError) return error.code
    throw error
  }
}

test('an answer in the wrong order ends the connection and rejects all waiting requests', async (t) => {
  const place = await scriptedServer(t, (socket, { xid }) => {
    if (xid === 2) socket.write(encodeReply({ xid: 2, zxid: 1, err: 0 }))
  })
  const reasons: string[] = []
  const client = await opened(t, { ...place, onEnd: (reason) => reasons.push(reason.message) })
  const answers = [1, 2, 3].map(() => refusal(client.request(GET_A)))
  t.deepEqual(await Promise.all(answers), Array(3).fill('CONNECTION_LOSS'))
  t.deepEqual(reasons, ['the server sent invalid data: the answer to request 2 is out of order'])
  t.false(client.isConnected)
})

test('an answer that cannot be decoded ends the connection', async (t) => {
  const place = await scriptedServer(t, (socket, { xid }) => {
    socket.write(encodeReply({ xid, zxid: 1, err: 0 }))
  })
  const client = await opened(t, place)
  t.is(await refusal(client.request(GET_A)), 'CONNECTION_LOSS')
})

test('an answer over the size limit ends the connection', async (t) => {
  const place = await scriptedServer(t, (socket, { xid }) => {
    socket.write(encodeReply({ xid, zxid: 1, err: 0 }, { kind: 'create', path: 'x'.repeat(100) }))
  })
  const client = await opened(t, { ...place, frameBytesMax: 100 })
  t.is(await refusal(client.request(GET_A)), 'CONNECTION_LOSS')
})

test('an event that arrives before an answer is delivered before it, and an unknown error keeps its number', async (t) => {
  const place = await scriptedServer(t, (socket, { xid, request }) => {
    if (request.kind === 'ping') return
    const event = Buffer.from('ffffffff0000000000000001000000000000000300000003000000022f61', 'hex')
    socket.write(Buffer.concat([Buffer.of(0, 0, 0, event.length), event]))
    socket.write(encodeReply({ xid, zxid: 2, err: -999 }))
  })
  const heard: string[] = []
  const client = await opened(t, { ...place, onEvent: ({ type }) => heard.push(type) })
  const error = await t.throwsAsync(client.request(GET_A), { instanceOf: ClientError })
  t.is(error.code, 'UNKNOWN_ERROR')
  t.is(error.errno, -999)
  t.deepEqual(heard, ['NodeDataChanged'])
  // The zxid of an event does not prove that the client has all earlier events.
  t.is(client.session.lastZxid, 2)
})

test('a connection to a silent server ends after two thirds of the timeout', async (t) => {
  const pings: number[] = []
  const place = await hastyServer(t, (_socket, { xid }) => pings.push(xid))
  const reason = await new Promise<ClientError>((resolve) => {
    void opened(t, { ...place, onEnd: resolve })
  })
  t.is(reason.code, 'CONNECTION_LOSS')
  t.regex(reason.message, /silent/)
  t.deepEqual([...new Set(pings)], [-2])
})

test('connecting to a silent or missing server fails within the timeout', async (t) => {
  const mute = await scriptedServer(t, () => undefined, new Uint8Array(0))
  t.is(await refusal(connect({ ...mute, timeoutMs: 100 })), 'CONNECTION_LOSS')
  const place = await scriptedServer(t, (socket) => socket.destroy())
  t.is(await refusal(connect({ ...place, port: 1 })), 'CONNECTION_LOSS')
  const auth = [{ scheme: 'digest', auth: 'a:b' }]
  t.is(await refusal(connect({ ...place, auth })), 'CONNECTION_LOSS')
})

test('xids go on with 1 after the greatest one', async (t) => {
  const xids: number[] = []
  const place = await scriptedServer(t, (socket, { xid }) => {
    if (xid !== -2) xids.push(xid)
    socket.write(encodeReply({ xid, zxid: 1, err: -101 }))
  })
  const client = await opened(t, { ...place, xid: 2 ** 31 - 2 })
  const answers = [1, 2, 3].map(() => refusal(client.request(GET_A)))
  t.deepEqual(await Promise.all(answers), Array(3).fill('NO_NODE'))
  t.deepEqual(xids, [2 ** 31 - 1, 1, 2])
})

test('a session that the server replaces by another counts as expired', async (t) => {
  const place = await scriptedServer(t, () => undefined)
  const session = { id: 2n ** 60n + 1n, password: new Uint8Array(16), lastZxid: 0 }
  await t.throwsAsync(connect({ ...place, session }), {
    code: 'SESSION_EXPIRED',
    message: /0x1000000000000001 /,
  })
})

test('a server of another protocol is named', async (t) => {
  const answers = [
    ['HTTP/1.1 400 Bad Request\r\n\r\n', /answers in HTTP/],
    ['\u0015\u0003\u0003\u0000\u0002\u0002\u0016', /expects TLS/],
    ['-ERR unknown command\r\n', /like Redis/],
    ['-DENIED Redis is running in protected mode\r\n', /like Redis/],
    ['what?', /sent invalid data: a frame of \d+ bytes exceeds the limit/],
  ] as const
  for (const [answer, message] of answers) {
    const place = await scriptedServer(t, () => undefined, Buffer.from(answer))
    await t.throwsAsync(connect(place), { code: 'CONNECTION_LOSS', message })
  }
})
