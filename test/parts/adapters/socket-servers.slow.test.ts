// What a socket.io server puts on its topic and reports, without clients: the sizes of messages,
// and the removal of namespaces.
import { replace } from '../../fake-process.js'
import timers from 'node:timers'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { Server } from 'socket.io'
import { TYPE, fromText, toText } from '../../../lib/adapters/packet-text.js'
import type { Message } from '../../../lib/adapters/packet-text.js'
import { Requests } from '../../../lib/adapters/socket-requests.js'
import { SocketServers } from '../../../lib/adapters/socket-servers.js'
import { createAdapter } from '../../../lib/adapters/socket.io.js'
import { open } from '../../../lib/index.js'
import { Topic } from '../../../lib/recipes/index.js'
import { world as worldOf } from '../testing/support.js'

/** Serial, because one test replaces Node's timers. */
const test = ava.serial

const HOUR_MS = 3_600_000

async function start(t: ExecutionContext) {
  const world = await worldOf(t, { size: 1 })
  const zk = await world.join(1)
  const types: Message['type'][] = []
  const collect = async (): Promise<void> => {
    for await (const text of new Topic<string>(zk, '/io/packets').subscribe())
      types.push(fromText(text).type)
  }
  collect().catch(() => undefined)
  const events: string[] = []
  const serverOf = (source: ConstructorParameters<typeof SocketServers>[0] = zk): SocketServers =>
    new SocketServers(source, '/io', (error) => events.push((error as Error).message))
  const add = (servers: SocketServers, name: string, nsp = '/'): (() => Promise<void>) => {
    const onMessage = (): void => void events.push(`${name} hears`)
    const onMissed = (): void => void events.push(`${name} misses`)
    return servers.add({ uid: servers.newId(), nsp, hasClients: false, onMessage, onMissed })
  }
  /** Returns the types on the topic and the events, since the last call. */
  const news = async (): Promise<unknown[]> => (
    await world.advance(100),
    [...types.splice(0), ...events.splice(0)]
  )
  return { world, zk, serverOf, add, news }
}

function messageOf(servers: SocketServers, type: Message['type'], text = ''): Message {
  return { uid: servers.newId().slice(0, 16), nsp: '/', type, data: { text } }
}

test('a message is split above 512 KiB', async (t) => {
  const { serverOf, add, news } = await start(t)
  const [sender, receiver] = [serverOf(), serverOf()]
  add(receiver, 'b')
  await news()
  const room = 512 * 1024 - JSON.stringify(toText(messageOf(sender, TYPE.join))).length
  const send = (text: string, to?: string): Promise<unknown[]> => (
    sender.send(messageOf(sender, TYPE.join, text), to),
    news()
  )
  const large = 'é'.repeat(Math.floor(room / 2) + 1)
  t.deepEqual(await send('x'.repeat(room)), [TYPE.join, 'b hears'])
  t.deepEqual(await send(large), ['part', 'b hears'])
  t.deepEqual(await send(large, receiver.newId()), ['part', 'b hears'])
})

test('a server that is alone sends a broadcast, but no other request', async (t) => {
  const { serverOf, add, news } = await start(t)
  const servers = serverOf()
  add(servers, 'a')
  add(serverOf(), 'b', '/other')
  await news()
  for (const type of [TYPE.fetch, TYPE.broadcast])
    t.is(await servers.ask(messageOf(servers, type), HOUR_MS, () => t.fail()), 0)
  t.deepEqual(await news(), [TYPE.broadcast])
})

test('a server stays subscribed until its last namespace is removed or its session expires', async (t) => {
  const { world, zk, serverOf, add, news } = await start(t)
  const [sender, servers] = [serverOf(), serverOf()]
  const [removeOld, removeNew] = [add(servers, 'old'), add(servers, 'new')]
  await removeOld()
  sender.send(messageOf(sender, TYPE.join))
  t.deepEqual(
    [await news(), servers.isClosed, await sender.countOthers('/')],
    [[TYPE.join, 'new hears'], false, 1],
  )
  const removing = removeNew()
  sender.send(messageOf(sender, TYPE.join))
  await removing
  t.deepEqual(
    [await news(), servers.isClosed, await sender.countOthers('/')],
    [[TYPE.join], true, 0],
  )
  const session = await zk.replica.openSession()
  add(serverOf(session), 'a')
  await news()
  await world.expire(session)
  t.deepEqual(await news(), ['a misses', session.endReason?.message])
})

test('the adapter reports to the `onError` of `open`, and works again after its server was closed', async (t) => {
  const { zk, news } = await start(t)
  const errors: unknown[] = []
  const shared = await open({
    session: zk,
    onError: (error, context) => errors.push([(error as Error).message, context]),
  })
  const [io, other] = [1, 2].map(() => new Server({ adapter: createAdapter(shared, 'chat') })) as [
    Server,
    Server,
  ]
  const [heard, thrown] = [[] as unknown[], new Error('thrown')]
  for (const round of [1, 2, 3])
    io.serverSideEmit('ask', () => {
      throw round === 3 ? new Error('another') : thrown
    })
  other.on('ask', (answer: () => void) => answer())
  await news()
  t.deepEqual(
    errors,
    ['thrown', 'another'].map((message) => [message, { kind: 'adapter', name: 'chat' }]),
  )
  await Promise.all([1, 2].map(async () => io.sockets.adapter.close()))
  io.of('/new').on('tell', (...args: unknown[]) => heard.push(args))
  other.of('/new').serverSideEmit('tell', 1, 2)
  await news()
  t.deepEqual([heard, 'packets' in io.of('/new').adapter], [[[1, 2]], false])
  for (const [path, options, message] of [
    ['/io/', {}, /\/io\//],
    ['/io', { onError: 1 }, /option 'onError' must be a function/],
    ['/io', { timeout: 1 }, /timeout/],
  ] as const)
    t.throws(() => createAdapter(zk, path, options as never), { code: 'BAD_ARGUMENTS', message })
})

test('a shutdown waits for open requests at most 2 s, and leaves no timer', async (t) => {
  const running = new Map<() => void, number>()
  replace(t, timers, 'setTimeout', (run: () => void, ms: number) => running.set(run, ms) && run)
  replace(t, timers, 'clearTimeout', (run: () => void) => running.delete(run))
  const requests = new Requests()
  void requests.wait('x', ['a'], HOUR_MS, () => undefined)
  const [late, answered] = [requests.whenIdle(), requests.whenIdle()]
  t.deepEqual([...running.values()], [HOUR_MS, 2000, 2000])
  ;[...running.keys()][1]?.()
  await late
  t.is(running.size, 2)
  requests.onAnswer({ uid: 'a', nsp: '/', type: TYPE.fetched, data: { requestId: 'x' } })
  await answered
  t.is(running.size, 0)
})
