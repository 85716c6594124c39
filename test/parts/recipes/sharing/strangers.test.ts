// Strangers choose the keys. No stream of them may fill the heap or the state, or lock the other users out.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { RateLimitStore } from '../../../../lib/adapters/express-rate-limit.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import { warningsLike } from '../../../support.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, reasonOf, scene } from '../support.js'

const MIB = 1024 * 1024
const DAY_MS = 86_400_000
const RATE = { limit: 5, interval: 3_600_000 }

process.removeAllListeners('warning')

function limitHeap<S extends Coordinator>(session: S, bytes = 4 * MIB): S {
  session.scope.core.localState.heapBytes = bytes
  return session
}

async function start(t: ExecutionContext, kind: 'replica' | 'client') {
  const given = await simulated(t)
  t.teardown(() => given.client.close())
  const session: Coordinator = limitHeap(kind === 'client' ? given.client : given.other)
  return { ...given, session }
}

/** Calls `use` with new keys until one is refused. Returns the number of those before. */
async function flood(use: (key: string) => Promise<unknown>, keysMax = 20_000): Promise<number> {
  for (let keys = 0; keys < keysMax; keys += 200) {
    const calls = Array.from({ length: 200 }, (_, n) => use(`stranger-${keys + n}`))
    const refused = (await Promise.allSettled(calls)).find(({ status }) => status === 'rejected')
    if (refused?.status !== 'rejected') continue
    if ((refused.reason as { code?: string }).code !== 'QUOTA_EXCEEDED') throw refused.reason
    return keys
  }
  return keysMax
}

// The tests share the count of this thread's heap.
for (const kind of ['replica', 'client'] as const) {
  test.serial(
    `a flood at a ${kind} is refused after a warning, and the others go on`,
    async (t) => {
      const { session } = await start(t, kind)
      const early = warningsLike(
        t,
        /^the keys of \/limits take 1.\d MiB of the heap; their limit is 1.6 MiB/,
      )
      const late = warningsLike(t, /^\/limits is full and refuses new keys/)
      const limiter = new RateLimiter(session, '/limits', RATE)
      await limiter.consume('regular')
      const keys = await flood((key) => limiter.consume(key))
      t.true(keys > 3000 && keys < 5000, `${keys} keys`)
      t.is(await codeOf(limiter.consume('another')), 'QUOTA_EXCEEDED')
      t.deepEqual([(await early()).length, (await late()).length], [1, 1])
      t.like(await limiter.consume('regular'), { allowed: true, remaining: 3 })

      const logins = new Store(session, '/logins')
      await logins.set('regular', 'ada')
      t.true((await flood((key) => logins.set(key, 'guest'))) > 500)
      t.true(await logins.set('regular', 'ada, with a cart'))
      t.like(await limiter.consume('regular'), { allowed: true, remaining: 2 })
      t.true(await new Store(session, '/flags').set('sale', true))
    },
  )

  test.serial(`with \`evict\`, a limiter at a ${kind} forgets its oldest keys`, async (t) => {
    const { world, session } = await start(t, kind)
    const limiter = new RateLimiter(session, '/limits', { ...RATE, evict: true })
    const warnings = warningsLike(t, /^the keys of \/limits take/)
    t.is(await flood((key) => limiter.consume(key), 10_000), 10_000)
    t.regex((await warnings()).join(), /^[^']*new keys replace the oldest ones$/)
    // A process without a limit of its own has the same keys.
    const elsewhere = await new RateLimiter(await world.join(2), '/limits', RATE).ready()
    for (const each of [await limiter.ready(), elsewhere]) {
      const left = [0, 5000, 7000, 9999].map((n) => each.peek(`stranger-${n}`).remaining)
      t.deepEqual(left, [5, 5, 4, 4])
    }
  })
}

test.serial('further hits of strangers do not lock the present users out', async (t) => {
  const { world, session } = await start(t, 'replica')
  const limiter = new RateLimiter(session, '/limits', { ...RATE, limit: 100 })
  await limiter.consume('regular')
  const keys = await flood((key) => limiter.consume(key))
  for (let round = 0; round < 10; round++) {
    await world.advance(10)
    t.is(await flood((key) => limiter.consume(key), keys), keys)
  }
  t.like(await limiter.consume('regular'), { allowed: true })
})

test.serial('limiters that evict leave room for new logins', async (t) => {
  const { session } = await start(t, 'replica')
  const logins = new Store(session, '/logins')
  await flood((key) => logins.set(key, 1), 4000)
  for (const path of ['/first', '/second']) {
    const limiter = new RateLimiter(session, path, { ...RATE, evict: true })
    await flood((key) => limiter.consume(key), 4000)
  }
  t.true(await logins.set('new', 1))
})

test.serial('very many small stores share the limit', async (t) => {
  const { session } = await start(t, 'replica')
  let keys = 0
  for (let n = 0; n < 100; n++) {
    const store = new Store(session, `/tenants/${n}`)
    keys += await flood((key) => store.set(key, 1), 200)
  }
  t.true(keys < 13_000, `${keys} keys`)
})

for (const evict of [false, true]) {
  const title = evict ? 'evicts them all' : 'can clear them'
  test.serial(`a process whose heap is too small for the keys ${title}`, async (t) => {
    const { world, other, client } = await simulated(t)
    t.teardown(() => client.close())
    const large = new Store(other, '/store')
    await flood((key) => large.set(key, 1), 12_000)
    const small = new Store(limitHeap(client, 2 * MIB), '/store', { evict })
    if (evict) await world.advance(2000)
    await Promise.all([evict || small.clear(), small.set('key', 1)])
    t.deepEqual([...(await large.ready()).keys()], ['key'])
  })
}

test.serial('processes that evict at the same time stay within the limit', async (t) => {
  const { sessions } = await scene(t)
  const stores = sessions.map(
    (one) => new Store(limitHeap(one, 12 * MIB), '/cache', { evict: true }),
  )
  await Promise.all(
    stores.map((store, index) => flood((key) => store.set(`${index} ${key}`, 1), 10_000)),
  )
  const { size } = await stores[0]!.ready()
  t.true(size > 5000 && size < 11_000, `${size} keys`)
})

test.serial('large values evict as many small ones as they need', async (t) => {
  const { session } = await start(t, 'replica')
  const cache = new Store(session, '/cache', { evict: true })
  await flood((key) => cache.set(key, 1), 8000)
  for (let n = 0; n < 20; n++) await cache.set(`page ${n}`, 'x'.repeat(200_000))
  t.true(cache.size <= 10 && cache.has('page 19'), `${cache.size} keys`)
})

test.serial('the adapter for limits evicts without `maxKeys`', async (t) => {
  const { session } = await start(t, 'replica')
  const store = new RateLimitStore(session, '/hits', { evict: true })
  t.is(await flood((key) => store.increment(key), 10_000), 10_000)
  t.is(await store.get('stranger-0'), undefined)
})

test.serial('many full stores leave room in the state for other recipes', async (t) => {
  const { world, other } = await simulated(t)
  for (const { view } of insideOf(world).replicas.values())
    Object.defineProperty(view, 'stateLimitBytes', { value: 10 * MIB })
  let bytes = 0
  for (let n = 0; n < 6; n++) {
    const store = new Store(other, `/store-${n}`)
    await flood((key) => store.set(key, 'x'.repeat(200)))
    bytes += 260 * store.size
  }
  t.true(bytes > 2.5 * MIB && bytes < 4 * MIB, `${bytes} bytes`)
})

test.serial('the first refusal by `maxKeys` warns, and does not name the key', async (t) => {
  const { other } = await simulated(t)
  const warnings = warningsLike(t, /is full/)
  const store = new Store(other, '/logins', { maxKeys: 1 })
  await Promise.allSettled(['a', 'secret', 'c'].map((key) => store.set(key, 1)))
  t.deepEqual(await warnings(), ["/logins is full and refuses new keys: 'maxKeys' is 1"])
})

test.serial('keys that do not fit into the heap give an error until they are fewer', async (t) => {
  const { world, other, client } = await simulated(t)
  t.teardown(() => client.close())
  const large = new Store(other, '/store')
  await flood((key) => large.set(key, 1), 12_000)
  const small = new Store(limitHeap(client, 2 * MIB), '/store')
  t.like(await reasonOf(small.set('key', 1)), { code: 'QUOTA_EXCEEDED' })
  t.throws(() => small.get('key'), { message: /raise --max-old-space-size/ })
  t.true(await new Store(client, '/flags').set('sale', true))
  await large.clear()
  await world.advance(10_000)
  await small.ready()
  t.true(await small.set('key', 1))
})

test.serial('reading all values does not keep all of them decoded', async (t) => {
  const { session } = await start(t, 'replica')
  const store = new Store(session, '/store')
  await flood((key) => store.set(key, { list: Array.from({ length: 100 }, () => 0) }), 2000)
  const first = store.get('stranger-0')
  t.is(store.get('stranger-0'), first)
  t.is([...store.values()].length, 2000)
  t.not(store.get('stranger-0'), first)
  t.deepEqual(store.get('stranger-0'), first)
})

test.serial('a limit holds for a year', async (t) => {
  const { other } = await simulated(t)
  const limiter = new RateLimiter(other, '/resets', { limit: 1, interval: 365 * DAY_MS })
  await Promise.all([limiter.consume('ada'), limiter.acquire()])
  t.is(Math.round((await limiter.consume('ada')).retryAfter / DAY_MS), 365)
  t.false(await limiter.tryAcquire())
  t.throws(() => new RateLimiter(other, '/resets', { limit: 1, interval: 367 * DAY_MS }))
})

/** The process of `small` cannot hold the keys, and is cut off. */
async function overflowing(t: ExecutionContext, evict: boolean) {
  const { world, other } = await simulated(t)
  const large = new Store(other, '/store')
  await flood((key) => large.set(key, 1), 12_000)
  const session = limitHeap(await world.join(3, { resume: true }), 2 * MIB)
  await session.sync()
  await world.partition([1, 2], [3])
  return { world, large, small: new Store(session, '/store', { evict }) }
}

test.serial('a `clear` of too many keys deletes nothing after its timeout', async (t) => {
  const { world, large, small } = await overflowing(t, false)
  await world.advance(5000)
  t.like(await reasonOf(small.clear({ timeout: 1000 })), { name: 'TimeoutError' })
  await world.heal()
  await world.advance(10_000)
  t.is(large.size, 12_000)
})

test.serial('a `clear` of too many keys also deletes those that its process lacks', async (t) => {
  const { world, large, small } = await overflowing(t, false)
  await large.set('late', 1)
  await Promise.all([small.clear(), world.heal()])
  t.is((await large.ready()).size, 0)
})

test.serial('a process that evicts all keys spares those that have replaced them', async (t) => {
  const { world, large } = await overflowing(t, true)
  await world.advance(5000)
  await large.clear()
  await large.set('fresh', 1)
  await world.advance(20_000)
  await world.heal()
  await world.advance(15_000)
  t.deepEqual([...large.keys()], ['fresh'])
})

test('an iterator of a store goes on after a `break`', async (t) => {
  const store = new Store((await scene(t)).sessions[0], '/store')
  await Promise.all([store.set('a', 1), store.set('b', 2)])
  const values = store.values()
  const [first] = values
  t.deepEqual([first, ...values], [1, 2])
})
