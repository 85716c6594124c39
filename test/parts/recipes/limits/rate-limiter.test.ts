// `RateLimiter`: at most the limit within any interval, with few writes. No call starves, and
// nothing stays.
import test from 'ava'
import type { Session } from '../../../../lib/index.js'
import { RateLimiter } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, reasonOf, scene, stepClock, watchesOf } from '../support.js'

const LIMIT = 100
const INTERVAL = 10_000
const OPTIONS = { limit: LIMIT, interval: INTERVAL }
const HOUR = 3_600_000
const LOGS = '/zookeeper/permits'

/**
 * Returns the number of permits that are free now. Each call has a limiter of its own, like a
 * request of a service.
 */
async function drain(session: Session, options = OPTIONS, path = '/rate'): Promise<number> {
  let count = 0
  while (await new RateLimiter(session, path, options).tryAcquire()) count += 1
  return count
}

/** Returns the greatest number of times within one interval. The times are in ascending order. */
function mostWithin(times: readonly number[], intervalMs: number): number {
  const counts = times.map(
    (time, index) => index + 1 - times.findIndex((at) => at > time - intervalMs),
  )
  return Math.max(...counts)
}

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
  t.is(sessions[0].existsSync('/rate')?.version, 9, 'the calls share their writes')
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

test('a permit is free again one interval after its own use, and not earlier', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const options = { limit: 10, interval: 2000.5 }
  await new RateLimiter(one, '/rate', options).acquire()
  await world.advance(1500)
  t.is(await drain(two, options), 9)
  await world.advance(700)
  t.is(await drain(three, options), 1)
  await world.advance(1500)
  t.is(await drain(one, options), 9)
})

for (const limit of [1, 20]) {
  test(`busy processes share a limit of ${limit} fairly, use most of it, and never exceed it`, async (t) => {
    const { world, sessions } = await scene(t)
    const times: number[] = []
    const counts = await Promise.all(
      sessions.map(async (session) => {
        const limiter = new RateLimiter(session, '/rate', { limit, interval: 1000 })
        let count = 0
        for (; times.length < 12 * limit; count += 1) {
          await limiter.acquire()
          times.push(world.now)
        }
        return count
      }),
    )
    t.is(mostWithin(times, 1000), limit)
    t.true(Math.min(...counts) >= 2 * limit, counts.join())
    t.true((times[11 * limit] ?? Infinity) - (times[0] ?? 0) < 11_000 / 0.9)
  })
}

test('a process that is paused during its write does not use that permit late', async (t) => {
  const { world, sessions } = await scene(t)
  const index = sessions.findIndex(({ replica }) => replica.status().role !== 'leading')
  const [paused = sessions[0], other = sessions[0]] = [sessions[index], sessions[(index + 1) % 3]]
  const options = { limit: 1, interval: 1000 }
  const times: number[] = []
  const use = async (session: Session): Promise<void> => {
    await new RateLimiter(session, '/rate', options).acquire()
    times.push(world.now)
  }
  const late = use(paused)
  await world.until(() => other.existsSync('/rate') !== null || paused.existsSync('/rate') !== null)
  await world.pause(index + 1)
  t.is(times.length, 0)
  await world.advance(1200)
  await use(other)
  await world.resume(index + 1)
  await late
  t.is(mostWithin(times, 1000), 1)
})

test('a caller that blocks the thread does not make the next caller use an old permit', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  const { clock } = one
  const mono = clock.mono.bind(clock)
  const limiter = new RateLimiter(one, '/rate', OPTIONS)
  const use = async (): Promise<number | undefined> => {
    await limiter.acquire()
    clock.mono = () => mono() + 500
    return one.existsSync('/rate')?.mzxid
  }
  const [first, second] = await Promise.all([use(), use()])
  t.not(first, second)
})

test('a process returns the permits that it has not used', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', OPTIONS)
  for (let n = 0; n < 17; n += 1) await limiter.acquire()
  await world.advance(INTERVAL / 2)
  t.is(await drain(sessions[1]), LIMIT - 17)
})

test('limiters leave no znode behind, but a znode of the program stays', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await one.createPath('/limits/own')
  const options = { limit: 2, interval: 100 }
  for (const key of ['own', 'a', 'b/c']) t.is(await drain(one, options, `/limits/${key}`), 2)
  await world.advance(12_000)
  t.deepEqual([namesIn(one, '/limits'), namesIn(one, LOGS)], [['own'], []])
})

for (const [title, reset] of [
  ['deleting', (session: Session) => session.delete('/limits/a')],
  ['emptying', (session: Session) => session.setData('/limits/a', '')],
] as const) {
  test(`a program resets a limit for all processes by ${title} its znode`, async (t) => {
    const { world, sessions } = await scene(t)
    const [one, two, three] = sessions
    const options = { limit: 3, interval: HOUR }
    const [waiting, idle] = [one, two].map(
      (session) => new RateLimiter(session, '/limits/a', options),
    )
    t.is(await drain(one, options, '/limits/a'), 3)
    await two.sync()
    t.false(await idle?.tryAcquire())
    let hasPermit = false
    void waiting?.acquire().then(() => (hasPermit = true))
    await three.sync()
    t.deepEqual([namesIn(three, '/limits'), namesIn(three, '/limits/a')], [['a'], []])
    await reset(three)
    await world.until(() => hasPermit)
    await two.sync()
    t.true(await idle?.tryAcquire())
    t.is(await drain(three, options, '/limits/a'), 1)
  })
}

test('limiters share a count if their paths lead to the same znode, and only then', async (t) => {
  const { sessions } = await scene(t)
  const [one, two] = sessions
  const options = { limit: 2, interval: HOUR }
  t.is(await drain(one.namespace('/app'), options), 2)
  t.is(await drain(two, options, '/app/rate'), 0)
  t.is(await drain(two, options), 2)
  t.deepEqual(namesIn(two, '/app'), ['rate'])
})

test('the znodes live long enough after the interval was made longer', async (t) => {
  const { world, sessions } = await scene(t)
  t.true(await new RateLimiter(sessions[2], '/rate', { limit: 2, interval: 1000 }).tryAcquire())
  const options = { limit: 2, interval: 60_000 }
  t.is(await drain(sessions[0], options), 1)
  await world.advance(15_000)
  t.is(await drain(sessions[1], options), 0)
})

test('a late write does not erase the permits of znodes that were deleted and created again', async (t) => {
  const { world, sessions } = await scene(t, { sessionTimeout: 30_000 })
  const index = sessions.findIndex(({ replica }) => replica.status().role !== 'leading')
  const [cut = sessions[0], other = sessions[0]] = [sessions[index], sessions[(index + 1) % 3]]
  const options = { limit: 20, interval: 2000 }
  const attempt = (session: Session): Promise<boolean> =>
    new RateLimiter(session, '/rate', options).tryAcquire()
  await attempt(cut)
  await world.advance(2500)
  await world.partition([index + 1])
  const late = attempt(cut)
  for (const path of [LOGS, '/rate']) await other.deleteRecursive(path)
  await Promise.all([attempt(other), attempt(other)])
  await world.heal()
  t.true(await late)
  t.is(cut.existsSync('/rate')?.version, 2, 'the late write has succeeded, and was repeated')
  t.is(await drain(other, options), 17)
})

test('a process whose clock is ahead gets no permit early', async (t) => {
  const { sessions } = await scene(t)
  const [early = sessions[0], other = sessions[0]] = sessions.filter(
    ({ replica }) => replica.status().role !== 'leading',
  )
  const options = { limit: 2, interval: INTERVAL }
  stepClock(early, HOUR)
  t.is(await drain(other, options), 2)
  t.is(await drain(early, options), 0)
})

test('a limiter remembers its permits when the clocks jump forward and its znodes expire', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', { limit: 1, interval: INTERVAL })
  t.true(await limiter.tryAcquire())
  for (const session of sessions) stepClock(session, HOUR)
  await world.until(() => sessions[0].existsSync('/rate') === null)
  t.false(await limiter.tryAcquire())
})

test('old permits do not count if their znodes expire during the first call after a restart', async (t) => {
  const options = { limit: 5, interval: HOUR }
  const { world, sessions } = await scene(t, { sessionTimeout: 30_000 })
  for (let n = 0; n < 3; n += 1) await new RateLimiter(sessions[0], '/rate', options).acquire()
  for (const id of [1, 2, 3]) await world.kill(id)
  await world.advance(48 * HOUR)
  for (const id of [1, 2, 3]) await world.restart(id)
  const zk = await world.join(1)
  await world.partition([1])
  t.not(zk.existsSync('/rate'), null)
  const limiter = new RateLimiter(zk, '/rate', options)
  const first = limiter.tryAcquire()
  const other = await world.join(2)
  await world.until(() => other.existsSync('/rate') === null)
  await world.heal()
  let count = Number(await first)
  while (await limiter.tryAcquire()) count += 1
  t.is(count, 5)
})

test('permits of unknown age still count when the clocks jump forward and their znodes expire', async (t) => {
  const options = { limit: 5, interval: HOUR }
  const { world, sessions } = await scene(t, { sessionTimeout: 30_000 })
  const leader = sessions.findIndex(({ replica }) => replica.status().role === 'leading')
  const [one, other] = [sessions[(leader + 1) % 3]!, sessions[(leader + 2) % 3]!]
  const limiter = new RateLimiter(one, '/rate', options)
  await limiter.acquire()
  // The limiter does not know the clock of the next leader.
  await world.kill(leader + 1)
  await world.advance(10_000)
  await world.restart(leader + 1)
  t.is(await drain(other, options), 4)
  await one.sync()
  await world.partition([sessions.indexOf(one) + 1])
  const late = limiter.tryAcquire()
  for (const session of sessions) stepClock(session, 2 * HOUR)
  await world.until(() => other.existsSync('/rate') === null)
  await world.heal()
  t.false(await late)
})

test('permits count for only one more interval when the clocks are set back', async (t) => {
  const { world, sessions } = await scene(t)
  const options = { limit: 2, interval: 1000 }
  t.is(await drain(sessions[0], options), 2)
  for (const session of sessions) stepClock(session, -HOUR)
  await world.advance(10)
  t.is(await drain(sessions[0], options), 0)
  await world.advance(1200)
  t.is(await drain(sessions[0], options), 2)
})

test('a limiter shares its count with sessions that write only the main znode', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const options = { limit: 10, interval: 5000.5 }
  const end = one.clock.wall() + 3000
  const read = (): string => one.getDataSync('/rate', { encoding: 'utf8' }).data
  await one.create('/rate', `{"end":${end},"taken":4}`)
  t.true(await new RateLimiter(one, '/rate', options).tryAcquire())
  t.is(read(), `{"end":${end},"taken":5}`)
  await one.setData('/rate', `{"end":${end},"taken":8}`)
  t.is(await drain(one, options), 2)
  await world.advance(4200)
  t.is(await drain(one, options), 7)
  t.regex(read(), /^\{"end":\d+,"taken":7\}$/)
})

test('limiters that are made for each request share their writes', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  const attempt = (): Promise<boolean> => new RateLimiter(one, '/rate', OPTIONS).tryAcquire()
  const results = await Promise.all(Array.from({ length: 1000 }, attempt))
  t.is(results.filter(Boolean).length, LIMIT)
  t.is(one.existsSync('/rate')?.version, 9)
})

test('the log stays short, however many writes an interval has', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const options = { limit: 80, interval: HOUR }
  for (let n = 0; n < 70; n += 1) {
    await new RateLimiter(one, '/rate', options).acquire()
    await world.advance(1)
  }
  t.true((one.existsSync(`${LOGS}/%2Frate`)?.dataLength ?? Infinity) < 2000)
  t.is(await drain(one, options), 10)
})

test('aborted calls leave no watch behind', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/rate', { limit: 1, interval: HOUR })
  await limiter.acquire()
  const abort = new AbortController()
  const reasons = [1, 2].map(() => reasonOf(limiter.acquire({ signal: abort.signal })))
  // The rejections of dropped promises are not reported as unhandled.
  void limiter.acquire({ signal: abort.signal })
  await world.until(() => watchesOf(sessions[0]) === 1)
  abort.abort('enough')
  void limiter.tryAcquire({ signal: abort.signal })
  t.deepEqual(await Promise.all(reasons), ['enough', 'enough'])
  await world.advance(10)
  t.is(watchesOf(sessions[0]), 0)
})

test('a new leader whose clock is ahead frees no permit early', async (t) => {
  const { world, sessions } = await scene(t)
  const leader = sessions.findIndex(({ replica }) => replica.status().role === 'leading')
  const others = sessions.filter((_, index) => index !== leader)
  for (const session of others) stepClock(session, 4000)
  const [one = sessions[0]] = others
  const options = { limit: 1, interval: 3000 }
  t.is(await drain(one, options), 1)
  await world.kill(leader + 1)
  await one.sync()
  t.is(await drain(one, options, '/other'), 1)
  t.is(await drain(one, options), 0)
})

test('a waiting call gets its permit in the next session of a session that resumes', async (t) => {
  const { world, sessions } = await scene(t)
  await sessions[0].close()
  await world.restart(1)
  const zk = await world.join(1, { resume: true })
  const limiter = new RateLimiter(zk, '/rate', { limit: 1, interval: INTERVAL })
  await limiter.acquire()
  const before = world.now
  const waiting = limiter.acquire()
  await world.expire(zk.current)
  await waiting
  t.true(world.now - before >= INTERVAL)
})

test('a limiter rejects if the parent of its namespace is missing', async (t) => {
  const { sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0].namespace('/missing/app'), '/rate', OPTIONS)
  t.is(await codeOf(limiter.acquire()), 'NO_NODE')
})
