/** The rows of the cost table for stores, rate limiters and the adapters that are built on them. */
import { strict as assert } from 'node:assert'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import type { Coordinator } from '../../../lib/index.js'
import { RateLimiter, Store } from '../../../lib/recipes/index.js'
import { called, collect } from '../stage.js'
import type { Bench, Scenario } from './scenario.js'

const HOUR_MS = 3_600_000
const VALUE = 'v'.repeat(100)
const RATE = { limit: 5, interval: HOUR_MS }

function stores(state: 'permanent' | 'expiring' | 'expired' | 'full cache'): Scenario {
  return async ({ world, zk, shared, other, names, fill, ...rows }) => {
    const one = (calls: string, run: () => unknown) => rows.one(`${calls}: ${state} keys`, run)
    const all = (calls: string, run: () => unknown) => rows.all(`${calls}: ${state} keys`, run)
    const options = {
      permanent: {},
      expiring: { ttl: HOUR_MS },
      expired: {},
      'full cache': { maxKeys: names.length, evict: true },
    }[state]
    const key = names[names.length / 2]!
    const writer = new Store(other, '/stores/keys', options)
    const ttl = state === 'expired' ? { ttl: 10_000 } : {}
    const refill = () => fill((name) => writer.set(name, VALUE, ttl))
    await refill()
    const store = new Store(zk, '/stores/keys', options)
    const named = shared.store('keys', options)
    await all('Store.{constructor,ready}', () => store.ready())
    await all('Shared.store', () => named.has(key))
    if (state === 'expired') {
      await world.until(() => !store.has(names.at(-1)!))
      await one('Store.{has,size}', () => [store.has(key), store.size])
    } else await one('Store.size', () => assert.equal(store.size, names.length))
    const listener = (): void => undefined
    await one('Store.{on,off}', () => store.on('change', listener).off('change', listener))
    for (const [owner, calls] of [
      ['Store', store],
      ['SharedStore', named],
    ] as const) {
      await one(`${owner}.{get,has,entry}`, () =>
        Promise.all([key, 'absent'].flatMap((k) => [calls.get(k), calls.has(k), calls.entry(k)])),
      )
      await all(`${owner}.{keys,entries}`, async () => [
        ...(await calls.keys()),
        ...(await calls.entries()),
      ])
      // The first write after an expiry removes the expired keys, each of them once.
      if (state === 'expired' && owner === 'Store')
        await all('Store.set', () => store.set('first', 1))
      await one(`${owner}.{set,touch}`, async () => {
        await calls.set(owner, VALUE)
        await calls.set(key, VALUE)
        await calls.touch(key, { ttl: HOUR_MS })
      })
      await one(`${owner}.add`, () => calls.add('sum', 1))
      await one(`${owner}.update`, () => calls.update(key, () => 'new'))
      await one(`${owner}.delete`, () => calls.delete(owner))
      if (owner === 'Store') await one('SharedStore.onChange', () => named.onChange(listener))
    }
    await one('SharedStore.getOrLoad', () =>
      Promise.all([key, 'loaded'].map((k) => named.getOrLoad(k, () => VALUE))),
    )
    await all('Store.{values,[Symbol.iterator]}', () => [...store.values(), ...store])
    await all('Store.clear', () => store.clear())
    if (state !== 'permanent') return
    await all('SharedStore.set', () => fill((name) => named.set(name, VALUE)))
    await all('SharedStore.clear', () => named.clear())
    await one('Store.{close,[Symbol.asyncDispose]}', () => store[Symbol.asyncDispose]())
  }
}

export const permanentKeys: Scenario = stores('permanent')
export const expiringKeys: Scenario = stores('expiring')
export const expiredKeys: Scenario = stores('expired')
export const fullCache: Scenario = stores('full cache')

export async function limits({ zk, shared, other, names, fill, one, all }: Bench): Promise<void> {
  const writer = new RateLimiter(other, '/limits/api', RATE)
  await fill((name) => writer.consume(name))
  const [limiter, named] = [new RateLimiter(zk, '/limits/api', RATE), shared.limit('api', RATE)]
  await all('RateLimiter.{constructor,ready}', () => limiter.ready())
  await all('Shared.limit', () => named.peek('absent'))
  for (const [owner, calls] of [
    ['RateLimiter', limiter],
    ['SharedLimit', named],
  ] as const) {
    const key = names[calls === limiter ? 0 : 1]!
    await one(`${owner}.consume: a new key`, () => calls.consume(owner))
    await one(`${owner}.consume: allowed`, () => calls.consume(key, RATE.limit - 1))
    await one(`${owner}.consume: refused`, () => calls.consume(key))
    await one(`${owner}.peek`, () => calls.peek(key))
    await one(`${owner}.refund`, () => calls.refund(key))
    await one(`${owner}.reset`, () => calls.reset(key))
  }
  // The others are the permits that were given out in the present interval.
  const rate = { limit: 10 * names.length, interval: HOUR_MS }
  const busy = new RateLimiter(other, '/permits', rate)
  await fill(() => busy.acquire())
  const permits = new RateLimiter(zk, '/permits', rate)
  await one('RateLimiter.acquire', () => permits.acquire())
  await one('RateLimiter.tryAcquire', () => permits.tryAcquire())
}

export async function keyv({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const key = names[0]!
  const writer = new KeyvStore(other, '/keyv')
  await fill((name) => writer.set(name, VALUE, HOUR_MS))
  const store = new KeyvStore(zk, '/keyv')
  await all('KeyvStore.constructor', async () => assert.equal(await store.get(key), VALUE))
  await one('KeyvStore.{get,has}', () => Promise.all([store.get(key), store.has('absent')]))
  await one('KeyvStore.{getMany,hasMany}', () =>
    Promise.all([store.getMany([key]), store.hasMany([key])]),
  )
  await one('KeyvStore.set', () => store.set('new', VALUE))
  await one('KeyvStore.delete', () => store.delete(key))
  await all('KeyvStore.setMany', () =>
    store.setMany(names.map((name) => ({ key: name, value: VALUE }))),
  )
  await all('KeyvStore.iterator', () => collect(store.iterator()))
  await all('KeyvStore.clear', () => store.clear())
}

export async function logins({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const id = names[0]!
  const login = { name: VALUE, cookie: {} }
  const writer = new SessionStore(other, '/logins')
  await fill((name) => called((done) => writer.set(name, login, done)))
  const store = new SessionStore(zk, '/logins')
  await all('SessionStore.{constructor,length}', async () => {
    assert.equal(await called((done) => store.length(done)), names.length)
  })
  const found = await one('SessionStore.get', () => called<object>((done) => store.get(id, done)))
  await one('SessionStore.createSession', () => store.createSession({ sessionID: id }, found))
  await one('SessionStore.set', () => called((done) => store.set('new', login, done)))
  await one('SessionStore.touch', () => called((done) => store.touch(id, login, done)))
  await one('SessionStore.destroy', () => called((done) => store.destroy(id, done)))
  await all('SessionStore.all', () => called((done) => store.all(done)))
  await all('SessionStore.clear', () => called((done) => store.clear(done)))
}

function hitsOf(session: Coordinator, path: string): RateLimitStore {
  const store = new RateLimitStore(session, path)
  store.init({ windowMs: HOUR_MS })
  return store
}

export async function hits({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const key = names[0]!
  const writer = hitsOf(other, '/express')
  await fill((name) => writer.increment(name))
  const store = hitsOf(zk, '/express')
  await all('RateLimitStore.{constructor,init}', () => store.get(key))
  for (const call of ['increment', 'get', 'decrement', 'resetKey'] as const)
    await one(`RateLimitStore.${call}`, (): unknown => store[call](key))
  await all('RateLimitStore.resetAll', () => store.resetAll())

  const [first, second] = [other, zk].map((session) => new (createStore(session, '/fastify'))({}))
  await fill((name) => called((done) => first!.incr(name, done, HOUR_MS, RATE.limit)))
  await all('createStore', () => called((done) => second!.read(key, done)))
  await one('FastifyStore.incr', () =>
    called((done) => second!.incr(key, done, HOUR_MS, RATE.limit)),
  )
  await one('FastifyStore.read', () => called((done) => second!.read(key, done)))
  await one('FastifyStore.decr', () => called((done) => second!.decr(key, done)))
  await one('FastifyStore.child', () => {
    const route = second!.child({ routeInfo: { method: 'GET', url: '/' } })
    return called((done) => route.incr(key, done, HOUR_MS, RATE.limit))
  })

  const [filler, throttler] = [other, zk].map((session) => new ThrottlerStore(session, '/nest'))
  const hit = (at: ThrottlerStore, name: string) => at.increment(name, HOUR_MS, 2, HOUR_MS, 'a')
  await fill((name) => hit(filler!, name))
  await all('ThrottlerStore.constructor', () => hit(throttler!, names[1]!))
  await one('ThrottlerStore.increment: counted', () => hit(throttler!, key))
  await one('ThrottlerStore.increment: blocked', () => hit(throttler!, key))
}
