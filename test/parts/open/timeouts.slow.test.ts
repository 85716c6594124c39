// No call of `open` hangs without a leader.
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import type { Shared } from '../../../lib/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { reasonOf } from '../recipes/support.js'
import { inBoth, services } from './support.js'
import { Lock } from '../../../lib/recipes/index.js'

const TIMEOUT_MS = 5000

async function callsOf(shared: Shared): Promise<Record<string, () => Promise<unknown>>> {
  const [queue, store] = [shared.queue('q'), shared.store('s')]
  const limit = shared.limit('l', { limit: 100, interval: 1000 })
  const settings = await shared.settings('s', { initial: 1 })
  const failing = queue.work(() => Promise.reject(new Error('broken')), { attempts: 1 })
  await queue.put(1)
  while ((await queue.counts()).dead === 0);
  await failing.stop()
  const [letter] = await queue.deadLetters()
  const [hits, cache] = [new RateLimitStore(shared, 'hits'), new KeyvStore(shared, 'cache')]
  const logins = new SessionStore(shared, 'logins')
  let names = 0
  return {
    put: () => queue.put(1, { id: 'a', key: 'a' }),
    cancel: () => queue.cancel('a'),
    counts: () => queue.counts(),
    deadLetters: () => queue.deadLetters(),
    retry: () => letter!.retry(),
    get: () => store.get('k'),
    set: () => store.set('k', 1),
    update: () => store.update('k', () => 2),
    consume: () => limit.consume('k'),
    peek: () => limit.peek('k'),
    publish: () => shared.topic('t').publish(1),
    settings: () => shared.settings(`new ${(names += 1)}`, { initial: 1 }),
    setSettings: () => settings.set(2),
    updateSettings: () => settings.update(() => 3),
    lock: () => shared.lock('l', () => undefined),
    hit: () => hits.increment('k'),
    cache: () => cache.get('k'),
    login: () =>
      new Promise((resolve, reject) =>
        logins.get('k', (error) => (error ? reject(error) : resolve(1))),
      ),
  }
}

/** Returns the calls that have not rejected as late ones within that time. */
async function misfits(
  world: Ensemble,
  calls: Record<string, () => Promise<unknown>>,
  withinMs: number,
): Promise<string[]> {
  const open = new Set(Object.keys(calls))
  for (const [name, call] of Object.entries(calls)) {
    call().catch((error: { name: string; code: unknown }) => {
      if (error.name === 'TimeoutError' || error.code === 'OUTCOME_UNKNOWN') open.delete(name)
    })
  }
  await world.advance(withinMs)
  return [...open]
}

inBoth(
  test,
  'calls reject after the timeout, later at once, and work again afterwards',
  async (t, scene) => {
    const { world, one, errors } = scene
    const calls = await callsOf(one)
    errors.length = 0
    await world.partition([1], [2], [3])
    t.deepEqual(await misfits(world, calls, TIMEOUT_MS + 10), [])
    await world.advance(2 * TIMEOUT_MS)
    t.deepEqual(await misfits(world, calls, 1), [])
    t.true(
      errors.includes(
        'session : the ensemble has not answered for 5000 ms, so calls fail until it is back',
      ),
    )
    t.is((await one.settings('s')).value, 1)
    await world.heal()
    await world.until(() => one.zk.state === 'connected')
    for (const [name, call] of Object.entries(calls)) if (name !== 'retry') await call()
  },
)

inBoth(
  test,
  'the timeout does not limit the wait for a holder, until the leader is gone',
  async (t, scene) => {
    const { world, one, two } = scene
    const hold = (ms: number) => () =>
      new Promise<void>((resolve) => one.zk.clock.setTimer(ms, resolve))
    const first = one.lock('l', hold(20_000))
    await world.advance(100)
    const start = world.now
    const granted = two.lock('l', () => world.now)
    await world.advance(20_000)
    t.true((await granted) - start > 19_000)
    await first
    const second = reasonOf(one.lock('l', hold(40_000)))
    await world.advance(100)
    const waiting = reasonOf(two.lock('l', () => t.fail()))
    await world.advance(20_000)
    await world.partition([1], [2], [3])
    const cutAt = world.now
    const endedAt = waiting.then(() => world.now)
    await world.advance(20_000)
    t.like(await waiting, { name: 'TimeoutError' })
    t.true((await endedAt) - cutAt < 3 * TIMEOUT_MS)
    t.like(await second, { code: 'LOCK_LOST' })
  },
)

test('a lock gives its result although its release gets no answer', async (t) => {
  const { world, one } = await services(t, 'replicas')
  let cutAt = 0
  const result = await one.lock('l', async () => {
    await world.partition([1], [2], [3])
    cutAt = world.now
    return 'paid'
  })
  t.is(result, 'paid')
  t.true(world.now - cutAt < TIMEOUT_MS)
})

test('a blocked thread does not end the wait for a lock', async (t) => {
  const { world, one, two } = await services(t, 'replicas', { timeout: 1000 })
  const first = one.lock(
    'l',
    () => new Promise<void>((resolve) => one.zk.clock.setTimer(4000, resolve)),
  )
  await world.advance(100)
  const second = two.lock('l', () => 'done')
  await world.blockMainThread(3, 2000)
  t.deepEqual(await Promise.all([first, second]), [undefined, 'done'])
})

test('a signal ends the wait for a lock, and the error of the function reaches the caller', async (t) => {
  const { one, two } = await services(t, 'replicas')
  const stop = new AbortController()
  const outer = one.lock('l', async () => {
    const waiting = two.lock('l', () => t.fail(), { signal: stop.signal })
    stop.abort('enough')
    throw new Error(String(await reasonOf(waiting)))
  })
  await t.throwsAsync(outer, { message: 'enough' })
  t.is(await two.lock('l', ({ held }) => held), true)
})

test('a call has a timeout of its own, and a dropped call causes no unhandled rejection', async (t) => {
  const { world, one } = await services(t, 'replicas', { timeout: 200 })
  const calls = await callsOf(one)
  await world.partition([1], [2], [3])
  for (const round of [0, 1]) {
    for (const [name, call] of Object.entries(calls))
      if (!['hit', 'cache', 'login'].includes(name)) void call()
    await world.advance(5000 + round)
  }
  const withoutTimeout = one.store('s').set('k', 'late', { timeout: Infinity })
  await world.advance(10_000)
  await world.heal()
  t.true(await withoutTimeout)
})

test('a thread that is blocked beyond the timeout still gets its answers', async (t) => {
  const { world, one } = await services(t, 'replicas')
  const calls = Promise.all([one.store('s').set('k', 1), one.queue('q').put(1)])
  await world.blockMainThread(2, TIMEOUT_MS + 500)
  t.deepEqual(await calls, [true, true])
})

test('repeated blocks of the thread do not end the wait for a held lock', async (t) => {
  const { world, one, two, errors } = await services(t, 'replicas')
  const held = await new Lock(two.zk, '/locks/l').acquire()
  const waiting = one.lock('l', () => 'had it')
  await world.advance(10)
  for (let block = 0; block < 2; block++) await world.blockMainThread(2, 3000)
  await world.advance(TIMEOUT_MS)
  await held.release()
  t.deepEqual([await waiting, errors], ['had it', []])
})

inBoth(test, 'a timeout says what the call waited for', async (t, { world, one }) => {
  const [queue, store, options] = [one.queue('q'), one.store('s'), { timeout: 200 }]
  const settings = await one.settings('s', { initial: 1 })
  const hang = (): Promise<number> => new Promise(() => undefined)
  const says = async (call: Promise<unknown>, text: RegExp): Promise<void> =>
    void t.regex(((await reasonOf(call)) as Error).message, text)
  await queue.put(1, { id: 'a' })
  await says(queue.result('a', options), /200 ms: it waited for the job to finish$/)
  await says(settings.update(hang, options), /for the function of the update$/)
  await Promise.all([
    says(store.update('k', hang), /for the function of the update$/),
    says(store.update('k', hang, options), /for earlier calls of this session$/),
  ])
  await store.set('k', 1)
  await world.partition([1], [2], [3])
  await says(store.set('k', 2, options), /is unknown: .* 200 ms: it waited for a response/)
  await world.until(() => one.zk.state === 'suspended')
  await says(queue.put(3, { timeout: 10_000 }), /for the ensemble, and the session is suspended$/)
})

test('calls that fail fast do not call an ensemble silent that keeps answering', async (t) => {
  const { world, one, zk, errors } = await services(t, 'replicas', { timeout: 200 })
  const { patient } = one.zk
  // This stands for a probe that waits behind large requests.
  patient.sync = () => new Promise(() => undefined)
  const late = reasonOf(one.queue('q').counts())
  for (const endAt = world.now + 220; world.now < endAt;) await zk.setData('/', '')
  await late
  t.regex(errors.join(), /^session : requests have waited for 200 ms behind earlier ones/)
  await world.advance(1000)
  t.regex(String(await reasonOf(one.queue('q').put(1))), /the ensemble has not answered/)
})
