// `RateLimiter.consume`: each key gets exactly its limit within any interval, and a flood causes no
// writes.
import test from 'ava'
import { RateLimiter } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, scene, watchesOf } from '../support.js'

const OPTIONS = { limit: 10, interval: 60_000 }

test('all processes together get exactly the limit of each key, and then nothing is left', async (t) => {
  const { world, sessions } = await scene(t)
  const calls = sessions.flatMap((session) =>
    Array.from({ length: 3000 }, (_, n) =>
      new RateLimiter(session, '/limits', OPTIONS).consume(n % 2 === 0 ? '' : 'a/\0'),
    ),
  )
  const allowed = (await Promise.all(calls)).filter((result) => result.allowed)
  const remaining = allowed.map((result) => result.remaining).sort((left, right) => left - right)
  t.is(remaining.join(''), '00112233445566778899')
  await sessions[0].sync()
  t.is(namesIn(sessions[0], '/limits').length, 3)
  await world.advance(OPTIONS.interval + 10_000)
  t.deepEqual([namesIn(sessions[0], '/limits'), sessions.map(watchesOf)], [[], [0, 0, 0]])
})

test('a key over its limit is refused without a write, until retryAfter has passed', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/limits', OPTIONS)
  const first = { allowed: true, remaining: 6, retryAfter: 0, resetAfter: 60_000 }
  t.deepEqual(await limiter.consume('k', 4), first)
  await world.advance(20_000)
  await limiter.consume('k', 6)
  const before = sessions[0].existsSync('/limits')?.cversion
  const [four, five] = [await limiter.consume('k', 4), await limiter.consume('k', 5)]
  t.is(sessions[0].existsSync('/limits')?.cversion, before)
  t.like(four, { allowed: false, remaining: 0 })
  t.deepEqual([Math.round(four.retryAfter / 1000), Math.round(five.retryAfter / 1000)], [40, 60])
  await world.advance(four.retryAfter - 2)
  t.false(limiter.peek('k').allowed)
  await world.advance(2)
  t.like(await limiter.consume('k', 5), { allowed: false, remaining: 4 })
  t.like(await limiter.consume('k', 4), { allowed: true, remaining: 0 })
  t.like(await limiter.consume('other', 11), { allowed: false, retryAfter: Infinity })
})

test('a shorter interval frees the points that are older than it', async (t) => {
  const { world, sessions } = await scene(t)
  await new RateLimiter(sessions[0], '/limits', { limit: 100, interval: 1e8 }).consume('k', 100)
  const limiter = await new RateLimiter(sessions[1], '/limits', {
    limit: 2,
    interval: 1000,
  }).ready()
  t.true(limiter.peek('k').retryAfter <= 1000)
  for (let call = 0; call < 4; call++) {
    await world.advance(1100)
    t.like(await limiter.consume('k'), { allowed: true, remaining: 1 })
  }
})

test('a longer interval keeps a blocked key blocked', async (t) => {
  const { world, sessions } = await scene(t)
  await new RateLimiter(sessions[0], '/limits', { limit: 2, interval: 1000 }).consume('k', 2)
  const limiter = new RateLimiter(sessions[1], '/limits', { limit: 2, interval: 5000 })
  const allowed = []
  for (let call = 0; call < 4; call++) {
    allowed.push((await limiter.consume('k')).allowed)
    await world.advance(2000)
  }
  t.deepEqual(allowed, [false, false, false, true])
})

test('a process has one interval for a path, until the first session has ended', async (t) => {
  const [zk] = (await scene(t)).sessions
  const first = await zk.replica.openSession()
  await new RateLimiter(first, '/a/limits', { limit: 2, interval: 1000 }).consume('k')
  const daily = { limit: 2, interval: 86_400_000 }
  const refusal = { code: 'BAD_ARGUMENTS', message: /interval of 1000 ms, not 86400000 ms/ }
  for (const session of [first, zk])
    t.throws(() => new RateLimiter(session, '/a/limits', daily), refusal)
  t.throws(() => new RateLimiter(zk.namespace('/a'), '/limits', daily), refusal)
  t.notThrows(() => new RateLimiter(zk, '/a/limits', { limit: 9, interval: 1000 }))
  await first.close()
  t.like(await new RateLimiter(zk, '/a/limits', daily).consume('k'), { remaining: 0 })
})

test('refund and reset give points back, in the order of the calls', async (t) => {
  const { sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/limits', OPTIONS)
  await limiter.consume('k', 10)
  void limiter.refund('k', 3)
  t.like(await limiter.consume('k'), { allowed: true, remaining: 2 })
  void limiter.reset('k')
  t.like(await limiter.consume('k', 9), { allowed: true, remaining: 1 })
  await limiter.refund('k', 100)
  t.deepEqual(limiter.peek('k'), { allowed: true, remaining: 10, retryAfter: 0, resetAfter: 0 })
  t.is(await codeOf(limiter.consume('k', -1)), 'BAD_ARGUMENTS')
  t.is(await codeOf(limiter.consume(undefined as never)), 'BAD_ARGUMENTS')
})

test('keys and permits of one path do not disturb each other', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/a/limits', { limit: 1, interval: 1000 })
  for (let round = 0; round < 2; round++) {
    const calls = [() => limiter.tryAcquire(), async () => (await limiter.consume('k')).allowed]
    for (const call of round === 0 ? calls : calls.toReversed())
      t.deepEqual([await call(), await call()], [true, false])
    await world.advance(30_000)
  }
})

test('a call rejects if its process is killed before the end of the tick', async (t) => {
  const { world, sessions } = await scene(t)
  const consuming = codeOf(new RateLimiter(sessions[0], '/limits', OPTIONS).consume('k'))
  await Promise.resolve()
  await world.kill(1)
  t.is(await consuming, 'REPLICA_FAILED')
})
