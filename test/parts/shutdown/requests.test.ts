/** Which servers a shutdown closes, and for which of their connections it waits. */
import { FakeProcess } from '../../fake-process.js'
import { hasSubscribers } from 'node:diagnostics_channel'
import { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Connections } from '../../../lib/app/shutdown/connections.js'
import { endKeepAlive } from '../../../lib/app/shutdown/keep-alive.js'
import { Requests } from '../../../lib/app/shutdown/requests.js'
import { accept, fakeServer, fakeSocket, request } from './fake-servers.js'
import type { FakeServer } from './fake-servers.js'

function track(t: ExecutionContext, ...args: ConstructorParameters<typeof Requests>) {
  const [fake, requests] = [new FakeProcess(t), new Requests(...args)]
  return {
    fake,
    requests,
    close: () => requests.close(() => t.fail()).then(() => requests.arrived()),
  }
}

test.serial('the option server refuses applications and other values', (t) => {
  const application = "a framework's application"
  for (const [value, found] of [
    [Object.assign(() => undefined, { listen: true, address: true }), application],
    [{ listen: true }, application],
    [{ address: true }, 'an object'],
    [[fakeServer(), null], 'null'],
  ] as const)
    t.throws(() => new Requests(value as never), {
      code: 'BAD_ARGUMENTS',
      message: new RegExp(`not ${found}\\. Leave`),
    })
})

test.serial(
  'named servers close with those of the same handler, and by default all do',
  async (t) => {
    for (const [isNamed, count] of [
      [true, 2],
      [false, 3],
    ] as const) {
      const handler = (): void => undefined
      const servers = [handler, handler, () => 0].map((each) => fakeServer().on('request', each))
      const { requests, close } = track(t, isNamed ? [servers[0]!, fakeServer('tcp')] : undefined)
      void close()
      for (const server of [...servers, ...servers]) request(server)
      await requests.destroy()
      t.deepEqual(
        servers.map(({ calls }) => calls.join()),
        ['', '', ''].fill('close,all', 0, count),
      )
    }
  },
)

test.serial('only the last pipelined response ends its connection, and is awaited', async (t) => {
  const server = fakeServer()
  const { fake, requests, close } = track(t, server)
  const socket = accept(server)
  const first = request(server, socket, false)
  t.true(first.shouldKeepAlive)
  const closed = close()
  t.false(first.shouldKeepAlive)
  const second = request(server, socket)
  t.deepEqual(
    [first.shouldKeepAlive, second.shouldKeepAlive, second.listenerCount('close')],
    [true, false, 1],
  )
  first.emit('close')
  t.is(await fake.msOf(closed), Infinity)
  second.emit('close')
  await fake.advance(200)
  request(server, socket).emit('close')
  t.is(await fake.msOf(closed), 250)
  const third = request(server)
  const idle = requests.idle()
  server.emit('close')
  t.is(await fake.msOf(idle), Infinity)
  third.req.socket.destroy()
  t.is(await fake.msOf(idle), 0)
  t.is(await fake.msOf(requests.idle()), 0)
})

function answered(server: FakeServer, complete = true): IncomingMessage {
  const response = request(server, accept(server, { bytesRead: 5, bytesWritten: 7 }))
  response.req.complete = complete
  response.emit('close')
  return response.req
}
const receive = ({ socket }: IncomingMessage) => Object.assign(socket, { bytesRead: 6 })
const secure = (members: object) => (server: FakeServer) => {
  accept(server, { remotePort: 1, bytesRead: 9 })
  server.emit('secureConnection', fakeSocket({ remotePort: 1, ...members }))
}
const CONNECTIONS: [
  string,
  Parameters<typeof fakeServer>[0],
  (server: FakeServer) => unknown,
  number,
][] = [
  ['closed', 'http', (server) => accept(server).destroy(), 0],
  ['destroyed at once', 'http', (server) => accept(server, { destroyed: true }), 250],
  ['unused', 'http', accept, 2000],
  ['handed over', 'http', (server) => server.emit('connection', fakeSocket()), 2000],
  ['partial headers', 'http', (server) => accept(server, { bytesRead: 1 }), 2000],
  ['upgraded', 'http', (server) => accept(server, { bytesRead: 1, bytesWritten: 1 }), 250],
  ['idle', 'http', answered, 250],
  ['next request', 'http', (server) => receive(answered(server)), 2000],
  ['refused upload', 'http', (server) => receive(answered(server, false)), 250],
  [
    'request after a refused upload',
    'http',
    (server) => {
      const upload = Object.assign(answered(server, false), { complete: true })
      upload.emit('end')
      receive(upload)
    },
    2000,
  ],
  [
    'sent to another process',
    'http',
    (server) => [accept(server, { bytesRead: 1, pending: true }), answered(server)],
    250,
  ],
  ['beside an idle one', 'http', (server) => [accept(server), answered(server)], 2000],
  ['no handshake', 'https', accept, 2000],
  ['failed handshake', 'https', (server) => accept(server, { bytesRead: 1 }).destroy(), 0],
  ['handshake of another client', 'https', secure({ remotePort: 2 }), 2000],
  ['complete handshake', 'https', secure({}), 2000],
  ['HTTP/2 over TLS', 'https', secure({ alpnProtocol: 'h2' }), 250],
  ['HTTP/2', 'http2', accept, 250],
  ['TCP', 'tcp', accept, Infinity],
  ['no TCP connection', 'tcp', () => undefined, 0],
]

test.serial('a connection is awaited only while a request may be arriving', async (t) => {
  for (const [what, kind, connect, ms] of CONNECTIONS) {
    const server = fakeServer(kind)
    const { fake, close } = track(t, server)
    connect(server)
    t.is(await fake.msOf(close(), 3000), ms, what)
  }
})

test.serial('an old connection is awaited only if it has sent a byte', async (t) => {
  for (const kind of ['http', 'https'] as const)
    for (const bytesRead of [0, 1]) {
      const server = fakeServer(kind)
      const { fake, close } = track(t, server)
      accept(server, { bytesRead })
      await fake.advance(2000)
      t.is(await fake.msOf(close()), bytesRead === 0 ? 250 : 2000)
    }
})

test.serial(
  'the first connection of an unnamed server counts only if that is covered',
  async (t) => {
    for (const [given, kind, ms] of [
      [undefined, 'http', 2000],
      [undefined, 'tcp', 0],
      [[], 'http', 0],
    ] as const) {
      const { fake, close } = track(t, given)
      accept(fakeServer(kind))
      t.is(await fake.msOf(close()), ms)
    }
  },
)

test.serial(
  'connections from before the call are awaited, unless they may be upgraded',
  async (t) => {
    for (const events of [[], ['upgrade'], ['connect'], ['upgrade', 'connect']]) {
      const server = fakeServer()
      for (const event of events) server.on(event, () => undefined)
      const earlier = accept(server)
      const { fake, close } = track(t, server)
      await fake.advance()
      answered(server)
      accept(server).destroy()
      accept(server, { destroyed: true }).emit('close')
      fake.setTimer(() => earlier.destroy(), 300, false)
      t.is(await fake.msOf(close()), events.length === 0 ? 500 : 250)
      t.is(server.calls.includes('idle'), events.length === 0)
    }
  },
)

test.serial('a server is watched once and until it closes, even if it cannot count', async (t) => {
  const [fake, connections] = [
    new FakeProcess(t),
    new Connections(
      () => false,
      () => undefined,
    ),
  ]
  for (const server of [
    fakeServer(),
    Object.assign(fakeServer(), { getConnections: undefined }) as FakeServer,
  ]) {
    connections.watch(server)
    connections.watch(server)
    t.is(server.listenerCount('connection'), 1)
    await fake.advance()
    server.count = 1
    t.false(await connections.hasEarlierRequests())
    server.emit('close')
    t.deepEqual(server.eventNames(), [])
  }
})

function openSession(server: FakeServer): Socket {
  const session: Socket = fakeSocket({ close: () => queueMicrotask(() => session.destroy()) })
  server.emit('session', session)
  return session
}

test.serial('an HTTP/2 session that begins late gets time for its request', async (t) => {
  const server = fakeServer('http2')
  const { fake, requests, close } = track(t, server)
  openSession(server)
  await fake.advance(5000)
  t.is(requests.size, 1)
  t.is(await fake.msOf(close()), 0)
  openSession(server)
  t.is(await fake.msOf(requests.arrived()), 2000)
  t.true(requests.hasAwaitedArrival)
  openSession(server).emit('stream')
  t.is(await fake.msOf(requests.idle()), 250)
  requests.delete(server)
  t.is(server.listenerCount('session'), 0)
})

test.serial(
  'the end destroys requests, sockets only on demand, and leaves no listener',
  async (t) => {
    for (const closesSockets of [false, true]) {
      const [http, http2, tcp, twin] = [
        fakeServer(),
        fakeServer('http2'),
        fakeServer('tcp'),
        fakeServer(),
      ]
      const { fake, requests } = track(t, [http, http2, tcp], { closesSockets })
      requests.add(twin)
      const [handed, gone] = [fakeSocket(), accept(http)]
      http.emit('connection', handed)
      gone.emit('close')
      accept(http, { destroyed: true, destroy: t.fail })
      const groups = [
        [request(http).req.socket, openSession(http2)],
        [accept(twin), handed],
        [accept(tcp), accept(fakeServer()), gone],
      ]
      t.is(await fake.msOf(requests.destroy()), closesSockets ? 250 : 0)
      t.deepEqual(
        groups.flatMap((group) => [...new Set(group.map(({ destroyed }) => destroyed))]),
        [true, closesSockets, false],
      )
      t.is(await fake.msOf(requests.destroy()), 0)
      t.deepEqual(
        [http, http2, tcp, twin].flatMap((server) => server.eventNames()),
        [],
      )
      t.false(['net.server.socket', 'http.server.request.start'].some(hasSubscribers))
    }
  },
)

test.serial('a response says `Connection: close` however its headers are given', (t) => {
  const headersOf = (write: (response: ServerResponse, undo?: () => void) => unknown): string => {
    const socket = new PassThrough() as unknown as Socket
    const response = new ServerResponse(
      Object.assign(new IncomingMessage(socket), { httpVersionMajor: 1, httpVersionMinor: 1 }),
    )
    response.assignSocket(socket)
    write(response, endKeepAlive(response))
    t.is(endKeepAlive(response.end()), undefined)
    return String(String(socket.read()).match(/^(a|connection): .*/gim))
  }
  const pairs = [
    ['a', 'connection'],
    ['a', '2'],
    ['Connection', 'up'],
  ]
  for (const headers of [
    pairs,
    pairs.flat(),
    pairs.slice(0, 2),
    { a: ['connection', '2'], Connection: 'up' },
  ])
    t.is(
      headersOf((response) => response.writeHead(200, 'Fine', headers)),
      'a: connection,a: 2,Connection: close',
    )
  t.is(
    headersOf((response) => response.writeHead(200, null as never)),
    'Connection: close',
  )
  t.is(
    headersOf((response) => response.setHeader('Connection', 'up')),
    'Connection: close',
  )
  t.is(
    headersOf((_, undo) => undo?.()),
    'Connection: keep-alive',
  )
  t.is(
    headersOf((response, undo) => [undo?.(), response.setHeader('Connection', 'up')]),
    'Connection: up',
  )
  new FakeProcess(t, { versions: { bun: '1' } })
  headersOf((response) => t.is(response.getHeader('Connection'), 'close'))
})
