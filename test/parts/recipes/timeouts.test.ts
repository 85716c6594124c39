// A call that has timed out, and has not left its process, is never sent.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { Queue, RateLimiter, Store, Topic } from '../../../lib/recipes/index.js'
import { simulated } from '../client/simulated.js'
import { codeOf, reasonOf } from './support.js'

const LONG = { sessionTimeout: 60_000, resume: true }
const RATE = { limit: 1000, interval: 3_600_000 }
const timeout = 200

function callsOf(session: Coordinator, value: string): Promise<unknown>[] {
  const store = new Store(session, '/store')
  return [
    store.set(value, 1, { timeout }),
    store.add('sum', 1, { timeout }),
    store.update(`updated ${value}`, () => 1, { timeout }),
    new RateLimiter(session, '/limits', RATE).consume('key', 1, { timeout }),
    new Topic(session, '/topic').publish(value, { timeout }),
    new Queue(session, '/queue').put(value, { timeout }),
  ]
}

/** Returns a session, and the functions that begin and end its outage. */
async function start(t: ExecutionContext, kind: 'replica' | 'client') {
  const { world, machine, client, other } = await simulated(t, LONG)
  const session: Coordinator = kind === 'client' ? client : await world.join(3, { resume: true })
  const cut = async (): Promise<void> => {
    if (kind === 'client') machine.isolate()
    else await world.partition([1, 2], [3])
  }
  const heal = async (): Promise<void> => {
    machine.heal()
    await world.heal()
    await world.advance(20_000)
  }
  return { world, other, session, cut, heal }
}

for (const kind of ['replica', 'client'] as const) {
  test(`the calls that time out in the outage of a ${kind} never take effect`, async (t) => {
    const { world, other, session, cut, heal } = await start(t, kind)
    const messages = new Topic(other, '/topic').subscribe()
    await Promise.all(callsOf(session, 'before'))
    await cut()
    await world.until(() => session.state !== 'connected')
    for (let round = 0; round < 10; round++) {
      const calls = [...callsOf(session, 'during'), ...callsOf(session, 'during')]
      // Another request of the session sends the waiting calls of a store before itself.
      if (round % 2 === 0) void session.patient.sync()
      const begun = world.now
      // A simulated client's timers do not keep the time running.
      void world.advance(timeout)
      for (const call of calls) t.like(await reasonOf(call), { name: 'TimeoutError' })
      t.true(world.now - begun < timeout + 1)
    }
    await heal()
    await Promise.all(callsOf(session, 'after'))
    const store = await new Store(other, '/store').ready()
    t.deepEqual([...store.keys()].sort(), [
      'after',
      'before',
      'sum',
      'updated after',
      'updated before',
    ])
    t.is(store.get('sum'), 2)
    t.is(new RateLimiter(other, '/limits', RATE).peek('key').remaining, 998)
    t.like(await new Queue(other, '/queue').counts(), { waiting: 2 })
    t.deepEqual([(await messages.next()).value, (await messages.next()).value], ['before', 'after'])
  })

  test(`a call that was sent by a ${kind} says that its outcome is unknown`, async (t) => {
    const { other, session, cut, heal } = await start(t, kind)
    await Promise.all(callsOf(session, 'before'))
    await cut()
    for (const call of callsOf(session, 'sent').filter((_, index) => index !== 2)) {
      const error = (await reasonOf(call)) as Error & { cause: Error }
      t.like(error, { code: 'OUTCOME_UNKNOWN' })
      t.is(error.cause.name, 'TimeoutError')
    }
    // The process has not noticed the outage yet, but these calls wait behind the others.
    const store = new Store(session, '/store', { timeout })
    for (let n = 0; n < 3; n++)
      t.like(await reasonOf(store.set('late', 1)), { name: 'TimeoutError' })
    await heal()
    t.false((await new Store(other, '/store').ready()).has('late'))
  })
}

test('calls with timeouts share their writes, and each has its own result', async (t) => {
  const { other } = await simulated(t)
  const [store, topic] = [new Store(other, '/store', { timeout }), new Topic(other, '/topic')]
  await Promise.all([store.add('sum', 0), topic.publish(0)])
  const before = (await other.setData('/', '')).mzxid
  const sums = await Promise.all(Array.from({ length: 100 }, () => store.add('sum')))
  await Promise.all(sums.map((sum) => topic.publish(sum, { timeout: timeout + sum })))
  t.is((await other.setData('/', '')).mzxid - before, 3)
  t.deepEqual(
    sums,
    Array.from({ length: 100 }, (_, index) => index + 1),
  )
})

test('a call without a timeout survives the timeouts around it', async (t) => {
  const { world, other, session, cut, heal } = await start(t, 'client')
  const store = await new Store(session, '/store', { timeout }).ready()
  const topic = new Topic(session, '/topic')
  const messages = new Topic(other, '/topic').subscribe()
  await cut()
  await world.until(() => session.state !== 'connected')
  const calls = [1, 2, 3].flatMap((n) => {
    const options = { timeout: n === 2 ? Infinity : timeout }
    return [store.add('sum', 10 ** n, options), topic.publish(n, options)]
  })
  await world.advance(1000)
  await heal()
  t.deepEqual(await Promise.all(calls.slice(2, 4)), [100, undefined])
  t.is((await messages.next()).value, 2)
  t.true(await session.drain())
})

test('`acquire` gives up after its timeout, and takes no permit later', async (t) => {
  const { world, other } = await simulated(t)
  const limiter = new RateLimiter(other, '/rate', { limit: 1, interval: 10_000 })
  await limiter.acquire({ timeout })
  t.like(await reasonOf(limiter.acquire({ timeout })), { name: 'TimeoutError' })
  await world.advance(11_000)
  t.true(await limiter.tryAcquire({ timeout }))
})

test('a timeout must be a number of ms', async (t) => {
  const { other } = await simulated(t)
  for (const bad of [0, -1, NaN, '100', 2 ** 31] as number[]) {
    const calls = [
      new Store(other, '/s').set('k', 1, { timeout: bad }),
      new RateLimiter(other, '/l', RATE).consume('k', 1, { timeout: bad }),
      new Topic(other, '/t').publish(1, { timeout: bad }),
      new Queue(other, '/q').put('', { timeout: bad }),
    ]
    for (const code of await Promise.all(calls.map(codeOf))) t.is(code, 'BAD_ARGUMENTS')
  }
})

test('`update` times out while its function runs', async (t) => {
  const { world, other } = await simulated(t)
  const store = new Store(other, '/store')
  const slow = (): Promise<number> => world.advance(5000).then(() => 1)
  const begun = world.now
  t.like(await reasonOf(store.update('key', slow, { timeout })), { name: 'TimeoutError' })
  t.is(Math.round(world.now - begun), timeout)
  await world.advance(6000)
  t.false(store.has('key'))
})
