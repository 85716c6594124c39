/** The adapter for socket.io, with real servers and clients on an ensemble in memory. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Server } from 'socket.io'
import { io as connect } from 'socket.io-client'
import type { Socket } from 'socket.io-client'
import { createAdapter } from '../../../lib/adapters/socket.io.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import type { Session } from '../../../lib/index.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { eventually } from '../../support.js'

interface Side {
  readonly zk: Session
  readonly io: Server
  readonly errors: unknown[]
  readonly client: (namespace?: string) => Promise<Socket>
}

type World = Awaited<ReturnType<typeof ensemble>>

/** Two servers that know each other. Each has the namespaces `/` and `/admin`. */
async function start(t: ExecutionContext, secondIsClient = false): Promise<[Side, Side, World]> {
  const world = await ensemble({ size: 1, observers: 1, seed: 1, sameMachine: true })
  t.teardown(() => world.close())
  const side = async (id: number): Promise<Side> => {
    const zk = await world.join(id, { resume: true })
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const errors: unknown[] = []
    const adapter = createAdapter(id === 2 && secondIsClient ? connectTo(world) : zk, '/io', {
      onError: (error) => errors.push(error),
    })
    const io = new Server(server, { adapter })
    io.of('/admin')
    t.teardown(() => io.close())
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const client = async (namespace = '/'): Promise<Socket> => {
      const options = { transports: ['websocket'], reconnection: false, forceNew: true }
      const socket = connect(url + namespace, options)
      t.teardown(() => void socket.close())
      await next(socket, 'connect')
      return socket
    }
    return { zk, io, errors, client }
  }
  const [a, b] = [await side(1), await side(2)]
  for (const { io } of [a, b])
    await eventually('two servers', async () => (await io.of('/admin').adapter.serverCount()) === 2)
  return [a, b, world]
}

function connectTo(world: World): Promise<Coordinator> {
  return new ClientMachine(new Gateways(world), 'client').connect()
}

function next(socket: Socket, event: string): Promise<unknown> {
  return new Promise((resolve) => socket.once(event, resolve))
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
  const [a, b] = await start(t, true)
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
  a.io.emit('first')
  await a.io.fetchSockets()
  const [name] = (await a.zk.getChildren('/io/packets')).children
  await a.zk.setData(`/io/packets/${name}`, 'a damaged message')
  // After this reason, a client connects again by itself.
  t.is(await ended, 'transport close')
  t.deepEqual(b.errors.map(codeOf), ['MESSAGES_MISSED'])
})

test('a message that is too large and a listener that throws are reported, and stop nothing', async (t) => {
  const [a, b] = await start(t)
  b.io.on('fail', () => {
    throw Object.assign(new Error('thrown'), { code: 'OWN' })
  })
  const heard = next(await b.client(), 'text')
  a.io.emit('text', 'x'.repeat(600_000))
  a.io.serverSideEmit('fail')
  await a.io.fetchSockets()
  a.io.emit('text', 'small')
  t.is(await heard, 'small')
  t.deepEqual([a.errors.map(codeOf), b.errors.map(codeOf)], [['DATA_TOO_LARGE'], ['OWN']])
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
