// The adapters over `Store` at the limits of their arguments, and their errors and warnings. The
// tests are serial, because they stop `Date.now` and count warnings.
import { replace } from '../../fake-process.js'
import { promisify } from 'node:util'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { Backend, isLostInOutage, storeTtlOf } from '../../../lib/adapters/backend.js'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { loadPeer, withPeer } from '../../../lib/adapters/peer.js'
import type { Foreign } from '../../../lib/adapters/peer.js'
import { TTL_MS_MAX } from '../../../lib/core/protocol/retention.js'
import { Store } from '../../../lib/recipes/index.js'
import { warningsLike } from '../../support.js'
import { world as worldOf } from '../testing/support.js'

const test = ava.serial

const NOW = 1_800_000_000_000
const DAY_MS = 86_400_000
const TIMEOUT = { name: 'TimeoutError', any: true } as const

process.removeAllListeners('warning')

/** `near` is the session of the leader, and `stored` reads the store at `/s` there. */
async function start(t: ExecutionContext) {
  replace(t, Date, 'now', () => NOW)
  const world = await worldOf(t, { size: 1, observers: 1 })
  const [near, far] = [await world.join(1), await world.join(2, { resume: true })]
  const stored = await new Store<Foreign>(near, '/s').ready()
  const secondsOf = (key: string): number => Math.round((stored.entry(key)?.ttl ?? 0) / 1000)
  const outage = async (during: () => Promise<unknown>): Promise<void> => {
    await world.partition([1], [2])
    await world.advance(5000)
    await during()
    await world.heal()
    await world.advance(5000)
  }
  return { near, far, stored, secondsOf, outage }
}

function call(object: Foreign, method: string, ...args: unknown[]): Promise<Foreign> {
  return promisify(object[method]).apply(object, args)
}

test('a missing peer is named with its entry point, and one that `require` refuses is imported', async (t) => {
  const missing = (entry: string): { code: string; message: string } => ({
    code: 'INSTALLATION',
    message: `vivarium/${entry} needs the package ./absent, which is not installed. A bundler must leave vivarium out (mark it as external)`,
  })
  t.like(
    t.throws(() => loadPeer('./absent'), missing('adapters/./absent')),
    { cause: { code: 'MODULE_NOT_FOUND' } },
  )
  t.throws(() => withPeer('./absent', 'entry', String), missing('entry'))
  t.throws(() => loadPeer('ava/absent'), { code: 'ERR_PACKAGE_PATH_NOT_EXPORTED' })
  const failingOnce = (code?: string): unknown =>
    withPeer('express-session', 'entry', (peer) => {
      if ('default' in peer) return typeof peer.default
      throw Object.assign(new Error(), { code })
    })
  t.is(await failingOnce('ERR_REQUIRE_ESM'), 'function')
  t.throws(() => failingOnce('OTHER'), { code: 'OTHER' })
})

test('a wrong option of a store is refused with its name', (t) => {
  const session = new Promise<never>(() => undefined)
  const rows = [
    [
      SessionStore,
      { timeout: 0 },
      { timeout: 2 ** 31 },
      { maxKeys: 1.5 },
      { ttl: 0 },
      { evict: true },
    ],
    [RateLimitStore, { evict: 1 }, { ttl: 1 }],
    [KeyvStore, { evict: 1 }, { ttl: 1 }, { sync: false }],
  ] as const
  for (const [Class, ...wrong] of rows) {
    t.notThrows(() => new Class(session, 'name', { timeout: 2 ** 31 - 1, maxKeys: 1 }))
    t.throws(() => new Class(session, 7 as never), { code: 'BAD_ARGUMENTS' })
    for (const options of wrong)
      t.throws(() => new Class(session, '/s', options as never), {
        code: 'BAD_ARGUMENTS',
        message: new RegExp(`['"]${Object.keys(options)[0]}['"]`),
      })
  }
  t.deepEqual([-1, 1.1, Infinity].map(storeTtlOf), [1, 2, TTL_MS_MAX])
})

test('only a write whose outcome a timeout has left unknown fails with that timeout', async (t) => {
  const backend = new Backend((await start(t)).near, '/s')
  const late = new DOMException('late', 'TimeoutError')
  const rows = [
    ['OUTCOME_UNKNOWN', late, true, true],
    ['OUTCOME_UNKNOWN', new Error('killed'), false, true],
    ['NO_AUTH', late, false, false],
  ] as const
  for (const [code, cause, isReplaced, isLost] of rows) {
    const error = Object.assign(new Error('failed', { cause }), { code })
    t.is(
      await backend.run(() => Promise.reject(error)).catch((thrown: unknown) => thrown),
      isReplaced ? cause : error,
    )
    t.is(isLostInOutage(error), isLost)
  }
})

test('a login is read as a deep copy, and lives for a day unless its cookie has a date', async (t) => {
  const { near, secondsOf } = await start(t)
  const logins = new SessionStore(near, '/s')
  const text = '{"list":[{"a":[1]},null,"b"],"__proto__":{"c":null},"cookie":{"expires":null}}'
  await call(logins, 'set', 'id', JSON.parse(text))
  for (let round = 0; round < 2; round++) {
    const login = await call(logins, 'get', 'id')
    t.is(JSON.stringify(login), text)
    login.list[0].a.push(login.list.pop())
  }
  t.is(secondsOf('id'), 86_400)
  await call(logins, 'set', 'id', { cookie: { expires: new Date(NOW) } })
  t.is(await call(logins, 'get', 'id'), null)
})

test('a touch is written if it moves the expiry by 1 % or by a minute, in either direction', async (t) => {
  const { near, secondsOf } = await start(t)
  const logins = new SessionStore(near, '/s')
  const rows = [
    [1_000_000, 9000, false],
    [1_000_000, 11_000, true],
    [1_000_000, -11_000, true],
    [DAY_MS, 59_000, false],
    [DAY_MS, 61_000, true],
  ] as const
  for (const [ttl, movedMs, isWritten] of rows) {
    await call(logins, 'set', 'id', { cookie: { expires: new Date(NOW + ttl) } })
    await call(logins, 'touch', 'id', { cookie: { expires: new Date(NOW + ttl + movedMs) } })
    t.is(secondsOf('id'), (isWritten ? ttl + movedMs : ttl) / 1000)
  }
})

test('a limiter reports the end of a window, and stores a key whole up to 200 characters', async (t) => {
  const { near, stored, secondsOf } = await start(t)
  const limits = new RateLimitStore(near, '/s')
  const key = 'k'.repeat(200)
  for (const each of [key, `${key}x`]) await limits.increment(each)
  const { totalHits, resetTime } = (await limits.get(key))!
  t.deepEqual([totalHits, Math.round((resetTime.getTime() - NOW) / 1000)], [1, 60])
  t.deepEqual(
    [...stored.keys()].map((each) => each.startsWith(key) && each.length),
    [200, 243],
  )
  await stored.set('below zero', -2, { ttl: 1000 })
  t.like(
    [await limits.get('below zero'), await limits.increment('below zero')],
    [{ totalHits: 0 }, { totalHits: 1 }],
  )
  await Promise.all([limits.decrement('new'), limits.increment('new'), limits.decrement('new')])
  t.deepEqual([stored.get('new'), secondsOf('new')], [0, 60])
  const route = new (createStore(near, '/s'))({})
  for (const method of ['read', 'decr'])
    t.deepEqual(await call(route, method, 'absent'), { current: 0, ttl: 0 })
})

test('a cache keeps a key without a positive ttl for ever, and deletes it for a negative one', async (t) => {
  const { near, stored, secondsOf } = await start(t)
  const cache = new KeyvStore(near, '/s')
  const rows: [unknown, number?][] = [
    [undefined],
    [0],
    [NaN],
    [Infinity],
    ['5'],
    [5000.5, 5],
    [-1, 0],
  ]
  for (const [ttl, seconds = Infinity] of rows)
    t.deepEqual(
      [await cache.set('k', 1, ttl as number), secondsOf('"" k'), stored.size],
      [true, seconds, Math.sign(seconds)],
    )
  // These keys look like hashed ones, but another program has written them.
  for (const [key, value] of Object.entries({ '#a': null, '#b': { key: 7 } }))
    await stored.set(key, value)
  await cache.clear()
  t.deepEqual([await cache.iterator().next(), stored.size], [{ done: true, value: undefined }, 2])
})

test('each failed call of a cache warns, and only an outage hides its keys', async (t) => {
  const { near, far, outage } = await start(t)
  const warnings = warningsLike(t, /cache \/s/)
  const cacheOf = (): KeyvStore => new KeyvStore(far, '/s', { timeout: 100 })
  await outage(async () => {
    for (const failing of [
      () => cacheOf().iterator().next(),
      () => cacheOf().delete('k'),
      () => cacheOf().clear(),
    ])
      await t.throwsAsync(failing, TIMEOUT)
  })
  t.deepEqual(
    (await warnings()).map((text) => text.replace(/failed: .* 100 ms.*\. /, 'failed. ')),
    ['a listing or a clear of', 'a write to', 'a write to'].map(
      (what) => `${what} the cache /s has failed. This warning comes at most once a minute`,
    ),
  )
  const cache = new KeyvStore(far, '/s', { timeout: 100, consistency: 'local' })
  for (const round of [1, 2]) {
    await cache.set('k', round)
    await outage(() => t.throwsAsync(cache.delete('k'), TIMEOUT))
    t.false(await new KeyvStore(near, '/s').has('k'))
  }
  await cache.set('k', 3)
  await near.setACL('/s', [{ perms: 1, scheme: 'world', id: 'anyone' }])
  for (const refused of [() => cache.delete('k'), () => cache.clear(), () => cache.set('k', 4)]) {
    await t.throwsAsync(refused, { code: 'NO_AUTH' })
    t.is(await cache.get('k'), 3)
  }
})
