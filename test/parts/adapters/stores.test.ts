/**
 * The adapters over `Store`, on an ensemble in memory. A process that is cut off shows whether a
 * read can be stale.
 */
import fastifyRateLimit from '@fastify/rate-limit'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { rateLimit as expressRateLimit } from 'express-rate-limit'
import { fastify } from 'fastify'
import { Keyv } from 'keyv'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import type { Session } from '../../../lib/index.js'
import { Store } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'

type World = Awaited<ReturnType<typeof ensemble>>

const HOUR_MS = 3_600_000

/** The sessions are those of the replicas 1 and 2. */
async function start(t: ExecutionContext): Promise<[Session, Session, World]> {
  const world = await ensemble({ size: 1, observers: 1, seed: 1 })
  t.teardown(() => world.close())
  return [await world.join(1, { resume: true }), await world.join(2, { resume: true }), world]
}

function loginFor(ms: number, name = 'ada'): object {
  return { name, cookie: { expires: new Date(Date.now() + ms) } }
}

/** Counts the writes that the ensemble commits while `work` runs. */
async function writesOf(zk: Session, work: () => Promise<unknown>): Promise<number> {
  const nextZxid = async (): Promise<number> => (await zk.setData('/', '')).mzxid
  const before = await nextZxid()
  await work()
  return (await nextZxid()) - before - 1
}

test('a process that lags reads the newest login and the newest key', async (t) => {
  const [a, b, world] = await start(t)
  const [near, far] = [new SessionStore(a, '/logins'), new SessionStore(b, '/logins')]
  const keyvOf = (zk: Session, consistency?: 'local'): Keyv =>
    new Keyv(new KeyvStore(zk, '/k', { consistency }))
  await near.set('old', loginFor(HOUR_MS))
  t.like(await far.get('old'), { name: 'ada' })
  await world.partition([1], [2])
  await Promise.all([
    near.set('new', loginFor(HOUR_MS)),
    near.destroy('old'),
    keyvOf(a).set('k', 1),
  ])
  t.is(await keyvOf(b, 'local').get('k'), undefined)
  const reads = Promise.all([far.get('new'), far.get('old'), keyvOf(b).get('k')])
  await world.heal()
  t.like(await reads, [{ name: 'ada' }, null, 1])
})

test('a call without a leader ends with a TimeoutError', async (t) => {
  const [, b, world] = await start(t)
  await world.kill(1)
  const reading = new SessionStore(b, '/logins', { timeout: 500 }).get('id')
  await t.throwsAsync(reading, { name: 'TimeoutError', message: /\/logins .* 500 ms/, any: true })
})

test('a call that times out in an outage is never sent, and calls work again after it', async (t) => {
  const [, b, world] = await start(t)
  const logins = new SessionStore(b, '/logins', { timeout: 100 })
  await world.partition([1], [2])
  const burst = (): Promise<unknown> =>
    Promise.allSettled(
      Array.from({ length: 1000 }, (_, n) => logins.set(`${n}`, loginFor(HOUR_MS))),
    )
  await burst()
  await t.throwsAsync(logins.set('late', loginFor(HOUR_MS)), { name: 'TimeoutError', any: true })
  await world.heal()
  await world.advance(3000)
  t.like(await logins.get('999'), { name: 'ada' })
  t.is(await logins.get('late'), null)
})

test('a read and an early touch cost no write', async (t) => {
  const [a] = await start(t)
  const logins = new SessionStore(a, '/logins')
  await logins.set('id', loginFor(24 * HOUR_MS))
  const many = (call: () => Promise<unknown>) => () => Promise.all(Array.from({ length: 50 }, call))
  t.is(
    await writesOf(
      a,
      many(() => logins.get('id')),
    ),
    0,
  )
  t.is(
    await writesOf(
      a,
      many(() => logins.touch('id', loginFor(24 * HOUR_MS))),
    ),
    0,
  )
})

test('a login ends with its cookie or its ttl, and touches prolong it', async (t) => {
  const [a, , world] = await start(t)
  const logins = new SessionStore(a, '/logins', { ttl: 100_000 })
  await logins.set('touched', loginFor(100_000))
  await logins.set('idle', loginFor(100_000))
  await logins.set('browser', { cookie: { expires: null } })
  await logins.set('past', loginFor(-1))
  t.is(await logins.length(), 3)
  await logins.touch('touched', loginFor(HOUR_MS))
  await world.advance(101_000)
  t.deepEqual(
    (await logins.all()).map(({ id }) => id),
    ['touched'],
  )
  // A save of what was read must keep the time that the touch has added.
  const { cookie } = await logins.get('touched')
  t.true(Date.parse(cookie.expires) - Date.now() > HOUR_MS / 2)
  await logins.clear()
  t.is(await logins.length(), 0)
})

test('without a callback, each call of the session store returns a promise', async (t) => {
  const store = new SessionStore((await start(t))[0], '/logins', { maxKeys: 2 })
  for (const id of ['a', 'b']) await store.set(id, { cookie: {} })
  await t.throwsAsync(store.set('c', {}), { code: 'QUOTA_EXCEEDED' })
  await store.touch('a', {})
  await store.destroy('b')
  t.deepEqual(
    [await store.get('a'), await store.length(), await store.all()],
    [{ cookie: {} }, 1, [{ cookie: {}, id: 'a' }]],
  )
  await store.clear()
  t.deepEqual([await store.get('a'), await store.all()], [null, []])
})

test('a touch undoes neither a concurrent change nor a logout', async (t) => {
  const [a, b] = await start(t)
  const [slow, quick] = [new SessionStore(a, '/logins'), new SessionStore(b, '/logins')]
  await quick.set('id', loginFor(HOUR_MS, 'new'))
  await slow.touch('id', loginFor(2 * HOUR_MS, 'old'))
  t.like(await quick.get('id'), { name: 'new' })
  await quick.destroy('id')
  await slow.touch('id', loginFor(3 * HOUR_MS, 'old'))
  t.is(await quick.get('id'), null)
})

test('at maxKeys a login is refused, and a cache evicts', async (t) => {
  const [a] = await start(t)
  const logins = new SessionStore(a, '/logins', { maxKeys: 1 })
  await logins.set('first', loginFor(HOUR_MS))
  await t.throwsAsync(logins.set('second', loginFor(HOUR_MS)), { code: 'QUOTA_EXCEEDED' })
  const keyv = new Keyv(new KeyvStore(a, '/k', { maxKeys: 2 }))
  for (const key of ['x', 'y', 'z']) await keyv.set(key, key)
  t.deepEqual(await keyv.get(['x', 'y', 'z']), [undefined, 'y', 'z'])
})

test('Keyv keeps namespaces apart without prefixes, and its keys expire in the store', async (t) => {
  const [a, b, world] = await start(t)
  const keyvOf = (zk: Session, namespace: string): Keyv => {
    return new Keyv({ store: new KeyvStore(zk, '/k'), namespace, useKeyPrefix: false })
  }
  await keyvOf(a, 'x').set('a:b', Buffer.of(1))
  await keyvOf(a, 'x').set('brief', 1, 50_000)
  await keyvOf(a, 'x:a').set('b', 2)
  await keyvOf(b, 'x:a').clear()
  await world.advance(51_000)
  const left: unknown[] = []
  for await (const entry of keyvOf(b, 'x').iterator!(undefined)) left.push(entry)
  t.deepEqual(left, [['a:b', Buffer.of(1)]])
  t.false(await keyvOf(b, 'x:a').has('b'))
})

test('hits above the limit are counted, and the next window is free', async (t) => {
  const [a, , world] = await start(t)
  const store = new RateLimitStore(a, '/limits')
  expressRateLimit({ store, windowMs: 60_000, limit: 2, validate: false })
  const hit = async (): Promise<number> => (await store.increment('key')).totalHits
  t.deepEqual([await hit(), await hit(), await hit(), await hit()], [1, 2, 3, 4])
  await world.advance(60_000)
  t.is(await hit(), 1)
})

test('hits that are taken back were counted, and a count never stays below zero', async (t) => {
  const [a, b] = await start(t)
  const [one, other] = [new RateLimitStore(a, '/limits'), new RateLimitStore(b, '/limits')]
  one.init({ windowMs: HOUR_MS })
  await one.increment('key')
  for (let refused = 0; refused < 3; refused += 1) {
    t.is((await one.increment('key')).totalHits, 2)
    await one.decrement('key')
  }
  await Promise.all([one, one, other, other].map((store) => store.decrement('key')))
  await one.decrement('absent')
  t.is(await other.get('absent'), undefined)
  for (const totalHits of [1, 2]) t.like(await one.increment('key'), { totalHits })
  await other.resetKey('key')
  t.is(await one.get('key'), undefined)
})

test('a flood of other keys frees no blocked key', async (t) => {
  const [a] = await start(t)
  const store = new RateLimitStore(a, '/limits', { maxKeys: 20, evict: true })
  for (let hit = 0; hit < 3; hit += 1) await store.increment('blocked')
  await Promise.all(Array.from({ length: 200 }, (_, n) => store.increment(`${n}`)))
  t.like(await store.increment('blocked'), { totalHits: 4 })
  t.is(new Store(a, '/limits').size, 20)
})

test('keys of any length and type are counted apart', async (t) => {
  const [a] = await start(t)
  const store = new RateLimitStore(a, '/limits')
  const long = 'x'.repeat(5000)
  const keys = [`${long}a`, `${long}b`, `${long}a`, 7, '7', ''] as string[]
  const hits = await Promise.all(keys.map((key) => store.increment(key)))
  t.deepEqual(
    hits.map(({ totalHits }) => totalHits),
    [1, 1, 2, 1, 2, 1],
  )
})

test("Fastify's routes, bans and longer windows work as with its own store", async (t) => {
  const [a] = await start(t)
  const routes = {
    '/global': undefined,
    '/own': { max: 2 },
    '/ban': { ban: 2 },
    '/continue': { continueExceeding: true },
    '/backoff': { exponentialBackoff: true },
  }
  const answersOf = async (options: object): Promise<string[]> => {
    const app = fastify()
    await app.register(fastifyRateLimit, { max: 1, timeWindow: 10 * HOUR_MS, ...options })
    for (const [url, rateLimit] of Object.entries(routes))
      app.get(url, rateLimit === undefined ? {} : { config: { rateLimit } }, () => 'passed')
    const limit = app.createRateLimit({ max: 5 })
    app.get('/manual', { config: { rateLimit: false } }, async (request) => {
      const calls = [{}, {}, { refund: true }, { increment: false }]
      const results = []
      for (const call of calls) results.push(await limit(request, call))
      return results.map((result) => 'remaining' in result && result.remaining)
    })
    const answers = [(await app.inject('/manual')).body]
    for (const url of Object.keys(routes)) {
      for (let hit = 0; hit < 5; hit += 1) {
        const { statusCode, headers } = await app.inject(url)
        const hours = Math.round(Number(headers['x-ratelimit-reset']) / 3600)
        answers.push(`${url} ${statusCode} ${hours}`)
      }
    }
    return answers
  }
  const answers = await answersOf({ store: createStore(a, '/limits') })
  t.deepEqual(answers, await answersOf({}))
  for (const answer of ['[4,3,4,4]', '/ban 403 10', '/backoff 429 80'])
    t.true(answers.includes(answer), answer)
})

test('wrong arguments are refused at once, and a failed join reaches each call', async (t) => {
  const [a] = await start(t)
  const code = 'BAD_ARGUMENTS'
  t.throws(() => new KeyvStore({} as Session, '/k'), { code })
  t.throws(() => new RateLimitStore(a, 'limits'), { code })
  t.throws(() => new RateLimitStore(Promise.resolve(a), '/limits/'), { code })
  // A promise may give the result of `open`, which takes a name.
  await t.throwsAsync(new RateLimitStore(Promise.resolve(a), 'limits').increment('key'), { code })
  t.throws(() => new SessionStore(a, '/logins', { ttl: 0 }), { code })
  t.throws(() => createStore(a, '/limits', { prefix: 'x' } as object), { code })
  const store = new RateLimitStore(Promise.reject(new Error('not joined')), '/limits')
  await t.throwsAsync(store.increment('key'), { message: 'not joined' })
})

test('Keyv writes many keys and deletes one, and a rate limiter forgets all keys', async (t) => {
  const [a, b] = await start(t)
  const [near, far] = [new Keyv(new KeyvStore(a, '/k')), new Keyv(new KeyvStore(b, '/k'))]
  await near.setMany([
    { key: 'x', value: 1 },
    { key: 'y', value: 2 },
  ])
  t.deepEqual([await near.delete('x'), await near.delete('x')], [true, false])
  t.deepEqual(await far.getMany(['x', 'y']), [undefined, 2])
  const limits = new RateLimitStore(a, '/limits')
  limits.init({ windowMs: HOUR_MS })
  await limits.increment('key')
  await limits.resetAll()
  t.is((await limits.increment('key')).totalHits, 1)
})

test('Keyv takes keys of any length, and finds stored keys that have no hash', async (t) => {
  const [a, b] = await start(t)
  const storeOf = (zk: Session, namespace: string): KeyvStore =>
    Object.assign(new KeyvStore(zk, '/k'), { namespace })
  const [writer, reader, other] = [storeOf(a, 'x'), storeOf(b, 'x'), storeOf(a, 'y')]
  const longest = 'k'.repeat(1020)
  await new Store(a, '/k').set(`"x" ${longest}`, 'old')
  const entries: [string, unknown][] = [
    [`${longest}a`, 'text'],
    [`${longest}\uD800`, Buffer.of(1)],
    [`${longest}\uD801`, null],
    ['k'.repeat(100_000), { base64: 'a field' }],
  ]
  for (const [key, value] of entries) await writer.set(key, value)
  await other.set(`${longest}a`, 'other')
  entries.unshift([longest, 'old'])
  t.deepEqual(
    await reader.getMany(entries.map(([key]) => key)),
    entries.map(([, value]) => value),
  )
  const listed: unknown[] = []
  for await (const entry of reader.iterator()) listed.push(entry)
  t.deepEqual(listed, entries)
  t.deepEqual([await reader.delete(`${longest}a`), await reader.has(`${longest}a`)], [true, false])
  await t.throwsAsync(writer.set(`${longest}a`, undefined), { code: 'BAD_ARGUMENTS' })
  await reader.clear()
  t.is((await new Store(a, '/k').ready()).size, 1)
  t.is(await other.get(`${longest}a`), 'other')
})
