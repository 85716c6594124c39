// The reads of limits and adapters: their order, and the option `consistency`.
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import type { Shared } from '../../../lib/index.js'
import type { StoreConsistency } from '../../../lib/recipes/index.js'
import { inBoth, services } from './support.js'

/** Three adapters, each with one key whose value is 1. */
function adaptersOf(shared: Shared, consistency: StoreConsistency | undefined) {
  const logins = new SessionStore(shared, 'logins', { consistency })
  const cache = new KeyvStore(shared, 'cache', { consistency })
  const hits = new RateLimitStore(shared, 'hits', { consistency })
  return {
    write: () =>
      Promise.all([
        logins.set('k', { value: 1 } as object),
        cache.set('k', 1),
        hits.increment('k'),
      ]),
    remove: () => Promise.all([logins.destroy('k'), cache.delete('k'), hits.resetKey('k')]),
    read: () =>
      Promise.all(
        [
          logins.get('k').then((login) => login?.value),
          logins.all().then((all) => all[0]?.value),
          cache.get('k'),
          hits.get('k').then((window) => window?.totalHits),
        ].map((reading) => reading.catch((error: Error) => error.name)),
      ),
  }
}

inBoth(test, 'peek sees the calls before it, and none after it', async (t, { one }) => {
  const limit = one.limit('l', { limit: 5, interval: 60_000 })
  const peeks = [limit.peek('k')]
  for (const write of [
    () => limit.consume('k', 3),
    () => limit.refund('k'),
    () => limit.reset('k'),
  ]) {
    void write()
    peeks.push(limit.peek('k'))
  }
  t.deepEqual(
    (await Promise.all(peeks)).map(({ remaining }) => remaining),
    [5, 2, 3, 5],
  )
})

for (const consistency of [undefined, 'local'] as const) {
  const name = `an adapter's ${consistency ?? 'default'} read`
  const isLocal = consistency === 'local'

  inBoth(test, `${name} sees no write that is called after it`, async (t, { one }) => {
    const { write, read, remove } = adaptersOf(one, consistency)
    await write()
    const [values] = await Promise.all([read(), remove()])
    t.deepEqual(values, [1, 1, 1, 1])
    t.deepEqual(await read(), Array(4).fill(undefined))
  })

  inBoth(test, `${name} ${isLocal ? 'works' : 'fails'} in an outage`, async (t, { world, one }) => {
    const { write, read } = adaptersOf(one, consistency)
    await write()
    await world.partition([1], [2], [3])
    await world.advance(40_000)
    t.deepEqual(await read(), Array(4).fill(isLocal ? 1 : 'TimeoutError'))
    if (!isLocal) return
    await world.advance(40_000)
    t.deepEqual(await read(), [1, 1, 1, undefined], 'the window has expired')
  })
}

test('clear of a local cache deletes keys that its process has not seen yet', async (t) => {
  const { world, one, two } = await services(t, 'replicas', { timeout: 60_000 })
  const other = new KeyvStore(two, 'cache')
  await world.partition([2], [1, 3])
  await other.set('k', 1)
  await Promise.all([new KeyvStore(one, 'cache', { consistency: 'local' }).clear(), world.heal()])
  t.false(await other.has('k'))
})

inBoth(test, 'a cache never returns the value from before a failed write', async (t, both) => {
  const { world, one } = both
  const cache = new KeyvStore(one, 'cache')
  await cache.set('k', 'old')
  await world.partition([1], [2], [3])
  await world.advance(15_000)
  await t.throwsAsync(cache.set('k', 'new'), { any: true, name: 'TimeoutError' })
  await world.heal()
  await world.until(() => one.zk.state === 'connected')
  const [value] = await Promise.all([cache.get('k'), cache.set('k', 'newest')])
  t.not(value, 'old')
})

test('adapters refuse a consistency that is unknown or without effect', async (t) => {
  const { one } = await services(t, 'replicas')
  const refused = { code: 'BAD_ARGUMENTS', message: /consistency/ }
  t.throws(() => new SessionStore(Promise.resolve(one), 'a', { consistency: 1 as never }), refused)
  t.throws(() => new ThrottlerStore(one, 'a', { consistency: 'local' } as never), refused)
})
