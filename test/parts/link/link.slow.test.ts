// A link with real gateways under virtual time: moves, watches, credentials and the lease.
import test from 'ava'
import type { Ensemble } from '../../../lib/testing/index.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { IS_THOROUGH } from '../../thorough.js'
import { create, Probe, simulated, TIMEOUT_MS } from './simulated.js'

const EPHEMERAL = 1
const SEEDS = IS_THOROUGH ? 200 : 6

async function connected(world: Ensemble, probe: Probe): Promise<Probe> {
  await world.until(() => probe.link.isConnected)
  return probe
}

/** Keeps the client away while `change` runs. */
async function away(world: Ensemble, probe: Probe, change: () => Promise<unknown>): Promise<void> {
  probe.link.move()
  probe.machine.pause()
  await change()
  probe.machine.resume()
  await connected(world, probe)
}

test('a session moves to another server with its ephemerals when its server dies', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  const { sessionId } = probe.link
  await probe.ask(create('/e', EPHEMERAL))
  const lost = probe.ask({ kind: 'sync', path: '/' })
  await world.kill(probe.machine.servers[0] ?? 0)
  t.is(await lost, undefined)
  await connected(world, probe)
  t.deepEqual(probe.states, ['connected', 'disconnected', 'connected'])
  const reply = await probe.ask({ kind: 'exists', path: '/e', watch: false })
  t.like(reply?.body, { stat: { ephemeralOwner: sessionId } })
})

test('a client leaves a silent server in time to keep its session and its lease', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  await world.advance(TIMEOUT_MS)
  probe.machine.silence()
  const end = world.now + 2 * TIMEOUT_MS
  await world.until(() => !probe.alive || world.now > end)
  t.true(probe.alive)
  t.deepEqual(probe.states, ['connected', 'disconnected', 'connected'])
})

test('a pause of the client does not count as silence of the server', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  const answer = probe.ask({ kind: 'sync', path: '/' })
  await world.advance(0)
  probe.machine.pause()
  await world.advance(0.8 * TIMEOUT_MS)
  probe.machine.resume()
  t.is((await answer)?.err, 0)
  await world.advance(TIMEOUT_MS)
  t.deepEqual(probe.states, ['connected'])
})

test('a session ends when a server says so, or after a long silence', async (t) => {
  const { world, gateways } = await simulated(t)
  const told = await connected(world, new Probe(gateways, { expiryMs: Infinity }, 'told'))
  const alone = await connected(world, new Probe(gateways, {}, 'alone'))
  for (const { machine } of [told, alone]) machine.isolate()
  await world.advance(2 * TIMEOUT_MS)
  t.is(told.states.at(-1), 'disconnected')
  told.machine.heal()
  await world.advance(TIMEOUT_MS)
  for (const { states } of [told, alone])
    t.deepEqual(states, ['connected', 'disconnected', 'expired SESSION_EXPIRED'])
})

test('a first connection is tried for as long as it takes', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = new Probe(gateways)
  probe.machine.isolate()
  await world.advance(3 * TIMEOUT_MS)
  probe.machine.heal()
  t.true((await connected(world, probe)).alive)
})

test('`close` without a connection ends the session at the next server', async (t) => {
  const { world, gateways } = await simulated(t)
  const zk = await world.join(1)
  const probe = await connected(world, new Probe(gateways))
  await probe.ask(create('/e', EPHEMERAL))
  probe.link.move()
  await probe.link.close(TIMEOUT_MS)
  await zk.sync()
  t.falsy(zk.existsSync('/e'))
})

test('watches of all kinds report the changes during a move, and go on', async (t) => {
  const { world, gateways } = await simulated(t)
  const zk = await world.join(1)
  const probe = await connected(world, new Probe(gateways))
  for (const path of ['/data', '/parent', '/quiet', '/tree']) await probe.ask(create(path))
  for (const path of ['/data', '/quiet', '/new'])
    await probe.ask({ kind: 'exists', path, watch: true })
  await probe.ask({ kind: 'getChildren2', path: '/parent', watch: true })
  await new Promise((resolve) => probe.link.watches.add('/tree', 'persistentRecursive', resolve))
  await away(world, probe, () => {
    const made = ['/new', '/parent/a', '/tree/a'].map((path) => zk.create(path, ''))
    return Promise.all([...made, zk.setData('/data', 'x')])
  })
  t.deepEqual(probe.events.splice(0), [
    'NodeDataChanged /data',
    'NodeCreated /new',
    'NodeChildrenChanged /parent',
    'NodeCreated /tree/a',
  ])
  await away(world, probe, () => zk.sync())
  for (const path of ['/data', '/quiet', '/tree/a']) await zk.setData(path, 'y')
  await probe.ask({ kind: 'sync', path: '/' })
  t.deepEqual(probe.events, ['NodeDataChanged /quiet', 'NodeDataChanged /tree/a'])
})

test('a watch stays until its last user has gone, and each change is one event', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  const { watches } = probe.link
  await probe.ask(create('/a'))
  for (const mode of ['persistent', 'persistentRecursive', 'persistent'] as const)
    watches.add('/a', mode)
  watches.remove('/a', 'persistent')
  await probe.ask(create('/a/b'))
  t.deepEqual(probe.events.splice(0), ['NodeCreated /a/b', 'NodeChildrenChanged /a'])
  await probe.ask({ kind: 'getData', path: '/a', watch: true })
  watches.remove('/a', 'persistent')
  watches.remove('/a', 'persistentRecursive')
  for (const version of [0, 1])
    await probe.ask({ kind: 'setData', path: '/a', data: undefined, version })
  t.deepEqual(probe.events, ['NodeDataChanged /a'])
  t.is(gateways.at(probe.machine.servers[0] ?? 0)?.thread.view.status().watches, 0)
})

test('more watches than fit into one request are set again', async (t) => {
  const { world } = await simulated(t)
  const gateways = new Gateways(world, { frameBytesMax: 10_000 })
  const probe = await connected(world, new Probe(gateways, { requestBytesMax: 10_000 }))
  const paths = Array.from({ length: 20 }, (_, index) => `/${'ä'.repeat(1000)}${index}`)
  await Promise.all(paths.map((path) => probe.ask({ kind: 'exists', path, watch: true })))
  await away(world, probe, () => world.advance(1))
  t.is(gateways.at(probe.machine.servers[0] ?? 0)?.thread.view.status().watches, paths.length)
})

test('credentials hold on every connection, and a refused one costs only a move', async (t) => {
  const { world, gateways } = await simulated(t)
  const credentials = [{ scheme: 'digest', auth: 'first:a' }]
  const probe = await connected(world, new Probe(gateways, { credentials }))
  await t.throwsAsync(probe.link.addAuth({ scheme: 'none', auth: '' }), { code: 'AUTH_FAILED' })
  probe.link.move()
  await probe.link.addAuth({ scheme: 'digest', auth: 'second:b' })
  await away(world, await connected(world, probe), () => world.advance(1))
  t.like((await probe.ask({ kind: 'whoAmI' }))?.body, {
    identities: [{ scheme: 'ip' }, { user: 'first' }, { user: 'second' }],
  })
  const refused = new Probe(gateways, { credentials: [{ scheme: 'none', auth: '' }] }, 'refused')
  await world.advance(100)
  t.deepEqual(refused.states, ['refused AUTH_FAILED'])
})

test('a request that is too large is refused before it costs the connection', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  const before = probe.ask(create('/a'))
  const data = new Uint8Array(2 ** 20)
  await t.throwsAsync(probe.ask({ kind: 'setData', path: '/a', data, version: -1 }), {
    code: 'BAD_ARGUMENTS',
    message: /1048598 bytes.*1048575/,
  })
  t.deepEqual([(await before)?.err, (await probe.ask(create('/b')))?.err], [0, 0])
})

test('an idle client of a gateway stays alive without any txn', async (t) => {
  const { world, gateways } = await simulated(t)
  const probe = await connected(world, new Probe(gateways))
  const end = world.now + 5 * TIMEOUT_MS
  await world.until(() => !probe.alive || world.now > end)
  t.true(probe.alive)
  t.is(probe.link.lastZxid, probe.link.sessionId)
})

test('after any cut, the lease ends before the ephemerals of the session', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { world, gateways } = await simulated(t, seed)
    const probe = new Probe(gateways, { servers: gateways.servers.slice(0, 1) })
    const zk = await world.join(2)
    await (await connected(world, probe)).ask(create('/e', EPHEMERAL))
    await world.advance(100 + probe.machine.random.integer(TIMEOUT_MS))
    if (seed % 3 === 0) await world.partition([1])
    else if (seed % 3 === 1) probe.machine.isolate()
    else probe.machine.delayMs = { up: TIMEOUT_MS, down: 0 }
    await world.until(() => !zk.existsSync('/e'))
    t.false(probe.alive, `seed ${seed}`)
  }
})

test('the same seed gives the same run', async (t) => {
  const run = async (): Promise<number[]> => {
    const { world, gateways } = await simulated(t, 7)
    const probe = new Probe(gateways)
    const seen: number[] = []
    for (let round = 0; round < 10; round += 1) {
      const answer = (await connected(world, probe)).ask(create(`/${round}`))
      await world.advance(round / 2)
      probe.machine.cut()
      seen.push(Number((await answer)?.zxid ?? 0), world.now)
    }
    return seen
  }
  t.deepEqual(await run(), await run())
})
