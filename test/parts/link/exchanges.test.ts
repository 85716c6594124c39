// What a link sends by itself, and when and why it gives up a connection, at a scripted server.
import test from 'ava'
import type { LinkListener, LinkOptions } from '../../../lib/client/link/link.js'
import { Ephemerals } from '../../../lib/client/link/renewal.js'
import { ServerBuffer } from '../../../lib/client/link/server-buffer.js'
import { ServerWatches } from '../../../lib/client/link/server-watches.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { encodeLease } from '../../../lib/shell/jute/extensions.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { ScriptedServer } from './scripted-server.js'

const MIB = 2 ** 20
const READ = { kind: 'getData', path: '/a', watch: false } as const
const SESSION = 'session 0x100000000000001'
const nothing = (): void => undefined

async function linked(
  options?: Partial<LinkOptions>,
  more?: Partial<LinkListener>,
  lease?: Uint8Array,
) {
  const server = Object.assign(new ScriptedServer(), { lease })
  const heard: string[] = []
  const listener: Partial<LinkListener> = {
    onDisconnected: ({ message }) => heard.push(message),
    onEnd: (why, { message }) => heard.push(`${why}: ${message}`),
  }
  const link = server.link('a', { ...listener, ...more }, options)
  await server.requests()
  const timesOf = (text: string): number[] =>
    server.received.flatMap((one) => (one.text === text ? one.at : []))
  return { server, link, heard, timesOf }
}

test('an error about the session ends the connection or the link, with its reason', async (t) => {
  for (const [err, expected] of [
    [WIRE_ERROR.NO_AUTH, []],
    [WIRE_ERROR.SESSION_MOVED, ['the server no longer has the session']],
    [WIRE_ERROR.SESSION_EXPIRED, ['expired: getData /a: SESSION_EXPIRED (-112)']],
  ] as const) {
    const { server, link, heard } = await linked()
    link.send(READ, nothing)
    await server.requests()
    await server.answer(err)
    t.deepEqual(heard, [...expected])
  }
})

test('a session has expired if the next server grants it no time, or replaces it', async (t) => {
  for (const change of [{ grant: () => 0 }, { sessionId: 5 }]) {
    const { server, link, heard } = await linked()
    Object.assign(server, change as object)
    await server.disconnect()
    t.is(heard[1], `expired: ${SESSION} has expired or is unknown to the server`)
    const adding = link.addAuth({ scheme: 'a', auth: 'b' })
    await t.throwsAsync(adding, { code: 'CONNECTION_LOSS', message: 'the session has ended' })
  }
})

test('a silent server is left after its share of the timeout, and the session ends after 4/3', async (t) => {
  for (const [silence, leftMs] of [
    ['half', 6010],
    ['two thirds', 8010],
  ] as const) {
    const { server, link, heard } = await linked({ silence, sessionTimeoutMs: 12_000 })
    server.isSilent = true
    link.send(READ, nothing)
    await server.requests(15_999)
    t.deepEqual(heard, [`the server has been silent for ${silence} of the session timeout`])
    t.deepEqual(
      [server.dials[1]?.at, link.lastError?.message],
      [leftMs, 'no answer within 3000 ms'],
    )
    await server.requests(1)
    t.is(
      heard[1],
      `expired: ${SESSION} counts as expired, because no server has answered for 16000 ms`,
    )
  }
})

test('an idle link pings after a third of the timeout, at most after 10 s, and after an event', async (t) => {
  for (const [sessionTimeoutMs, pingMs] of [
    [9000, 3000],
    [60_000, 10_000],
  ] as const) {
    const { server, link, timesOf } = await linked({ sessionTimeoutMs })
    await server.requests(2 * pingMs + 1)
    await server.answer('NodeCreated /a')
    link.send(READ, nothing)
    await server.requests(1)
    await server.answer('NodeCreated /b')
    t.deepEqual(timesOf('ping'), [pingMs, 2 * pingMs, 2 * pingMs + 1])
  }
})

test('a connection that closes at 1 MiB of data names the likely cause', async (t) => {
  const hint = `; the data has ${MIB} bytes, and by default a server takes less than ${MIB} (jute.maxbuffer)`
  for (const bytes of [MIB - 1, MIB]) {
    const { server, link, heard } = await linked({ requestBytesMax: 2 * MIB })
    for (const data of [undefined, new Uint8Array(bytes)])
      link.send({ kind: 'setData', path: '/a', data, version: -1 }, nothing)
    await server.disconnect()
    t.deepEqual(heard, [`a:2181 has closed the connection${bytes === MIB ? hint : ''}`])
  }
})

test('a listing above 64 MiB fails for good, and a multiRead has that much for each listing', async (t) => {
  const list = { ...READ, kind: 'getChildren' } as const
  for (const [request, bytes, expected] of [
    [{ ...READ, kind: 'getChildren2' }, 64 * MIB, 'pending'],
    [{ ...READ, kind: 'getChildren2' }, 64 * MIB + 1, WIRE_ERROR.BAD_ARGUMENTS],
    [{ kind: 'getEphemerals', prefix: '/' }, 64 * MIB + 1, WIRE_ERROR.BAD_ARGUMENTS],
    [READ, 64 * MIB + 1, 'lost'],
    [{ kind: 'multiRead', operations: [list, READ, list] }, 128 * MIB, 'pending'],
    [
      { kind: 'multiRead', operations: [list, READ, list] },
      128 * MIB + 1,
      WIRE_ERROR.BAD_ARGUMENTS,
    ],
  ] as const) {
    const { server, link } = await linked()
    let outcome: unknown = 'pending'
    link.send(request, (reply) => (outcome = reply?.err ?? 'lost'))
    const length = Buffer.alloc(4)
    length.writeInt32BE(bytes)
    server.peer.onData(length)
    t.is(outcome, expected)
  }
})

const LEASE = encodeLease(30, 1, { electionTimeoutMs: 3000, spansMachines: false }, '')

test('a reconnect costs a txn at Apache ZooKeeper, and none at a gateway', async (t) => {
  for (const lease of [undefined, LEASE]) {
    const { server, timesOf } = await linked({}, { onLease: nothing }, lease)
    await server.disconnect()
    t.is(timesOf('[check /]').length, lease ? 0 : 1)
  }
})

const [OLDEST, NEWEST] = PROTOCOL_RANGE
for (const [name, range, expected] of [
  ['no version', undefined, 'an older'],
  ['only older versions', [1, OLDEST - 1], 'an older'],
  ['only newer versions', [NEWEST + 1, NEWEST + 2], 'a newer'],
  ['a common version', [NEWEST, NEWEST + 1], undefined],
] as const)
  test(`a link reconnects only to a gateway that shares a protocol version: ${name}`, async (t) => {
    let connections = 0
    const { server, link, heard } = await linked({}, { onConnected: () => connections++ }, LEASE)
    server.range = range
    await server.disconnect()
    t.deepEqual([connections, link.isConnected], expected ? [1, false] : [2, true])
    t.is(/^refused: the gateway at a:2181 runs (.*?) release/.exec(heard[1] ?? '')?.[1], expected)
  })

test('a renewal at Apache ZooKeeper repeats a throttled request, and a failed sync proves nothing', async (t) => {
  const { THROTTLED_OP, SYSTEM_ERROR } = WIRE_ERROR
  for (const [first, second] of [
    [0, 0],
    [SYSTEM_ERROR, 0],
    [0, SYSTEM_ERROR],
  ] as const) {
    let confirmations = 0
    const { server } = await linked({}, { onLease: () => (confirmations += 1) })
    server.routine = /^ping$/
    t.deepEqual(await server.requests(2801), ['sync /'])
    t.deepEqual(await server.answer(THROTTLED_OP), ['sync /'])
    await server.answer(first)
    t.deepEqual(await server.requests(400), ['sync /'])
    t.deepEqual(await server.answer(second), first + second === 0 ? ['[check /]'] : [])
    if (first + second !== 0) continue
    t.deepEqual([await server.answer(THROTTLED_OP), confirmations], [['[check /]'], 1])
    t.deepEqual([await server.answer(0), confirmations], [[], 2])
  }
})

test('the ephemerals are listed one round less often for every 64 paths, until none counts', (t) => {
  const ephemerals = new Ephemerals((path) => path !== '/receipt')
  const answers = [
    Array.from({ length: 128 }, () => '/a'),
    undefined,
    ['/receipt', '/a'],
    ['/receipt'],
  ]
  const send = (_: unknown, receiver: (reply: unknown) => void): void => {
    const paths = answers.shift()
    receiver(paths && { body: { kind: 'getEphemerals', paths } })
  }
  ephemerals.onSend({ kind: 'multi', operations: [{ flags: 0 }, { flags: 2 }] } as never)
  t.false(ephemerals.mayExist)
  ephemerals.onSend({ kind: 'multi', operations: [{ flags: 0 }, { flags: 3 }] } as never)
  const left = Array.from(
    { length: 6 },
    () => (ephemerals.review({ send } as never), answers.length),
  )
  t.deepEqual([left, ephemerals.mayExist], [[3, 3, 3, 2, 1, 0], false])
})

test('a probe of the buffer goes to the present address, and pauses for 1 s if that is down', async (t) => {
  const { server, link } = await linked()
  server.addresses.set('a', ['a2'])
  server.down.add('a1')
  const buffer = new ServerBuffer(link)
  void buffer.probe(2 * MIB)
  await server.requests(999)
  t.deepEqual([server.dials.map(({ address }) => address), buffer.bytes], [['a1', 'a1'], MIB - 1])
  t.is(buffer.probe(MIB), undefined)
  await server.requests(1)
  t.not(buffer.probe(MIB), undefined)
})

/** Each step returns the requests and events that it has caused. */
function watching() {
  const [seen, receivers]: [string[], ((reply: object) => void)[]] = [[], []]
  const send = (request: Record<string, unknown>, receiver: (reply: object) => void): void => {
    const { kind, mode = '', watch } = request as { kind: string; mode?: number; watch?: boolean }
    seen.push(`${kind}${mode}${watch ? ' watch' : ''}`)
    receivers.push(receiver)
  }
  const watches = new ServerWatches(1000, ({ type, path }) => seen.push(`${type} ${path}`))
  watches.restore({ send } as never, 0, nothing)
  const step = (run: () => unknown, err = 0): string => {
    run()
    for (const receiver of receivers.splice(0)) receiver({ err })
    return seen.splice(0).join()
  }
  const read = (kind: 'exists' | 'getChildren2'): string =>
    step(() => watches.read({ send } as never, { kind, path: '/a', watch: true }, nothing))
  const fire = (type: string, path: string) => step(() => watches.fire({ type, path } as never))
  return { watches, step, read, fire }
}

test('the mode of a path is the strongest one that the server has not refused', (t) => {
  const [weak, strong] = ['persistent', 'persistentRecursive'] as const
  for (const [modes, errs, expected] of [
    [[weak, strong], [-127, 0], 1],
    [[weak, strong, strong], [0, -127, -127], 0],
    [[strong, weak], [-127, 0], 1],
    [[strong, strong], [-127, -127], 0],
  ] as const) {
    const sent: { mode: number; answer: (reply: object) => void }[] = []
    const send = ({ mode }: { mode: number }, answer: () => void) => sent.push({ mode, answer })
    const watches = new ServerWatches(1000, nothing)
    watches.restore({ send } as never, 0, nothing)
    for (const mode of modes) watches.add('/a', mode)
    for (const [at, err] of errs.entries()) sent[at]!.answer({ err })
    watches.add('/a', weak)
    t.is(sent.at(-1)!.mode, expected, `${modes.join()} ${errs.join()}`)
  }
})

test('a path only gets a stronger mode of watch, which then serves the weaker ones', (t) => {
  const { watches, step, read, fire } = watching()
  const add = (mode: 'persistent' | 'persistentRecursive', err = 0): string =>
    step(() => watches.add('/a', mode), err)
  t.deepEqual([add('persistent'), add('persistentRecursive', -6)], ['addWatch0', 'addWatch1'])
  t.deepEqual([read('exists'), read('getChildren2')], ['exists', 'getChildren2'])
  t.is(fire('NodeCreated', '/a/b'), 'NodeCreated /a/b')
  t.deepEqual([add('persistentRecursive'), add('persistent')], ['addWatch1', 'addWatch1'])
  t.deepEqual([read('exists'), read('getChildren2')], ['exists', 'getChildren2 watch'])
  t.is(fire('NodeDeleted', '/a/b'), 'NodeDeleted /a/b,NodeChildrenChanged /a')
  const changed = (): string => fire('NodeChildrenChanged', '/a')
  t.deepEqual([changed(), changed()], ['', 'NodeChildrenChanged /a'])
  t.is(fire('NodeDataChanged', '/a/b'), 'NodeDataChanged /a/b')
  const modes = ['persistent', 'persistent', 'data', 'data', 'child'] as const
  t.is(modes.map((mode) => step(() => watches.remove('/a', mode))).join(''), '')
  t.is(fire('NodeCreated', '/a/b'), 'NodeCreated /a/b')
  t.is(
    step(() => watches.remove('/a', 'persistentRecursive')),
    'removeWatches',
  )
})

test('a one-shot watch is removed at the server only if no event has consumed it', (t) => {
  const { watches, step, read, fire } = watching()
  t.deepEqual([read('exists'), fire('NodeDeleted', '/a')], ['exists watch', 'NodeDeleted /a'])
  read('exists')
  t.is(
    step(() => watches.remove('/a', 'data')),
    'removeWatches',
  )
  const errors: number[] = []
  watches.end()
  watches.add('/a', 'persistent', (err) => errors.push(err))
  t.deepEqual(errors, [WIRE_ERROR.CONNECTION_LOSS])
})
