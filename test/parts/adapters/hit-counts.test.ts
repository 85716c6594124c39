// The counts and times that the adapters for rate limits report, hit by hit.
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import type { FastifyStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import { world } from '../testing/support.js'

const HOUR_MS = 3_600_000

/**
 * Counts a hit in a window of 10 hours that allows one. Returns the count and the hours that are
 * left.
 */
function hit(store: FastifyStore): Promise<string> {
  return new Promise((resolve, reject) => {
    store.incr(
      'k',
      (error, count) =>
        count ? resolve(`${count.current} ${Math.round(count.ttl / HOUR_MS)}`) : reject(error),
      10 * HOUR_MS,
      1,
    )
  })
}

test('a throttler blocks the first hit beyond its limit, also if the limit then rises', async (t) => {
  const ensemble = await world(t, { size: 1 })
  const store = new ThrottlerStore(await ensemble.join(1, { resume: true }), '/hits')
  const rows = [
    ['a', 1, 30_000, 1, 10, 0],
    ['a', 1, 30_000, 2, 30, 30],
    ['a', 5, 60_000, 6, 30, 30],
    ['b', 1, 0, 1, 10, 0],
    ['b', 1, 0, 2, 10, 10],
  ] as const
  for (const [name, limit, blockMs, totalHits, timeToExpire, timeToBlockExpire] of rows)
    t.deepEqual(await store.increment('k', 9900, limit, blockMs && blockMs - 100, name), {
      totalHits,
      timeToExpire,
      timeToBlockExpire,
      isBlocked: timeToBlockExpire > 0,
    })
  await ensemble.advance(30_000)
  t.like(await store.increment('k', 9900, 1, 1, 'a'), { totalHits: 1, isBlocked: false })
})

test('a throttler passes no more than its limit around the end of a window', async (t) => {
  const ensemble = await world(t, { size: 1 })
  const store = new ThrottlerStore(await ensemble.join(1, { resume: true }), '/hits')
  const passing = async (count: number): Promise<number> => {
    const hits = Array.from({ length: count }, () => store.increment('k', 1000, 5, 1000, 'a'))
    return (await Promise.all(hits)).filter(({ isBlocked }) => !isBlocked).length
  }
  t.is(await passing(1), 1)
  await ensemble.advance(900)
  t.is(await passing(4), 4)
  await ensemble.advance(200)
  t.is(await passing(5), 1)
})

test('a throttler at maxKeys keeps its blocked keys, or refuses new ones', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1, { resume: true })
  const [evicting, refusing] = [true, false].map((evict) => {
    const store = new ThrottlerStore(zk, `/${evict}`, { maxKeys: 2, evict })
    return (key: string) => store.increment(key, HOUR_MS, 1, HOUR_MS, 'a')
  })
  for (const key of 'aabcd') await evicting!(key)
  t.like([await evicting!('a'), await evicting!('b')], [{ isBlocked: true }, { isBlocked: false }])
  for (const key of 'aba') await refusing!(key)
  await t.throwsAsync(refusing!('c'), { code: 'QUOTA_EXCEEDED' })
})

test('a Fastify route counts refused hits with each option, and routes count apart', async (t) => {
  const ensemble = await world(t, { size: 1 })
  const root = new (createStore(await ensemble.join(1, { resume: true }), '/hits'))({})
  const rows: [object, string][] = [
    [{}, '1 10,2 10,3 10,4 10,5 10'],
    [{ ban: 1 }, '1 10,2 10,3 10,4 10,5 10'],
    [{ max: () => 1 }, '1 10,2 10,3 10,4 10,5 10'],
    [{ continueExceeding: true }, '1 10,2 10,3 10,4 10,5 10'],
    [{ exponentialBackoff: true }, '1 10,2 10,3 20,4 40,5 80'],
  ]
  for (const [at, [settings, expected]] of rows.entries()) {
    const store = root.child({
      ...settings,
      routeInfo: { method: 'GET', url: '/', constraints: { host: new RegExp(`h${at}`) } },
    })
    const counts = []
    while (counts.length < 5) counts.push(await hit(store))
    t.is(counts.join(), expected)
  }
  const limits = [1, 2, 1].map((timeWindow) => root.child({ routeInfo: {}, max: 1, timeWindow }))
  t.deepEqual(await Promise.all([root, ...limits].map(hit)), ['1 10', '1 10', '1 10', '2 10'])
})

test('equal Fastify limits count apart, unless each request creates them again', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1, { resume: true })
  const settings = { routeInfo: {}, max: 1, timeWindow: 1 }
  const start = (): FastifyStore[] => {
    const root = new (createStore(zk, '/hits'))({})
    return [root, root.child(settings), root.child(settings)]
  }
  const [[root, login, signup], [, , otherSignup]] = [start(), start()]
  const counts = []
  for (const store of [signup, login, otherSignup]) counts.push(await hit(store!))
  while (counts.length < 5) counts.push(await hit(root!.child({ ...settings, max: 2 })))
  t.deepEqual(counts, ['1 10', '1 10', '2 10', '1 10', '2 10'])
})

test('an adapter refuses hits if its path has two windows in one process', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1, { resume: true })
  const refusal = { code: 'BAD_ARGUMENTS', message: /interval of 1000 ms, not 2000 ms/ }
  const [first, second, reused] = ['/a', '/a', '/b'].map((path) => new RateLimitStore(zk, path))
  for (const store of [first!, reused!]) store.init({ windowMs: 1000 })
  for (const store of [second!, reused!]) store.init({ windowMs: 2000 })
  t.like(await first!.increment('k'), { totalHits: 1 })
  for (const store of [second!, reused!]) await t.throwsAsync(store.increment('k'), refusal)
  t.is(await hit(new (createStore(zk, '/c'))({ timeWindow: 1000 })), '1 10')
  await t.throwsAsync(hit(new (createStore(zk, '/c'))({ timeWindow: 2000 })), refusal)
})

test('a decrement after a reset starts no window of express-rate-limit', async (t) => {
  const ensemble = await world(t, { size: 1 })
  const store = new RateLimitStore(await ensemble.join(1, { resume: true }), '/hits')
  t.like(store, { localKeys: false, prefix: '/hits/' })
  await store.increment('k')
  await store.resetKey('k')
  await store.decrement('k')
  t.is(await store.get('k'), undefined)
})

test('a throttler honours the hits and blocks that are stored as counters', async (t) => {
  const ensemble = await world(t, { size: 1 })
  const zk = await ensemble.join(1, { resume: true })
  // A batch as 0.9.0 writes it.
  const commands = [
    ['add', '["t","busy"]', 2, 10_000, -Number.MAX_SAFE_INTEGER],
    ['set', '["t","blocked"]', 2 ** 50, HOUR_MS, -Number.MAX_SAFE_INTEGER, 0],
  ]
  await zk.create('/hits', '')
  const batch = JSON.stringify({ format: 1, session: 1, seen: '1_1', commands })
  await zk.create('/hits/store-batch-', batch, { sequential: true })
  const store = new ThrottlerStore(zk, '/hits')
  const hitOf = (key: string): Promise<unknown> => store.increment(key, 10_000, 3, 5000, 't')
  t.like(await hitOf('blocked'), { totalHits: 4, isBlocked: true, timeToBlockExpire: 3600 })
  t.like(await hitOf('busy'), { totalHits: 3, isBlocked: false })
  t.like(await hitOf('busy'), { totalHits: 4, isBlocked: true, timeToBlockExpire: 5 })
  await ensemble.advance(11_000)
  t.like(await hitOf('busy'), { totalHits: 1, isBlocked: false })
})
