// A request makes several calls, one after the other. With `open`, it waits for the timeout only
// once.
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { open } from '../../../lib/index.js'
import { inBoth, services } from '../open/support.js'
import { reasonOf } from '../recipes/support.js'

const TIMEOUT_MS = 5000

for (const first of ['cache', 'queue'] as const) {
  inBoth(
    test,
    `after a call of a ${first} has timed out in a silent ensemble, the next calls fail at once`,
    async (t, { world, one: { zk } }) => {
      const errors: string[] = []
      const one = await open({ session: zk, onError: (error) => errors.push(String(error)) })
      const [cache, hits] = [new KeyvStore(one, 'cache'), new RateLimitStore(one, 'hits')]
      const logins = new SessionStore(one, 'logins')
      const calls = [
        () => (first === 'cache' ? cache.get('k') : one.queue('q').put(1)),
        () => hits.increment('k'),
        () => one.store('s').set('k', 1),
        () =>
          new Promise((resolve, reject) =>
            logins.set('id', {}, (error) => (error ? reject(error) : resolve(1))),
          ),
      ]
      for (const call of calls) await call()
      for (const id of [1, 3]) await world.pause(id)
      const start = world.now
      for (const call of calls) t.true((await reasonOf(call())) instanceof Error)
      t.true(world.now - start <= TIMEOUT_MS + 10, `${world.now - start} ms`)
      await world.advance(3 * TIMEOUT_MS)
      t.is(errors.filter((error) => error.includes('calls fail until it is back')).length, 1)
      for (const id of [1, 3]) await world.resume(id)
      await world.until(() => one.zk.state === 'connected')
      for (const call of calls) await call()
    },
  )
}

test('calls work again when a silence ends before the session has noticed it', async (t) => {
  const { world, one } = await services(t, 'replicas', { timeout: 200 })
  const store = one.store('s')
  await store.set('k', 1)
  for (const id of [1, 3]) await world.pause(id)
  await reasonOf(store.set('k', 2))
  t.regex(String(await reasonOf(store.get('k'))), /was not sent/)
  t.is(one.zk.state, 'connected')
  for (const id of [1, 3]) await world.resume(id)
  await world.advance(100)
  t.true(await store.set('k', 3))
})

inBoth(test, 'a call that is slow for its own reasons fails no other call', async (t, scene) => {
  const { world, one, errors } = scene
  const store = one.store<number>('s')
  const slow = (): Promise<number> =>
    new Promise((resolve) => one.zk.clock.setTimer(2 * TIMEOUT_MS, () => resolve(1)))
  t.like(await reasonOf(store.update('k', slow)), { name: 'TimeoutError' })
  t.true(await store.set('other', 2))
  await world.advance(2 * TIMEOUT_MS)
  t.deepEqual(errors, [])
})
