// A client at servers that answer wrongly, or whose limits differ from the client's.
import { once } from 'node:events'
import test from 'ava'
import { codeOf } from '../../../lib/core/base/kind.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import type { Client } from '../../../lib/client/index.js'
import type { Network } from '../../../lib/client/link/network.js'
import { op } from '../../../lib/index.js'
import { Cache, Store } from '../../../lib/recipes/index.js'
import { ConfigSet } from '../../../lib/recipes/state/config-set.js'
import { Counter } from '../../../lib/recipes/state/counter.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { WIRE_ERROR, XID } from '../../../lib/shell/jute/opcodes.js'
import { decodeReply, decodeReplyHeader } from '../../../lib/shell/jute/replies.js'
import type { Reply } from '../../../lib/shell/jute/replies.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import type { RequestKind } from '../../../lib/shell/jute/requests.js'
import type { OperationResult } from '../../../lib/shell/jute/results.js'
import { encodeReply } from '../jute/encode.js'
import { linkOf, simulated, TIMEOUT_MS } from './simulated.js'
import type { Scene } from './simulated.js'

/** Returns the bytes that replace an answer, or `undefined` to keep it. */
type Forge = (reply: Reply, kind: RequestKind) => Uint8Array | undefined

/** Opens a further client, whose answers pass through `forge`. */
function connectThrough(
  { machine, gateways }: Scene,
  forge: Forge,
  hasEvents = true,
): Promise<Client> {
  const network: Network = {
    resolve: (host, done) => machine.resolve(host, done),
    dial(target, listener) {
      const [up, down] = [new FrameSplitter(), new FrameSplitter()]
      const kinds = new Map<number, RequestKind>()
      const forged = (frame: Uint8Array): Uint8Array | undefined => {
        const kind = kinds.size > 0 ? kinds.get(decodeReplyHeader(frame).xid) : undefined
        if (!hasEvents && kinds.size > 0 && decodeReplyHeader(frame).xid === XID.notification)
          return new Uint8Array(0)
        return kind && forge(decodeReply(frame, kind), kind)
      }
      const onData = (chunk: Uint8Array): void => {
        for (const frame of framesIn(down, chunk))
          listener.onData(forged(frame) ?? Buffer.concat([lengthOf(frame.length), frame]))
      }
      const onOpen = (): void => listener.onOpen()
      const channel = machine.dial(target, { onOpen, onData, onClose: (e) => listener.onClose(e) })
      let isGreeted = false
      const write = (bytes: Uint8Array): void => {
        for (const { xid, request } of isGreeted ? framesIn(up, bytes).map(decodeRequest) : [])
          if (xid !== XID.ping && request.kind !== 'unknown') kinds.set(xid, request.kind)
        isGreeted = true
        channel.write(bytes)
      }
      return { write, destroy: () => channel.destroy() }
    },
  }
  const surroundings = { clock: machine, network, random: machine.random }
  return connectIn(surroundings, gateways.connectString, { sessionTimeout: TIMEOUT_MS })
}

function framesIn(splitter: FrameSplitter, chunk: Uint8Array): Uint8Array[] {
  const frames: Uint8Array[] = []
  splitter.push(chunk)
  for (let frame; (frame = splitter.next()) !== undefined;) frames.push(frame)
  return frames
}

function lengthOf(bytes: number): Buffer {
  const length = Buffer.alloc(4)
  length.writeInt32BE(bytes)
  return length
}

const WRONG_RESULTS: Readonly<
  Record<string, (all: readonly OperationResult[]) => OperationResult[]>
> = {
  'no results': () => [],
  'too few results': (all) => all.slice(0, -1),
  'results of other kinds': (all) => all.map(() => ({ kind: 'check' })),
  'an error after a success': (all) => [...all.slice(0, -1), { kind: 'error', err: -101 }],
}

for (const [name, change] of Object.entries(WRONG_RESULTS)) {
  test(`a multi with ${name} costs only the connection`, async (t) => {
    const scene = await simulated(t)
    let isArmed = false
    const client = await connectThrough(scene, (reply) => {
      if (!isArmed || reply.body?.kind !== 'multi') return undefined
      isArmed = false
      return encodeReply(reply, { kind: 'multi', results: change(reply.body.results) })
    })
    await client.patient.create('/a')
    isArmed = true
    t.is((await client.patient.setData('/a', 'x')).version, 1)
    isArmed = true
    const plain = client.multi([op.create('/b'), op.setData('/a', 'y')])
    await t.throwsAsync(plain, { code: 'OUTCOME_UNKNOWN', message: /results/ })
    t.is((await client.exists('/a'))?.version, 2)
  })
}

test('a multiRead with too few results is sent again', async (t) => {
  const scene = await simulated(t)
  let isArmed = true
  const client = await connectThrough(scene, (reply) => {
    if (!isArmed || reply.body?.kind !== 'multiRead') return undefined
    isArmed = false
    return encodeReply(reply, { kind: 'multiRead', results: [] })
  })
  t.like(await client.multiRead([op.getData('/')]), [{ kind: 'getData' }])
})

test('a stat with an impossible zxid costs only the connection', async (t) => {
  const scene = await simulated(t)
  let isArmed = true
  const client = await connectThrough(scene, (reply) => {
    if (!isArmed || reply.body?.kind !== 'exists') return undefined
    isArmed = false
    return encodeReply(reply, { kind: 'exists', stat: { ...reply.body.stat, czxid: 2n ** 60n } })
  })
  t.is((await client.exists('/'))?.czxid, 0)
})

for (const name of ['THROTTLED_OP', 'CONNECTION_LOSS'] as const) {
  test(`the session survives if a server answers its watches with ${name}`, async (t) => {
    const scene = await simulated(t)
    let isArmed = true
    const client = await connectThrough(scene, (reply, kind) => {
      if (!isArmed || kind !== 'setWatches') return undefined
      isArmed = false
      return encodeReply({ ...reply, err: WIRE_ERROR[name] })
    })
    const events: string[] = []
    await client.exists('/a', { watch: ({ type }) => events.push(type) })
    linkOf(client).move()
    await client.create('/a')
    t.deepEqual([isArmed, events], [false, ['NodeCreated']])
  })
}

test('a read whose answer is too large rejects, and the session goes on', async (t) => {
  const scene = await simulated(t)
  const client = await connectThrough(scene, ({ body }) =>
    body?.kind === 'multiRead' ? lengthOf(70_000_000) : undefined,
  )
  const [large, next] = [client.multiRead([op.getData('/')]), client.exists('/')]
  let isOver = false
  const outcome = t.throwsAsync(large, {
    code: 'BAD_ARGUMENTS',
    message: 'the answer to multiRead / is too large',
  })
  void next.then(() => (isOver = true))
  await scene.world.until(() => isOver, { timeout: TIMEOUT_MS })
  await outcome
})

test('a write with backpressure above the limit of the servers rejects, and the session goes on', async (t) => {
  const { world, client } = await simulated(t, { gateway: { frameBytesMax: 10_000 } })
  await client.patient.create('/a')
  const outcomes: unknown[] = []
  const calls = [
    client.patient.exists('/a'),
    client.patient.setData('/a', Buffer.alloc(20_000)),
    client.patient.setData('/a', Buffer.alloc(9000)),
  ]
  for (const call of calls) void call.then(() => 'OK', codeOf).then((code) => outcomes.push(code))
  await world.until(() => outcomes.length === 3, { timeout: 2 * TIMEOUT_MS })
  t.deepEqual(outcomes, ['OK', 'DATA_TOO_LARGE', 'OK'])
  await t.throwsAsync(calls[1]!, { message: /maxRequestBytes/ })
  t.is((await client.exists('/a'))?.version, 1)
})

test('receipts and copies work with a small `maxRequestBytes`', async (t) => {
  await t.throwsAsync(simulated(t, { maxRequestBytes: 1024 }), { message: /from 16384 to/ })
  const { client } = await simulated(t, { maxRequestBytes: 16_384 })
  await client.patient.create('/a')
  const paths = Array.from({ length: 80 }, (_, index) => `/a/${'x'.repeat(2000)}${index}`)
  await Promise.all(paths.map((path) => client.patient.create(path)))
  const cache = new Cache(client, '/a')
  await cache.ready()
  t.truthy(cache.get(paths[79]!))
})

function throttled(reply: Reply): Uint8Array {
  return encodeReply({ ...reply, err: WIRE_ERROR.THROTTLED_OP })
}

test('a read with backpressure is repeated while a server throttles it, and later reads do not go back', async (t) => {
  const scene = await simulated(t)
  let refusals = 0
  const client = await connectThrough(scene, (reply, kind) =>
    kind === 'getData' && refusals > 0 && refusals-- > 0 ? throttled(reply) : undefined,
  )
  await client.create('/a')
  refusals = 3
  const reads = [client.patient.getData('/a').then(({ stat }) => stat), client.exists('/a')]
  await scene.other.setData('/a', 'new')
  t.like(await Promise.all(reads), [{ version: 1 }, { version: 1 }])
  refusals = 1
  await t.throwsAsync(client.getData('/a'), { code: 'OVERLOADED' })
})

test('a lost result is found although the server throttles the search', async (t) => {
  const scene = await simulated(t)
  let [isArmed, refusals] = [false, 0]
  const client = await connectThrough(scene, (reply, kind) => {
    if (kind === 'getChildren2' && refusals++ < 2) return throttled(reply)
    if (!isArmed || kind !== 'multi') return undefined
    isArmed = false
    return lengthOf(-1)
  })
  await client.patient.create('/a')
  isArmed = true
  t.is(await client.patient.create('/a/n-', '', { sequential: true }), '/a/n-0000000000')
  t.is(refusals, 3)
})

test.serial('a refused watch is reported, and a store still gives right sums', async (t) => {
  const scene = await simulated(t)
  const client = await connectThrough(scene, (reply, kind) =>
    kind === 'addWatch' ? encodeReply({ ...reply, err: WIRE_ERROR.MARSHALLING_ERROR }) : undefined,
  )
  const warning = once(process, 'warning')
  t.is(await new Store(scene.other, '/store').add('n'), 1)
  t.is(await new Store(client, '/store').add('n'), 2)
  t.regex((await warning)[0].message, /refused the watch on \/store with MARSHALLING_ERROR/)
})

test.serial(
  'without watches, a client gets whole states of a busy ConfigSet and Store',
  async (t) => {
    const scene = await simulated(t)
    const { world, machine, other } = scene
    const refuse: Forge = (reply, kind) =>
      kind === 'addWatch' ? encodeReply({ ...reply, err: WIRE_ERROR.MARSHALLING_ERROR }) : undefined
    const client = await connectThrough(scene, refuse, false)
    machine.delayMs = { up: 20, down: 20 }
    let end = Infinity
    const repeat = async (step: (n: number) => Promise<unknown>): Promise<void> => {
      for (let n = 1; world.now < end; n++) await Promise.all([step(n), world.advance(20)])
    }
    const [names, values] = [new ConfigSet(other, '/names'), new ConfigSet(other, '/values')]
    await Promise.all([names.change({ n: 0, k0: true }), values.change({ a: 0, b: 0 })])
    const writers = [
      repeat((n) => names.change({ n, [`k${n}`]: true, [`k${n - 1}`]: undefined })),
      repeat((n) => values.change({ a: n, b: n })),
      repeat(() => new Store(other, '/store').add('near')),
      repeat(() => new Counter(client, '/counter').add(1)),
    ]
    const named = new ConfigSet(client, '/names').ready()
    const { a, b } = await new ConfigSet(client, '/values').ready()
    t.is(a, b)
    t.is(await new Store(client, '/store').add('far'), 1)
    end = world.now + 3000
    const found = await named
    t.true(found[`k${Number(found['n'])}`])
    await Promise.all(writers)
  },
)

test.serial(
  'a client stays connected if a gateway has no capacity for a watch after a reconnection',
  async (t) => {
    const scene = await simulated(t)
    const client = await connectThrough(scene, (reply, kind) =>
      kind === 'addWatch' ? throttled(reply) : undefined,
    )
    scene.machine.cut()
    await scene.world.until(() => client.state !== 'connected')
    await t.throwsAsync(client.addWatch('/a', 'persistent', () => undefined))
    t.is(await client.create('/a'), '/a')
  },
)
