/** How one process reserves permits: their number and hold, refusals, backoff and priority. */
import test from 'ava'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import type { Op } from '../../../../lib/app/api/op.js'
import { PermitQueue } from '../../../../lib/recipes/limits/permit-queue.js'
import { PermitStock } from '../../../../lib/recipes/limits/permit-stock.js'
import type { LimiterConfig } from '../../../../lib/recipes/limits/permit-znodes.js'
import { ScriptedSession, failure, outcomeOf, tick } from '../scripted-session.js'

const LOG = '/zookeeper/permits/%2Fstock'
const PRIORITY = '/zookeeper/permits-first-%2Fstock'

/** A session that applies each multi that its script does not refuse. */
function limiterOf(
  intervalMs: number,
  limit = 100,
): { fake: ScriptedSession; rate: LimiterConfig; link: { tripMs: number } } {
  const fake = new ScriptedSession().put('/').put('/zookeeper/permits')
  const [send, link] = [fake.multi, { tripMs: 0 }]
  let mzxid = 1
  const multi = async (ops: Op[]): Promise<unknown> => {
    await send(ops)
    mzxid += 1
    const results = ops.map((one) => {
      if (one.kind === 'delete') fake.znodes.delete(one.path)
      if ('data' in one)
        fake.put(
          one.path,
          {
            mzxid,
            mtime: fake.clock.wall(),
            version: Number(one.kind === 'setData'),
            ephemeralOwner: fake.id,
          },
          String(one.data),
        )
      return fake.znodes.get(one.path)
    })
    fake.clock.block(link.tripMs)
    return Object.assign(results, results[0])
  }
  Object.assign(fake, { multi })
  return { fake, rate: { path: '/stock', limit, intervalMs }, link }
}

function stockOf(intervalMs: number): ReturnType<typeof limiterOf> & {
  stock: PermitStock
  reserve: (calls: number, uses?: number) => Promise<unknown>
} {
  const { fake, rate, link } = limiterOf(intervalMs)
  const stock = new PermitStock(fake.session, rate)
  const reserve = async (calls: number, uses = 0): Promise<unknown> => {
    const written = await stock.reserve(
      fake.session,
      stock.count(await stock.fetch(fake.session)),
      calls,
    )
    for (let use = 0; use < uses; use += 1) await stock.use(Promise.resolve())
    return written && JSON.parse((written.log ?? written.main)!.data)
  }
  return { fake, rate, link, stock, reserve }
}

test('a batch has spare permits and a long hold only while calls keep coming', async (t) => {
  for (const [intervalMs, shortMs, longMs] of [
    [10, 5, 5],
    [1000, 20, 100],
    [60_000, 50, 1000],
  ] as const) {
    const { fake, stock, reserve } = stockOf(intervalMs)
    t.like(await reserve(3, 3), { count: 3, holdMs: shortMs })
    fake.clock.advance(longMs)
    stock.onFirstCall()
    t.like(await reserve(1, 2), { count: 3, holdMs: longMs })
    t.like(stock, { unused: 1, restMs: longMs, hasPermit: true })
    t.like(await reserve(0), { count: 0, taken: 5 })
    t.like(await reserve(1), { count: 2 })
    fake.clock.advance(longMs + 1)
    t.like(stock, { unused: 2, restMs: 0, hasPermit: false })
    stock.onFirstCall()
    t.like(await reserve(1), { count: 1, holdMs: shortMs })
    t.like(await reserve(11), { count: 10 })
  }
})

test('a hold covers two round trips, and doubles beyond a second only while permits come too late', async (t) => {
  const { link, reserve } = stockOf(60_000)
  for (const [tripMs, uses, holdMs] of [
    [100, 1, 50],
    [3000, 0, 200],
    [3000, 0, 1000],
    [3000, 1, 2000],
    [0, 0, 1000],
  ] as const) {
    link.tripMs = tripMs
    t.like(await reserve(5, 5 * uses), { holdMs })
  }
})

test('the next write shortens a batch to the permits and the time that were used', async (t) => {
  const { fake, link, reserve } = stockOf(1000)
  const at = fake.clock.wall()
  link.tripMs = 7
  for (const uses of [2, 0]) await reserve(5, uses)
  t.deepEqual(((await reserve(0)) as { earlier: unknown }).earlier, [[2, 2, at, 7, 2]])
})

test('a reservation is retried after a conflict, and returns no permit twice', async (t) => {
  const { fake, stock, reserve } = stockOf(1000)
  await reserve(2)
  for (const [code, expected, unused] of [
    ['BAD_VERSION', undefined, 2],
    ['NODE_EXISTS', undefined, 2],
    ['NO_NODE', undefined, 2],
    ['NOT_EMPTY', undefined, 2],
    ['NO_AUTH', 'NO_AUTH', 2],
    ['QUOTA_EXCEEDED', 'QUOTA_EXCEEDED', 2],
    ['UNIMPLEMENTED', undefined, 2],
    ['UNIMPLEMENTED', 'UNIMPLEMENTED', 2],
    ['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 0],
  ] as const) {
    fake.reply(failure(code, { index: Number(code !== 'NO_AUTH') }))
    t.deepEqual([await outcomeOf(reserve(1)), stock.unused], [expected, unused])
  }
  t.false(fake.sent().includes('exists /zookeeper/permits'))
  await reserve(1)
  t.is(fake.sent()[1], 'exists /zookeeper/permits', 'without TTLs, the client sweeps')
})

test('a limiter that may not be read is named by its path in the namespace', async (t) => {
  const { fake, rate } = limiterOf(1000)
  fake.scope.prefix = '/app'
  for (const [code, path, expected] of [
    ['NO_AUTH', '/app/stock', { path: '/stock', message: 'no permission to read /stock' }],
    ['NO_AUTH', LOG, {}],
    ['BAD_DATA', '/app/stock', {}],
  ] as const) {
    fake.access.fetchTexts = () => Promise.reject(failure(code, { path }))
    t.like(await t.throwsAsync(new PermitQueue(fake.session, rate).acquire(undefined)), {
      code,
      path,
      ...expected,
    })
  }
})

/** Resolves with the virtual time until the call has ended. */
async function durationOf(
  { clock }: ScriptedSession,
  call: Promise<unknown>,
  stepMs = 1,
): Promise<number> {
  const start = clock.mono()
  const ended = call.then(() => true)
  while (!(await Promise.race([ended, tick()])) && clock.mono() < start + 10_000)
    clock.advance(stepMs)
  return clock.mono() - start
}

test('a process backs off after a batch, and longer under contention', async (t) => {
  for (const [intervalMs, tripMs, isContended, pauseMs] of [
    [100, 0, false, 5],
    [9000, 10, false, 20],
    [9000, 10, true, 40],
    [9000, 1, true, 20],
    [60, 4, true, 15],
  ] as const) {
    const { fake, rate, link } = limiterOf(intervalMs, 10)
    const queue = new PermitQueue(fake.session, rate)
    link.tripMs = tripMs
    await queue.acquire(undefined)
    if (isContended) await new PermitQueue(fake.session, rate).acquire(undefined)
    await durationOf(fake, queue.acquire(undefined))
    for (const _ of [1, 2]) t.is(await durationOf(fake, queue.acquire(undefined)), pauseMs + tripMs)
  }
})

test('a process yields for 2 s to each request for priority of another, except in `tryAcquire`', async (t) => {
  const { fake, rate } = limiterOf(1000, 10)
  const queue = new PermitQueue(fake.session, rate)
  for (const [czxid, ephemeralOwner, method, waitMs] of [
    [1, 7, 'acquire', 0],
    [2, 8, 'tryAcquire', 0],
    [2, 8, 'acquire', 2000],
    [2, 8, 'acquire', 0],
    [3, 8, 'acquire', 2000],
  ] as const) {
    await fake.put(PRIORITY, { czxid, ephemeralOwner }).advance(100)
    t.is(await durationOf(fake, queue[method](undefined), 20), waitMs)
  }
  t.false(fake.sent().join().includes(PRIORITY))
})

test('a starving process asks for priority a second after an interval, renews it, and gives it up', async (t) => {
  const { fake, rate } = limiterOf(900, 1)
  const [queue, ending] = [new PermitQueue(fake.session, rate), new AbortController()]
  const takeElsewhere = (mzxid: number): void => {
    const stat = { mzxid, mtime: fake.clock.wall() }
    fake
      .put('/stock', stat, '{"end":1,"taken":1}')
      .put(LOG, stat, '{"end":1,"taken":1,"ttlMs":1,"earlier":[],"holdMs":500,"count":1}')
  }
  await queue.acquire(undefined)
  void queue.acquire(ending.signal)
  await tick()
  fake.sent()
  const [ask, withdraw] = [`create ${PRIORITY} ephemeral`, `check ${PRIORITY}, delete ${PRIORITY}`]
  for (const [laterMs, sent] of [
    [1899, []],
    [1, [ask]],
    [3899, []],
    [1, [withdraw]],
    [1, [ask]],
  ] as const) {
    fake.clock.block(laterMs)
    takeElsewhere(fake.clock.mono())
    fake.emit('state')
    await tick()
    t.deepEqual(fake.sent(), [...sent])
    t.is(queue.fullUntil, fake.clock.mono() + 1400)
    t.false(await queue.tryAcquire(undefined))
  }
  ending.abort()
  await tick()
  t.deepEqual(
    [fake.sent(), queue.fullUntil, fake.clock.timers, fake.watches],
    [[withdraw], -Infinity, 0, 0],
  )
})

test('at most 128 limiters of a session write at once', async (t) => {
  const { fake, rate } = limiterOf(1000)
  for (const round of ['a', 'b']) {
    const response = new Deferred<void>()
    const calls = Array.from({ length: 130 }, (_, index) => {
      fake.reply(response.promise)
      return new PermitQueue(fake.session, { ...rate, path: `/${round}${index}` }).acquire(
        undefined,
      )
    })
    await tick()
    t.is(fake.sent().length, 128)
    response.resolve()
    await Promise.all(calls)
    t.is(fake.sent().length, 2)
  }
})
