// A large key set is read and compacted in slices, and its keys stay right meanwhile.
import test from 'ava'
import { RateLimitStore } from '../../../../lib/adapters/express-rate-limit.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { open } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { compact } from '../../../../lib/recipes/log/compaction.js'
import { ReplicaSource } from '../../../../lib/recipes/log/replica-source.js'
import { SharedKeys } from '../../../../lib/recipes/store/shared-keys.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, countReads, scene } from '../support.js'

const KEYS = 12_000

const keysOf = (session: Coordinator): SharedKeys => SharedKeys.of(session, '/s', 'store')
const compacting = (session: Coordinator, kind: 'store' | 'limits' = 'store'): Promise<void> =>
  compact(
    { session, path: '/s', kind, source: new ReplicaSource({ session, path: '/s', kind }) },
    SharedKeys.of(session, '/s', kind).copy,
    undefined,
  )

/** Half of the keys are in a checkpoint, and half in batches. */
async function fill(session: Coordinator): Promise<Store<number>> {
  const store = new Store<number>(session, '/s')
  const write = (first: number): Promise<unknown> =>
    Promise.all(Array.from({ length: KEYS / 2 }, (_, n) => store.set(`key ${first + n}`, n)))
  await write(0)
  await compacting(session)
  await write(KEYS / 2)
  return store
}

/** Returns the most keys that one tick has added while the call was running. */
async function largestSlice(session: Coordinator, call: () => Promise<unknown>): Promise<number> {
  const { copy } = keysOf(session)
  const { clock } = session
  const afterTurn = clock.afterTurn.bind(clock)
  let [size, largest] = [0, 0]
  const record = (): void => {
    largest = Math.max(largest, copy.table.rows.size - size)
    size = copy.table.rows.size
  }
  clock.afterTurn = (run) => afterTurn(() => [record(), run()])
  await call()
  record()
  return size < KEYS ? Infinity : largest
}

const FIRST_CALLS: Record<string, (session: Coordinator) => Promise<unknown>> = {
  'ready()': (session) => new Store(session, '/s').ready(),
  'ready() before another request': (session) =>
    Promise.all([new Store(session, '/s').ready(), session.create('/other')]),
  'a write': (session) => new Store(session, '/s').set('new', 1),
  'the hit of an adapter': (session) => new RateLimitStore(session as never, '/s').increment('new'),
}

for (const [name, call] of Object.entries(FIRST_CALLS)) {
  test(`${name} reads a large store in slices`, async (t) => {
    const { sessions } = await scene(t)
    await fill(sessions[0])
    await sessions[1].sync()
    t.true((await largestSlice(sessions[1], () => call(sessions[1]))) <= 2000)
  })
}

test('a client reads a large store in slices', async (t) => {
  const { client, other } = await simulated(t)
  await fill(other)
  t.true((await largestSlice(client, () => new Store(client, '/s').ready())) <= 2000)
})

test('the time of a slow reading does not count towards a timeout', async (t) => {
  const { sessions } = await scene(t)
  const [zk, reader] = sessions
  await fill(zk)
  await reader.sync()
  reader.clock.afterTurn = (run) => void reader.clock.setTimer(30, run)
  t.is(await new Store(reader, '/s').add('new', 1, { timeout: 100 }), 1)
})

test('a slow reading does not count towards the timeout of an update either', async (t) => {
  const { sessions } = await scene(t)
  const [zk, reader] = sessions
  const shared = await open({ session: reader, timeout: 50 })
  const writer = new Store(zk, '/stores/s')
  await Promise.all(Array.from({ length: KEYS }, (_, n) => writer.set(`key ${n}`, n)))
  await reader.sync()
  const { copy } = SharedKeys.of(reader, writer.path, 'store')
  reader.clock.afterTurn = (run) =>
    void reader.clock.setTimer(copy.table.rows.size < KEYS ? 30 : 1, run)
  t.is(await shared.store('s').update('new', () => 1), 1)
})

test('a hit during the reading keeps its place, and a drain waits for it', async (t) => {
  const { sessions } = await scene(t)
  const store = await fill(sessions[0])
  await sessions[1].sync()
  const hits = new RateLimitStore(sessions[1], '/s')
  const calls = Promise.all([hits.increment('key 5'), hits.get('key 5')])
  await sessions[1].drain()
  t.like(await calls, [{ totalHits: 6 }, { totalHits: 6 }])
  t.is((await store.ready()).get('key 5'), 6)
})

test('a read between two slices shows all keys', async (t) => {
  const { sessions } = await scene(t)
  await fill(sessions[0])
  await sessions[1].sync()
  t.not(keysOf(sessions[1]).copy.load(), undefined)
  t.is(new Store(sessions[1], '/s').size, KEYS)
})

for (const compactions of [0, 1, 5]) {
  test(`a slow reading gets the writes that come meanwhile, through ${compactions} compactions`, async (t) => {
    const { sessions } = await scene(t)
    const [zk, reader] = sessions
    const store = await fill(zk)
    await reader.sync()
    const slices: (() => void)[] = []
    reader.clock.afterTurn = (run) => void slices.push(run)
    const { copy } = keysOf(reader)
    void copy.load()
    for (let round = 0; round < 5; round++) {
      await Promise.all([store.add('sum'), store.delete(`key ${round}`), store.add('key 7000')])
      if (round < compactions) await compacting(zk)
      await reader.sync()
      slices.shift()?.()
    }
    t.is(
      copy.table.rows.size < KEYS / 2 + 1000,
      compactions < 5,
      'it must not begin again for ever',
    )
    t.is(JSON.stringify([...new Store(reader, '/s')]), JSON.stringify([...store]))
  })
}

test('a large store with a damaged batch reports that', async (t) => {
  const { sessions } = await scene(t)
  await fill(sessions[0])
  await sessions[1].create('/s/store-batch-', 'damaged', { sequential: true })
  const store = new Store(sessions[1], '/s')
  t.is(await codeOf(store.set('new', 1)), 'BAD_DATA')
  const reads = countReads(sessions[1])
  const calls = Array.from({ length: 20 }, () => codeOf(store.set('new', 1)))
  t.is(reads.stop(), 0, 'a call must not read all keys again')
  t.deepEqual(new Set(await Promise.all(calls)), new Set(['BAD_DATA']))
})

test('a checkpoint has the keys of its moment, although they change while it is written', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, reader] = sessions
  const store = await fill(zk)
  const options = { limit: 100, interval: 3_600_000 }
  const limiter = new RateLimiter(zk, '/s', options)
  await Promise.all(Array.from({ length: KEYS }, (_, n) => limiter.consume(`key ${n}`)))
  const last = `key ${KEYS - 1}`
  const writing = Promise.all([compacting(zk), compacting(zk, 'limits')])
  await world.until(() => zk.existsSync('/s/limits-compacting') !== null)
  await Promise.all([store.add(last), limiter.consume(last)])
  await writing
  await reader.sync()
  t.is(new Store(reader, '/s').get(last), KEYS / 2)
  t.is(new RateLimiter(reader, '/s', options).peek(last).remaining, 98)
})
