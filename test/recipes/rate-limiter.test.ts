// `RateLimiter`: at most the limit in each interval, with few writes, and every waiting call gets its turn.
import test from 'ava'
import { RateLimiter } from '../../lib/recipes/index.js'
import { codeOf, reasonOf, scene } from './support.js'

const LIMIT = 100
const INTERVAL = 10_000
const OPTIONS = { limit: LIMIT, interval: INTERVAL }

test('all processes together get exactly the limit in each interval, with few writes', async (t) => {
  const { world, sessions } = await scene(t)
  const counts = [0, 0, 0]
  for (const [index, session] of sessions.entries()) {
    const limiter = new RateLimiter(session, '/rate', OPTIONS)
    for (let n = 0; n < 3 * LIMIT; n += 1) {
      limiter.acquire().then(
        () => (counts[index] = (counts[index] ?? 0) + 1),
        () => undefined,
      )
    }
  }
  const total = (): number => counts.reduce((sum, count) => sum + count, 0)
  await world.advance(INTERVAL / 2)
  t.is(total(), LIMIT)
  // Each process got some permits.
  t.true(
    counts.every((count) => count >= LIMIT / 10),
    counts.join(),
  )
  const writes = sessions[0].existsSync('/rate')?.version ?? 0
  t.true(writes <= 12, `${writes} writes`)
  await world.advance(INTERVAL)
  t.is(total(), 2 * LIMIT)
  await world.advance(INTERVAL)
  t.is(total(), 3 * LIMIT)
})

test('a process that needs few permits takes few at once', async (t) => {
  const { sessions } = await scene(t)
  const [one, two] = sessions
  t.true(await new RateLimiter(one, '/rate', OPTIONS).tryAcquire())
  const busy = new RateLimiter(two, '/rate', OPTIONS)
  let count = 0
  while (await busy.tryAcquire()) count += 1
  t.is(count, LIMIT - 1)
  t.false(await busy.tryAcquire())
})

test('a process that dies leaves at most a tenth of the limit unused', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const dying = new RateLimiter(one, '/rate', OPTIONS)
  for (let n = 0; n < 32; n += 1) await dying.acquire()
  await world.kill(1)
  const living = new RateLimiter(two, '/rate', OPTIONS)
  let count = 32
  while (await living.tryAcquire()) count += 1
  t.true(count <= LIMIT && count >= LIMIT - LIMIT / 10, `${count}`)
})

test('unused permits end with the interval', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const paused = new RateLimiter(one, '/rate', OPTIONS)
  for (let n = 0; n < 20; n += 1) await paused.acquire()
  await world.advance(2 * INTERVAL)
  const other = new RateLimiter(two, '/rate', OPTIONS)
  let count = 0
  for (const limiter of [other, paused]) while (await limiter.tryAcquire()) count += 1
  t.is(count, LIMIT)
})

test('calls get permits in their order, and after an abort the next call gets the permit', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', { limit: 1, interval: 1000 })
  await limiter.acquire()
  const abort = new AbortController()
  const order: number[] = []
  const aborted = reasonOf(limiter.acquire({ signal: abort.signal }))
  for (const number of [1, 2, 3]) void limiter.acquire().then(() => order.push(number))
  t.false(await limiter.tryAcquire())
  abort.abort('enough')
  t.is(await aborted, 'enough')
  await world.advance(3500)
  t.deepEqual(order, [1, 2, 3])
})

test('a rate limiter continues in the next session, and waiting calls reject when the session is closed', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const limiter = new RateLimiter(one, '/rate', { limit: 1, interval: 1000 })
  await limiter.acquire()
  await world.expire(one)
  await limiter.acquire()
  const closing = new RateLimiter(two, '/long', { limit: 1, interval: 60_000 })
  await closing.acquire()
  const waiting = codeOf(closing.acquire())
  await two.close()
  const before = world.now
  t.is(await waiting, 'SESSION_CLOSED')
  t.true(world.now - before < 30_000)
})

test('wrong arguments are refused with their names, and so is a znode with other data', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  for (const [pattern, options] of [
    [/'limit'.*0/, { limit: 0, interval: 1 }],
    [/'limit'.*undefined/, undefined],
    [/'interval'.*"1s"/, { limit: 1, interval: '1s' }],
    [/'burst'/, { limit: 1, interval: 1, burst: 1 }],
  ] as const) {
    t.throws(() => new RateLimiter(one, '/rate', options as never), {
      code: 'BAD_ARGUMENTS',
      message: pattern,
    })
  }
  await one.create('/other', 'a text')
  const error = await reasonOf(new RateLimiter(one, '/other', OPTIONS).acquire())
  t.like(error, { code: 'BAD_DATA' })
  t.regex(String(error), /\/other/)
})

test('concurrent calls of tryAcquire get permits as long as some are left', async (t) => {
  const { sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', OPTIONS)
  const results = await Promise.all(Array.from({ length: LIMIT + 5 }, () => limiter.tryAcquire()))
  t.is(results.filter(Boolean).length, LIMIT)
  t.is(sessions[0].existsSync('/rate')?.version, 10, 'the calls share their writes')
})

test('calls of tryAcquire do not queue for later intervals if writes are slow', async (t) => {
  const { sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', { limit: 10, interval: 1 })
  const results = await Promise.all(Array.from({ length: 200 }, () => limiter.tryAcquire()))
  const { length } = results.filter(Boolean)
  t.true(length > 0 && length <= 11, `${length} permits`)
})

test('a burst of tryAcquire below the limit gets its permits also at the end of an interval', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', { limit: 100, interval: 1000 })
  await limiter.tryAcquire()
  await world.advance(950)
  const results = await Promise.all(Array.from({ length: 80 }, () => limiter.tryAcquire()))
  t.is(results.filter(Boolean).length, 80)
})
