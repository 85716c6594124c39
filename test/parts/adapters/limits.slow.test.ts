/**
 * The stores for rate limits: calls that nobody awaits, and hits beyond the limit that matter
 * later.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import type { FastifyStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { simulated } from '../client/simulated.js'
import { scene } from '../recipes/support.js'

const HOUR_MS = 3_600_000

async function fastifyStore(t: ExecutionContext): Promise<FastifyStore> {
  const { sessions } = await scene(t)
  return new (createStore(sessions[0], '/limits'))({})
}

/** Makes the calls one after the other, and returns the count after the last. */
async function countAfter(store: FastifyStore, calls: string, max = 1): Promise<unknown> {
  let current: unknown
  for (const name of calls.split(' ') as ('incr' | 'decr' | 'read')[]) {
    current = await new Promise((resolve) => {
      store[name]('key', (error, count) => resolve(error ?? count?.current), HOUR_MS, max)
    })
  }
  return current
}

for (const method of ['decrement', 'resetKey', 'resetAll'] as const) {
  test(`the next hit does not overtake ${method}`, async (t) => {
    const store = new RateLimitStore((await scene(t)).sessions[0], '/limits')
    store.init({ windowMs: HOUR_MS })
    await store.increment('key')
    const [, hits] = await Promise.all([store[method]('key'), store.increment('key')])
    t.is(hits.totalHits, 1)
  })
}

test('routes that differ only in their constraints have their own counts', async (t) => {
  const store = await fastifyStore(t)
  for (const constraints of [undefined, { host: 'a' }, { host: /b/ }, { host: /c/ }]) {
    const route = store.child({ routeInfo: { method: 'GET', url: '/', constraints } })
    t.is(await countAfter(route, 'incr'), 1)
  }
})

test('a read shows the hits of a banned key', async (t) => {
  const store = (await fastifyStore(t)).child({ ban: 1 })
  t.is(await countAfter(store, 'incr incr incr incr incr read'), 5)
})

test('refunds of refused hits free no place', async (t) => {
  t.is(await countAfter(await fastifyStore(t), 'incr decr incr incr decr incr decr'), 1)
})

test('a hit that one maximum has refused counts for a greater one', async (t) => {
  const store = (await fastifyStore(t)).child({ max: () => 1 })
  await countAfter(store, 'incr incr incr')
  t.is(await countAfter(store, 'incr', 5), 4)
})

test('a decrement of a key without hits does not take back the next hit', async (t) => {
  const store = new RateLimitStore((await scene(t)).sessions[0], '/limits')
  await Promise.all([store.decrement('key'), store.increment('key')])
  t.like(await store.get('key'), { totalHits: 1 })
})

for (const method of ['resetKey', 'resetAll', 'decrement'] as const) {
  test(`${method} does not overtake a hit that waits behind a decrement`, async (t) => {
    const store = new RateLimitStore((await scene(t)).sessions[0], '/limits')
    await Promise.all([store.decrement('key'), store.increment('key'), store[method]('key')])
    t.is((await store.get('key'))?.totalHits ?? 0, 0)
    await Promise.all([store.decrement('key'), store[method]('key'), store.increment('key')])
    t.is((await store.get('key'))?.totalHits, 1)
  })
}

test('many decrements of a key without hits delay its next hit by one sync', async (t) => {
  const { world, machine, client } = await simulated(t)
  const store = new RateLimitStore(client, '/limits')
  await store.increment('other')
  machine.delayMs = { up: 20, down: 20 }
  const begun = world.now
  const decrements = Array.from({ length: 300 }, () => store.decrement('key'))
  t.like(await store.increment('key'), { totalHits: 1 })
  t.true(world.now - begun < 10 * 40, `${world.now - begun} ms`)
  await Promise.all(decrements)
})

test('a decrement that follows a reset loses no later hit', async (t) => {
  const { world, sessions } = await scene(t)
  const store = new RateLimitStore(sessions[0], '/limits')
  const calls = [
    'decrement',
    'increment',
    'resetKey',
    'decrement',
    'increment',
    'increment',
  ] as const
  await Promise.all(calls.map((method) => store[method]('key')))
  await world.advance(50)
  t.like(await store.get('key'), { totalHits: 2 })
})

for (const reset of ['resetKey', 'resetAll'] as const) {
  test(`a decrement too many leaves no hit after ${reset}`, async (t) => {
    const store = new RateLimitStore((await scene(t)).sessions[0], '/limits')
    await store.increment('key')
    await Promise.all([store.decrement('key'), store.decrement('key'), store[reset]('key')])
    t.is((await store.get('key'))?.totalHits ?? 0, 0)
  })
}
