// A burst of calls is no outage, and an outage during a burst is still one.
import test from 'ava'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { serviceOf } from '../../../lib/app/session/service.js'
import type { Shared } from '../../../lib/index.js'
import { reasonOf } from '../recipes/support.js'
import { services } from './support.js'

const TIMEOUT_MS = 100

/** The given timeout stands for the default one, for which a burst would have to be huge. */
async function withShortDefault(...args: Parameters<typeof services>) {
  const made = await services(...args)
  Object.assign(serviceOf(made.one)!, { isTimeoutGiven: false })
  return made
}

function many<T>(length: number, call: (at: number) => Promise<T>): Promise<T>[] {
  return Array.from({ length }, (_, at) => call(at))
}

function updates(shared: Shared): Promise<unknown>[] {
  return many(400, () => shared.store<number>('s').update('k', (n = 0) => n + 1))
}

test('a burst of puts fails only a call with a timeout of its own', async (t) => {
  const { world, one, errors } = await withShortDefault(t, 'clients', { timeout: TIMEOUT_MS })
  const begunAt = world.now
  const puts = many(1000, (at) => one.queue(`${at}`).put(at))
  await puts[0]
  const hurriedAt = world.now
  await reasonOf(one.queue('q').put(1, { timeout: TIMEOUT_MS }))
  t.is(Math.round(world.now - hurriedAt), TIMEOUT_MS)
  const others = [
    one.lock('l', () => undefined),
    one.store('s').get('k'),
    one.limit('l', { limit: 1, interval: 1000 }).consume('k'),
    one.topic('t').publish(1),
    new KeyvStore(one, 'cache').get('k'),
  ]
  await Promise.all([...puts, ...others, one.store('s').set('k', 1)])
  t.true(world.now - begunAt > 2 * TIMEOUT_MS)
  t.deepEqual(errors, [])
})

for (const kind of ['replicas', 'clients'] as const) {
  test(`the calls of a burst wait until the ensemble is silent for the timeout (${kind})`, async (t) => {
    const { world, one } = await withShortDefault(t, kind, { timeout: TIMEOUT_MS })
    const failedAt: number[] = []
    const calls = updates(one).map((call) => call.catch(() => failedAt.push(world.now)))
    await world.advance(3 * TIMEOUT_MS)
    t.is(failedAt.length, 0)
    await world.partition([1], [2], [3])
    const cutAt = world.now
    await Promise.all(calls)
    t.true(failedAt.at(-1)! - cutAt <= 1.2 * TIMEOUT_MS)
  })
}

test('a burst that has blocked the thread gets its whole timeout afterwards', async (t) => {
  const { world, one } = await withShortDefault(t, 'replicas', { timeout: 1000 })
  const slowly = (): Promise<number> =>
    new Promise((resolve) => one.zk.clock.setTimer(700, () => resolve(1)))
  const calls = Promise.all(many(200, (at) => one.store('s').update(`${at}`, slowly)))
  await world.blockMainThread(2, 1500)
  await t.notThrowsAsync(calls)
})

test('many quick calls do not extend the timeout of one that hangs', async (t) => {
  const { world, one } = await withShortDefault(t, 'replicas', { timeout: 200 })
  const endAt = world.now + 400
  const load = many(150, async (at) => {
    while (world.now < endAt) await one.store('load').set(`${at}`, 1)
  })
  await reasonOf(one.store('s').update('k', () => new Promise(() => undefined)))
  t.true(world.now < endAt)
  await Promise.all(load)
})

test('a burst does not extend the time of a change that hangs', async (t) => {
  const { world, one } = await withShortDefault(t, 'replicas', { timeout: TIMEOUT_MS })
  const settings = await one.settings('s', { initial: 0 })
  const hang = (): Promise<number> => new Promise(() => undefined)
  const [burst, begunAt] = [updates(one), world.now]
  await Promise.all([reasonOf(one.store('t').update('k', hang)), reasonOf(settings.update(hang))])
  t.true(world.now - begunAt < 2 * TIMEOUT_MS)
  await burst[250]
  t.true(world.now - begunAt > 3 * TIMEOUT_MS)
  await Promise.allSettled(burst)
})

test('a timeout that the program gives to open also ends the calls of a burst', async (t) => {
  const { world, one } = await services(t, 'replicas', { timeout: TIMEOUT_MS })
  const begunAt = world.now
  await Promise.allSettled(updates(one))
  t.is(Math.round(world.now - begunAt), TIMEOUT_MS)
})
