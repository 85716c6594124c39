/** The adapter for socket.io, with real servers and clients on an ensemble in memory. */
import { randomBytes } from 'node:crypto'
import { createServer } from 'node:http'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { Server } from 'socket.io'
import type { ServerOptions } from 'socket.io'
import type { Socket } from 'socket.io-client'
import { toText, TYPE } from '../../../lib/adapters/packet-text.js'
import type { Message } from '../../../lib/adapters/packet-text.js'
import type { SessionSource } from '../../../lib/adapters/target.js'
import { splitMessage } from '../../../lib/adapters/socket-parts.js'
import { createAdapter } from '../../../lib/adapters/socket.io.js'
import { Deferred } from '../../../lib/app/api/deferred.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import type { ConnectOptions } from '../../../lib/client/index.js'
import { op } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { Topic } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { Child, eventually, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import { connected, counts, digestOf, listen, next, record } from './socket-support.js'

interface Served {
  readonly io: Server
  readonly url: string
  readonly errors: unknown[]
  readonly client: (namespace?: string) => Promise<Socket>
}

interface Side extends Served {
  readonly zk: Session
}

interface Setup {
  /** The second server uses a client of the ensemble with these options. */
  readonly client?: ConnectOptions
  readonly options?: Partial<ServerOptions>
}

type World = Awaited<ReturnType<typeof ensemble>>

/** Side by side, the tests would use up the 5 s that socket.io gives to a request. */
const test = ava.serial

const TIMEOUT_MS = 100_000
const RECOVERY = { options: { connectionStateRecovery: {} } }

/** A server with the namespaces `/` and `/admin`. */
async function serve(t: ExecutionContext, zk: SessionSource, setup: Setup = {}): Promise<Served> {
  const errors: unknown[] = []
  const adapter = createAdapter(zk, '/io', { onError: (error) => errors.push(error) })
  const { io, url } = await listen({ ...setup.options, adapter })
  io.of('/admin')
  t.teardown(() => io.close())
  return { io, url, errors, client: (namespace = '/') => connected(t, url + namespace) }
}

/** Two servers that know each other. */
async function start(t: ExecutionContext, setup: Setup = {}): Promise<[Side, Side, World]> {
  const world = await ensemble({ size: 1, observers: 1, seed: 1, sameMachine: true })
  t.teardown(() => world.close())
  const side = async (id: number): Promise<Side> => {
    const zk = await world.join(id, { resume: true })
    const source = id === 2 && setup.client ? connectTo(world, setup.client) : zk
    return { zk, ...(await serve(t, source, setup)) }
  }
  const [a, b] = [await side(1), await side(2)]
  for (const { io } of [a, b]) await counts(io, 2)
  return [a, b, world]
}

function connectTo(world: World, options?: ConnectOptions): Promise<Coordinator> {
  return new ClientMachine(new Gateways(world), 'client').connect(options)
}

/** The parts of a broadcast of the event `text` by a server that is no member. */
function partsOf(value: string): string[] {
  const data = { packet: { type: 2, data: ['text', value] }, opts: { rooms: [], except: [] } }
  const message: Message = { uid: 'other-1', nsp: '/', type: TYPE.broadcast, data }
  return splitMessage(message, toText(message), undefined, 256)
}

/** Breaks the connection as a network does, and waits until the server knows. */
async function cut({ io }: Served, client: Socket): Promise<void> {
  const socket = io.sockets.sockets.get(client.id!)!
  const ended = [next(client, 'disconnect'), new Promise((end) => socket.once('disconnect', end))]
  client.io.engine.close()
  await Promise.all(ended)
}

/** Makes each server miss a message. */
async function damage({ io, zk }: Side): Promise<void> {
  await io.fetchSockets()
  const [name] = (await zk.getChildren('/io/packets')).children
  await zk.setData(`/io/packets/${name}`, 'a damaged message')
}

test('bytes, strings and dates arrive from another server as from the own one', async (t) => {
  const [a, b] = await start(t)
  const [near, far] = [await a.client(), await b.client()]
  const heard = Promise.all([next(near, 'all'), next(far, 'all')])
  const value = {
    bytes: [Buffer.of(0, 255), Uint8Array.of(1, 2, 3).subarray(1), new ArrayBuffer(2), Buffer.of()],
    texts: ['\0', '\0\0', '\0AAAA', 'a\nb', '\ud800', '😀'],
    date: new Date(0),
    disguised: { type: 'Buffer', data: [1] },
  }
  a.io.emit('all', value)
  const [own, other] = await heard
  t.deepEqual(other, own)
  t.like(other, { texts: value.texts, bytes: [Buffer.of(0, 255), Buffer.of(2, 3)] })
})

test('a broadcast that has timed out leaves no acknowledgement at another server', async (t) => {
  const [a, b] = await start(t)
  const client = await b.client()
  const heard = next(client, 'unanswered')
  await t.throwsAsync(a.io.timeout(50).emitWithAck('unanswered'))
  await heard
  const acks: Map<number, unknown> = Reflect.get(b.io.sockets.sockets.get(client.id!)!, 'acks')
  await eventually('no pending acknowledgement', () => acks.size === 0)
})

test('a broadcast reaches only its room and namespace, once and in order', async (t) => {
  const [a, b] = await start(t)
  const clients = [await b.client(), await b.client(), await b.client('/admin')]
  const heard = clients.map((client) => {
    const all: unknown[] = []
    client.on('n', (n: unknown) => all.push(n))
    return all
  })
  const ended = Promise.all(clients.map((client) => next(client, 'disconnect')))
  a.io.in(clients[0]!.id!).socketsJoin('room')
  a.io.to('room').emit('n', 1)
  a.io.except('room').emit('n', 2)
  a.io.of('/admin').emit('n', 3)
  a.io.local.emit('n', 4)
  a.io.emit('n', 5)
  a.io.socketsLeave('room')
  a.io.to('room').emit('n', 6)
  for (const name of ['/', '/admin']) a.io.of(name).disconnectSockets()
  await ended
  t.deepEqual(heard, [[1, 5], [2, 5], [3]])
})

test('requests are answered by all servers and their clients', async (t) => {
  const [a, b] = await start(t)
  const clients = [await a.client(), await b.client()]
  for (const client of clients)
    client.on('who', (answer: (id?: string) => void) => answer(client.id))
  const ids = new Set(clients.map(({ id }) => id))
  t.deepEqual(new Set((await a.io.fetchSockets()).map(({ id }) => id)), ids)
  t.deepEqual(new Set(await a.io.timeout(60_000).emitWithAck('who')), ids)
  b.io.on('double', (n: number, answer: (n: number) => void) => answer(2 * n))
  t.deepEqual(await a.io.serverSideEmitWithAck('double', 21), [42])
})

test('a server on a client of the ensemble hears and answers one on a replica', async (t) => {
  const [a, b] = await start(t, { client: {} })
  const [near, far] = [await a.client(), await b.client()]
  const heard = Promise.all([next(far, 'there'), next(near, 'back')])
  a.io.emit('there', 1)
  b.io.emit('back', 2)
  t.deepEqual(await heard, [1, 2])
  for (const { io } of [a, b]) t.is((await io.fetchSockets()).length, 2)
  t.deepEqual([...a.errors, ...b.errors], [])
})

test('a request does not wait for a server that dies meanwhile', async (t) => {
  const [a, b, world] = await start(t)
  const asked = new Promise((resolve) => b.io.on('silence', resolve))
  const answers = a.io.serverSideEmitWithAck('silence')
  await asked
  await world.kill(2)
  t.deepEqual(await answers, [])
  t.is(await a.io.sockets.adapter.serverCount(), 1)
})

test('a server whose session has expired is counted and heard again', async (t) => {
  const [a, b, world] = await start(t)
  const { id } = b.zk
  await world.expire(b.zk)
  await world.until(() => b.zk.id !== id && b.zk.alive)
  await world.advance(1000)
  const client = await b.client()
  t.is((await a.io.fetchSockets()).length, 1)
  const heard = next(client, 'again')
  a.io.emit('again', 1)
  t.is(await heard, 1)
})

test('a server that has missed messages closes its connections, so that clients know', async (t) => {
  const [a, b] = await start(t)
  const ended = next(await b.client(), 'disconnect')
  await damage(a)
  // After this reason, a client connects again by itself.
  t.is(await ended, 'transport close')
  t.deepEqual(b.errors.map(codeOf), ['MESSAGES_MISSED'])
})

test('a value that JSON cannot express and a listener that throws are reported, and stop nothing', async (t) => {
  const [a, b] = await start(t)
  b.io.on('fail', () => {
    throw Object.assign(new Error('thrown'), { code: 'OWN' })
  })
  const heard = next(await b.client(), 'text')
  a.io.serverSideEmit('number', 1n)
  a.io.serverSideEmit('fail')
  await a.io.fetchSockets()
  a.io.emit('text', 'small')
  t.is(await heard, 'small')
  t.regex(a.errors.join(), /^TypeError: .*BigInt$/)
  t.deepEqual(b.errors.map(codeOf), ['OWN'])
})

/** Starts a third server with the given `onError`. Its listener for `fail` throws. */
async function startWith(
  t: ExecutionContext,
  onError: (error: unknown) => unknown,
): Promise<[Side, Server]> {
  const [a, b] = await start(t)
  const { io } = await listen({ adapter: createAdapter(b.zk, '/io', { onError }) })
  io.of('/admin')
  t.teardown(() => io.close())
  await counts(a.io, 3)
  io.on('fail', () => {
    throw new Error('a listener has failed')
  })
  return [a, io]
}

const rethrow = (error: unknown): never => {
  throw error
}

/** Collects the unhandled rejections until the test ends. */
function recordRejections(t: ExecutionContext): unknown[] {
  const rejections: unknown[] = []
  const onRejection = (error: unknown): void => void rejections.push(error)
  // AVA would fail the run for these rejections.
  const others = process.listeners('unhandledRejection')
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', onRejection)
  t.teardown(() => {
    process.off('unhandledRejection', onRejection)
    for (const other of others) process.on('unhandledRejection', other)
  })
  return rejections
}

test('a server whose `onError` always throws still receives messages, also after missing some', async (t) => {
  const rejections = recordRejections(t)
  const [a] = await startWith(t, rethrow)
  a.io.serverSideEmit('fail')
  await t.notThrowsAsync(a.io.fetchSockets())
  await damage(a)
  await t.notThrowsAsync(a.io.fetchSockets())
  await eventually('both rejections', () => rejections.length >= 2)
  t.deepEqual(rejections.map(codeOf), [undefined, 'MESSAGES_MISSED'])
})

test('an error that `onError` throws because the session has expired is an unhandled rejection', async (t) => {
  const rejections = recordRejections(t)
  const world = await ensemble({ size: 1, seed: 1 })
  t.teardown(() => world.close())
  const zk = await world.join(1)
  const fatal = new Error('restart this process')
  const onError = (error: unknown): void => {
    if (codeOf(error) === 'SESSION_EXPIRED') throw fatal
  }
  const { io } = await listen({ adapter: createAdapter(zk, '/io', { onError }) })
  t.teardown(() => io.close())
  await counts(io, 1)
  await world.expire(zk)
  await eventually('the rejection', () => rejections.length > 0)
  t.is(rejections[0], fatal)
})

test('an `onError` that throws once while a message is received gets its own error, and the process goes on', async (t) => {
  const errors: string[] = []
  const [a] = await startWith(t, (error) => {
    if (errors.push((error as Error).message) === 1) throw new Error('the logger has failed')
  })
  a.io.serverSideEmit('fail')
  await a.io.fetchSockets()
  t.deepEqual(errors, ['a listener has failed', 'the logger has failed'])
})

test('each error that `onError` throws for an unsent message is one unhandled rejection', async (t) => {
  const rejections = recordRejections(t)
  const [, io] = await startWith(t, rethrow)
  for (const count of [1, 2]) {
    io.emit('text', 'still being sent')
    io.serverSideEmit('number', 1n)
    await eventually('the rejection', () => rejections.length >= count)
    for (let round = 0; round < 3; round++) await io.fetchSockets()
    t.is(rejections.length, count)
  }
})

test('closing a server whose `onError` has just thrown withdraws it, without an unhandled rejection', async (t) => {
  const [a, io] = await startWith(t, rethrow)
  io.serverSideEmit('number', 1n)
  await t.notThrowsAsync(io.close())
  await counts(a.io, 2)
})

for (const hasThrown of [false, true])
  test(`closing a server waits for an asynchronous \`onError\` about an unsent message${hasThrown ? ', also after an earlier call has thrown' : ''}`, async (t) => {
    const logged = new Deferred<void>()
    let calls = 0
    const [a, io] = await startWith(t, (error) =>
      hasThrown && calls++ === 0 ? rethrow(error) : logged.promise,
    )
    if (hasThrown) io.serverSideEmit('number', 0n)
    io.serverSideEmit('number', 1n)
    const closing = io.close()
    // These writes take longer than the one write that withdraws a server.
    for (let round = 0; round < 5; round++) await a.zk.create(`/round-${round}`)
    t.is(await a.io.of('/').adapter.serverCount(), 3)
    logged.resolve()
    await closing
    await counts(a.io, 2)
  })

test('closed servers are not counted, and leave no znodes', async (t) => {
  const [a, b, world] = await start(t)
  await a.io.fetchSockets()
  await b.io.close()
  await a.zk.sync()
  t.is(await a.io.sockets.adapter.serverCount(), 1)
  await a.io.close()
  await world.until(() => a.zk.existsSync('/io')?.numChildren === 0)
  t.deepEqual([...a.errors, ...b.errors], [])
})

test('before the session is there, own clients get each call at once, and other servers later in its order', async (t) => {
  const [a] = await start(t)
  const session = new Deferred<Session>()
  const early = await serve(t, session.promise)
  const [near, far] = [await early.client(), await a.client()]
  const heard = [record(near, 'n'), record(far, 'n')]
  a.io.on('n', (list: unknown) => a.io.local.emit('n', list))
  const list = [1]
  early.io.socketsJoin('room')
  early.io.to('room').emit('n', list)
  list[0] = 2
  early.io.serverSideEmit('n', list)
  list[0] = 3
  const fetching = early.io.in('room').timeout(TIMEOUT_MS).fetchSockets()
  early.io.socketsLeave('room')
  early.io.emit('n', list)
  early.io.emit('end')
  await next(near, 'end')
  t.is((await early.io.local.fetchSockets()).length, 1)
  const ended = next(far, 'end')
  session.resolve(await a.zk.replica.openSession())
  await ended
  t.deepEqual(heard, [
    [[1], [3]],
    [[1], [2], [3]],
  ])
  t.deepEqual(
    (await fetching).map(({ id }) => id),
    [near.id, far.id],
  )
  t.true((await fetching)[1]?.rooms.has('room'))
})

for (const kind of ['replica', 'client'])
  for (const isMissed of [true, false])
    test(`a starting server on a ${kind} ${isMissed ? 'closes connections that have missed a' : 'keeps connections that have missed no'} broadcast`, async (t) => {
      const [a, b, world] = await start(t, kind === 'client' ? { client: {} } : {})
      const session = new Deferred<Coordinator>()
      const early = await serve(t, session.promise)
      const client = await early.client()
      const outcome = Promise.race([next(client, 'disconnect'), next(client, 'text')])
      if (isMissed) await a.io.timeout(TIMEOUT_MS).emitWithAck('missed')
      session.resolve(kind === 'client' ? await connectTo(world) : b.zk)
      await counts(early.io, 3)
      a.io.emit('text', 'later')
      t.is(await outcome, isMissed ? 'transport close' : 'later')
      t.deepEqual(early.errors.map(codeOf), isMissed ? ['MESSAGES_MISSED'] : [])
    })

test('a starting server keeps its connections if the last broadcast came before its start', async (t) => {
  const [a, b, world] = await start(t)
  await a.io.timeout(TIMEOUT_MS).emitWithAck('old')
  await world.advance(20_000)
  const session = new Deferred<Coordinator>()
  const early = await serve(t, session.promise)
  const client = await early.client()
  const outcome = Promise.race([next(client, 'disconnect'), next(client, 'text')])
  session.resolve(b.zk)
  await counts(early.io, 3)
  a.io.emit('text', 'later')
  t.is(await outcome, 'later')
})

test('the call of a listener comes after the call that caused it, at all servers', async (t) => {
  const [a, b] = await start(t)
  const [, far] = [await a.client(), await b.client()]
  a.io.sockets.adapter.on('join-room', (room: string) => a.io.to(room).emit('joined', room))
  const heard = record(far, 'joined')
  a.io.socketsJoin('room')
  a.io.emit('end')
  await next(far, 'end')
  t.deepEqual(heard, ['room'])
})

test('large messages keep their order in both directions, also through a client with small requests', async (t) => {
  const [a, b] = await start(t, { client: { maxRequestBytes: 16_384 } })
  const values = [randomBytes(700_000), '"😀'.repeat(3000), 1, randomBytes(20_000).toString('hex')]
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const client = await to.client()
    const heard = record(client, 'value')
    for (const value of values) from.io.emit('value', value)
    from.io.emit('end')
    await next(client, 'end')
    t.deepEqual(heard.map(digestOf), values.map(digestOf))
  }
  t.deepEqual([...a.errors, ...b.errors], [])
})

test('fetchSockets gives sockets of any size', async (t) => {
  const [a, b] = await start(t)
  await b.client()
  const data = randomBytes(1_000_000).toString('base64')
  for (const socket of b.io.sockets.sockets.values()) socket.data = data
  const sockets = await a.io.timeout(TIMEOUT_MS).fetchSockets()
  t.true(sockets.length === 1 && sockets[0]!.data === data)
})

test('a Buffer is sent without its array of numbers', (t) => {
  const bytes = Object.assign(Buffer.of(1), { toJSON: () => t.fail() })
  const text = toText({ uid: '', nsp: '', type: TYPE.serverEvent, data: { bytes, list: [bytes] } })
  t.deepEqual(JSON.parse(text).data, { bytes: '\0AQ==', list: ['\0AQ=='] })
})

test('a message that lacks parts reaches nobody, and holds up no other', async (t) => {
  const [a, b, world] = await start(t)
  const client = await b.client()
  const heard = record(client, 'text')
  const texts = [1, 2, 3, 4].map(() => randomBytes(200).toString('hex'))
  const [noEnd, noStart, noMiddle, whole] = texts.map(partsOf) as [
    string[],
    string[],
    string[],
    string[],
  ]
  const topic = new Topic(a.zk, '/io/packets')
  const parts = [
    whole[0],
    noEnd.slice(0, -1),
    noStart.slice(1),
    noMiddle[0],
    noMiddle.slice(2),
    whole.slice(1),
  ]
  await Promise.all(parts.flat().map((part) => topic.publish(part)))
  await world.advance(6 * 60_000)
  a.io.emit('end')
  await next(client, 'end')
  t.deepEqual([heard, b.errors], [[texts[3]], []])
})

test('a server frees the parts of a message after minutes, and has missed it if the rest still comes', async (t) => {
  const [a, b, world] = await start(t)
  const client = await b.client()
  const [first, ...rest] = partsOf(randomBytes(200).toString('hex'))
  const topic = new Topic(a.zk, '/io/packets')
  await topic.publish(first)
  await world.advance(6 * 60_000)
  const outcome = Promise.race([next(client, 'disconnect'), next(client, 'text')])
  await Promise.all(rest.map((part) => topic.publish(part)))
  t.is(await outcome, 'transport close')
  t.deepEqual(b.errors.map(codeOf), ['MESSAGES_MISSED'])
})

test('the answer of a server counts, although the server leaves right after it', async (t) => {
  const [a, b] = await start(t)
  const topic = new Topic<string>(a.zk, '/io/packets')
  const messages = topic.subscribe()
  const member = await a.zk.create('/io/servers/other-1', '"/"', { ephemeral: true })
  await b.io.close()
  await a.zk.sync()
  const answers = a.io.serverSideEmitWithAck('last')
  const { requestId } = JSON.parse((await messages.next()).value!).data
  const data = { requestId, packet: 'bye' }
  const answer = toText({ uid: 'other-1', nsp: '/', type: TYPE.serverAck, data })
  // In one txn, the group reports the leave before the subscription passes the answer on.
  await a.zk.multi([
    op.setData('/io/packets/topic-messages', JSON.stringify(answer)),
    op.delete(member),
  ])
  t.deepEqual(await answers, ['bye'])
})

test('a broadcast with acknowledgements does not wait for a server that has died', async (t) => {
  const [a, , world] = await start(t)
  ;(await a.client()).on('who', (answer: (name: string) => void) => answer('near'))
  const killing = world.kill(2)
  const answers = a.io.timeout(TIMEOUT_MS).emitWithAck('who')
  await killing
  t.deepEqual(await answers, ['near'])
})

test('a server that is no member yet does not disturb the count of acknowledgements', async (t) => {
  const [a, b] = await start(t)
  const far = await b.client()
  const topic = new Topic<string>(a.zk, '/io/packets')
  const messages = topic.subscribe()
  const asked = next(far, 'who')
  const answers = a.io.timeout(10_000).emitWithAck('who')
  const { requestId } = JSON.parse((await messages.next()).value!).data
  const data = { requestId, clientCount: 0 }
  await topic.publish(toText({ uid: 'other-1', nsp: '/', type: TYPE.clientCount, data }))
  ;((await asked) as (name: string) => void)('far')
  t.deepEqual(await answers, ['far'])
})

test('a request fails after its timeout if a server does not answer', async (t) => {
  const [a, b] = await start(t)
  await b.client()
  for (const socket of b.io.sockets.sockets.values()) socket.data = 1n
  const message = 'timeout reached: missing 1 responses'
  await t.throwsAsync(a.io.timeout(50).fetchSockets(), { message })
})

test('a dynamic namespace that its last client has left still reaches the other servers', async (t) => {
  const [a, b] = await start(t, { options: { cleanupEmptyChildNamespaces: true } })
  const fetched = new Deferred<unknown[]>()
  b.io.of(/^\/game/)
  a.io.of(/^\/game/).on('connection', (socket) => {
    socket.on('disconnect', () => {
      socket.nsp.emit('left', 'near')
      void socket.nsp.fetchSockets().then((sockets) => fetched.resolve(sockets.map(({ id }) => id)))
    })
  })
  const [near, far] = [await a.client('/game'), await b.client('/game')]
  await counts(a.io, 2)
  near.close()
  t.is(await next(far, 'left'), 'near')
  t.deepEqual(await fetched.promise, [far.id])
})

for (const kind of ['replica', 'client', 'promise of a replica', 'promise of a client']) {
  for (const ending of ['io.close', 'drain', 'close']) {
    // A client reads before its first message, and `close` does not wait for that.
    const isLost = ending === 'close' && kind !== 'replica'
    const outcome = isLost ? 'is reported as lost' : 'arrives'
    test(`a message right before ${ending} on a ${kind} ${outcome}`, async (t) => {
      const [a, , world] = await start(t)
      const client = await a.client()
      const heard = record(client, 'report')
      const zk = await (kind.endsWith('client') ? connectTo(world) : a.zk.replica.openSession())
      const errors: unknown[] = []
      const source = kind.startsWith('promise') ? Promise.resolve(zk) : zk
      const adapter = createAdapter(source, '/io', { onError: (error) => errors.push(error) })
      const io = new Server(createServer(), { adapter })
      io.emit('report', 'done')
      if (ending === 'io.close') await io.close()
      if (ending === 'drain') t.true(await zk.drain())
      else await zk.close()
      t.deepEqual([...new Set(errors.map(codeOf))], isLost ? ['SESSION_CLOSED'] : [])
      await a.io.fetchSockets()
      a.io.emit('end')
      await next(client, 'end')
      t.deepEqual(heard, isLost ? [] : ['done'])
    })
  }
}

for (const ending of ['drain', 'close'] as const) {
  test(`a write does not wait behind megabytes of messages, and ${ending} still sends them all`, async (t) => {
    const [a, b] = await start(t)
    const heard: number[] = []
    a.io.on('n', (n: number) => heard.push(n))
    const numbers = Array.from({ length: 20 }, (_, n) => n)
    for (const n of numbers) b.io.serverSideEmit('n', n, 'x'.repeat(400_000))
    const writing = b.zk.create('/other', '', { stat: true })
    const last = new Promise((resolve) => a.io.on('last', resolve))
    b.io.serverSideEmit('last')
    await Promise.all([b.zk[ending](), last])
    t.deepEqual([heard, b.errors], [numbers, []])
    const { stat } = await writing
    t.true(stat.czxid < a.zk.existsSync('/io/packets/topic-messages')!.mzxid - 10)
  })
}

test('messages after the end of the session, or without one, cause one warning', async (t) => {
  const [, b] = await start(t)
  const warnings = warningsLike(t, /adapter at \/lost/)
  const sources = [b.zk, Promise.reject(new Error('no session'))]
  const servers = sources.map((zk) => new Server({ adapter: createAdapter(zk, '/lost') }))
  await b.zk.close()
  for (const io of [...servers, ...servers]) io.emit('late')
  t.deepEqual(await warnings(), [
    'the socket.io adapter at /lost: no session',
    `the socket.io adapter at /lost drops its messages for other servers: ${b.zk.endReason?.message}`,
  ])
})

test('a client that comes back to its server gets its rooms and the broadcasts of all servers', async (t) => {
  const [a, b] = await start(t, RECOVERY)
  const client = await b.client()
  const heard = record(client, 'news')
  a.io.socketsJoin('room')
  a.io.to('room').emit('news', 'before')
  await next(client, 'news')
  await cut(b, client)
  a.io.to('room').emit('news', 'from the other server')
  a.io.to('hall').emit('news', 'for another room')
  await a.io.fetchSockets()
  b.io.to('room').emit('news', 'from the own server')
  await next(client.connect(), 'connect')
  t.true(client.recovered)
  a.io.to('room').emit('news', 'after')
  await eventually('the last message', () => heard.includes('after'))
  t.deepEqual(heard, ['before', 'from the other server', 'from the own server', 'after'])
})

test('a client that comes back to another server starts afresh', async (t) => {
  const [a, b] = await start(t, RECOVERY)
  const client = await b.client()
  a.io.emit('news')
  await next(client, 'news')
  const { id } = client
  await cut(b, client)
  Object.assign(client.io, { uri: a.url })
  await next(client.connect(), 'connect')
  t.deepEqual([client.recovered, client.id === id, a.io.sockets.sockets.size], [false, false, 1])
})

test('a server that has missed messages recovers no earlier connection', async (t) => {
  const [a, b] = await start(t, RECOVERY)
  const clients = [await b.client(), await b.client()] as const
  a.io.emit('news')
  await Promise.all(clients.map((client) => next(client, 'news')))
  await cut(b, clients[0])
  await Promise.all([next(clients[1], 'disconnect'), damage(a)])
  await eventually('both have left', () => b.io.sockets.sockets.size === 0)
  for (const client of clients) {
    await next(client.connect(), 'connect')
    t.false(client.recovered)
  }
})

test('two servers may share the result of one createAdapter', async (t) => {
  const [a] = await start(t)
  const adapter = createAdapter(a.zk, '/shared')
  const [first, second] = [await listen({ adapter }), await listen({ adapter })]
  for (const { io } of [first, second]) t.teardown(() => io.close())
  const client = await connected(t, first.url)
  await counts(second.io, 2)
  second.io.emit('text', 'shared')
  t.is(await next(client, 'text'), 'shared')
})

test('a program that emits and drains ends by itself, without io.close', async (t) => {
  const program = `
    import { Server } from 'socket.io'
    import { join } from 'vivarium'
    import { createAdapter } from 'vivarium/adapters/socket.io'
    const zk = await join({ dir: process.argv[1] })
    new Server({ adapter: createAdapter(zk, '/io') }).emit('report')
    await zk.drain({ timeout: ${TIMEOUT_MS} })`
  const args = ['--eval', program, temporaryDirectory(t)]
  const child = Child.start(t, '--input-type=module', args, { cwd: rootPath() })
  t.is((await child.end()).code, 0)
})

test('a request that is open at `io.close` gets its answer', async (t) => {
  const [a, b] = await start(t)
  await b.client()
  const fetching = a.io.fetchSockets()
  await a.io.close()
  t.is((await fetching).length, 1)
})
