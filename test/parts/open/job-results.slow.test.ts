// Kept results, progress, the cancellation of running jobs, and custom backoff.
import { once } from 'node:events'
import test from 'ava'
import { inBoth, services } from './support.js'

const KEEP = { keepCompleted: { count: 100 } }
const NO_RESULT = { code: 'NO_RESULT' }
const forever = () => new Promise<never>(() => undefined)

async function idsOf(items: AsyncIterable<{ id: string | undefined }>) {
  const ids = []
  for await (const { id } of items) ids.push(id)
  return ids
}

inBoth(
  test,
  'a result reaches another process, before and after completion',
  async (t, { one, two }) => {
    const [queue, worker] = [
      one.queue<number>('q').withResults<number>(),
      two.queue<number>('q').withResults<number>(),
    ]
    worker.work((n, item) => {
      if (item.attempt === 1) throw new Error('busy')
      item.progress(100)
      return 2 * n
    }, KEEP)
    const id = 'a, long/id@'.repeat(20)
    void queue.put(21, { id, key: 'k', delay: 10_000 })
    t.deepEqual([await queue.result(id), await queue.result(id)], [42, 42])
    const job = await queue.get(id)
    t.like(job, {
      state: 'completed',
      id,
      key: 'k',
      value: 21,
      result: 42,
      attempts: 2,
      progress: 100,
    })
    t.true(
      job?.state === 'completed' &&
        +job.completedAt >= +job.startedAt &&
        +job.startedAt >= +job.createdAt! + 11_000,
    )
    t.deepEqual(await queue.counts(), { waiting: 0, running: 0, delayed: 0, dead: 0 })
  },
)

inBoth(
  test,
  'a waiting call rejects if its job ends without a result',
  async (t, { one, two, world }) => {
    const [queue, other] = [one.queue('q'), two.queue('q')]
    await t.throwsAsync(queue.result('a'), NO_RESULT)
    const run = async (...args: Parameters<typeof other.work>) => {
      const worker = other.work(...args)
      await world.advance(500)
      await worker.stop()
    }
    await queue.put(0, { id: 'a' })
    await run(() => 'of an earlier job', KEEP)
    for (const [end, error] of [
      [
        () => run(() => Promise.reject(new Error('boom')), { attempts: 1 }),
        { code: 'JOB_FAILED', message: /boom/ },
      ],
      [() => other.cancel('a'), NO_RESULT],
      [() => other.clear('waiting'), NO_RESULT],
      [() => one.zk.close(), { code: 'SESSION_CLOSED' }],
    ] as const) {
      await queue.put(0, { id: 'a' })
      await Promise.all([
        t.throwsAsync(queue.result('a'), error),
        world.advance(100).then<unknown>(end),
      ])
    }
  },
)

inBoth(
  test,
  'a waiting call follows a replacement, and outlives its session',
  async (t, { one, two, world, expire }) => {
    const [queue, other] = [one.queue('q'), two.queue('q')]
    await queue.put('old', { id: 'a' })
    const result = queue.result('a')
    await t.throwsAsync(queue.result('a', { timeout: 100 }), { any: true, name: 'TimeoutError' })
    await expire(one)
    other.work(async (value) => {
      if (value === 'old') await other.put('new', { id: 'a', replace: true })
      return value
    }, KEEP)
    t.is(await result, 'new')
    await world.advance(100)
    t.deepEqual(await idsOf(queue.withResults().list('completed')), ['a'])
  },
)

inBoth(
  test,
  'a result that cannot be stored does not repeat its job',
  async (t, { one, zk, world, errors }) => {
    const queue = one.queue<number>('q')
    const results = [/a/, 'x'.repeat(2 ** 23), 'x'.repeat(20_000), 'x'.repeat(1000)]
    const runs: number[] = []
    queue.work((n) => (runs.push(n), results[n]), KEEP)
    for (const n of results.keys()) {
      if (n === 2) await zk.setQuota('/queues', { hardBytes: 10_000 })
      await queue.put(n, { id: `${n}`, delay: 1000 })
      if (n === 3) await zk.setACL('/queues/q', [{ scheme: 'world', id: 'anyone', perms: 1 }])
      await t.throwsAsync(queue.result(`${n}`), NO_RESULT)
      t.is((await queue.withResults().get(`${n}`))?.state, n < 3 ? 'completed' : undefined)
    }
    await world.advance(5000)
    t.deepEqual(runs, [0, 1, 2, 3])
    t.deepEqual(errors, Array(4).fill('queue q: NO_RESULT'))
  },
)

inBoth(
  test,
  'completed jobs are deleted by count, by age and by clear',
  async (t, { one, two, zk, world }) => {
    const queue = one.queue<string>('q')
    const ids = ['a', 'b', 'c', 'd', 'e', 'f']
    for (const id of ids) await queue.put(id, { id })
    const results = Promise.all(ids.map((id) => queue.result(id)))
    two
      .queue('q')
      .work((id, item) => (item.progress(1), id), { keepCompleted: { count: 3, age: 10_000 } })
    t.deepEqual(await results, ids)
    await world.advance(3000)
    t.is(
      await queue.withResults().clear('completed', { filter: ({ result }) => result === 'e' }),
      1,
    )
    t.deepEqual(await idsOf(queue.withResults().list('completed')), ['d', 'f'])
    await world.advance(90_000)
    t.is(zk.existsSync('/queues/q'), null)
  },
)

inBoth(
  test,
  'progress is merged, and ends with its attempt',
  async (t, { one, two, zk, world }) => {
    const [queue, other] = [one.queue('q'), two.queue('q')]
    await queue.put(0, { id: 'a' })
    const reports: ((value: unknown) => void)[] = []
    other.work((_, item) => (reports.push((value) => item.progress(value)), forever()), {
      timeout: 2000,
      retryDelay: 0,
    })
    await world.until(() => reports.length === 1)
    for (let n = 1; n <= 1000; n++) reports[0]!(n)
    t.is((await other.get('a'))?.progress, 1000)
    await world.advance(500)
    t.is((await queue.get('a'))?.progress, 1000)
    const log = zk.getChildrenSync('/queues/q/log').children
    const stored = log.map((name) => zk.getDataSync(`/queues/q/log/${name}`).data).join('')
    t.is(stored.match(/"progress"/g)?.length, 2)
    await world.advance(2000)
    reports[0]!('after the timeout')
    await world.advance(500)
    t.is((await queue.get('a'))?.progress, 1000)
    await world.until(() => reports.length === 2)
    reports[0]!('late')
    await world.advance(500)
    t.false('progress' in (await queue.get('a'))!)
    t.throws(() => reports[1]!(undefined), { code: 'BAD_ARGUMENTS' })
    t.throws(() => reports[1]!('x'.repeat(5000)), { code: 'DATA_TOO_LARGE' })
  },
)

for (const ending of ['throws', 'returns', 'crashes'])
  inBoth(
    test,
    `a cancelled job holds its key until it ${ending}, and is not retried`,
    async (t, { one, two, world, errors, expire }) => {
      const queue = one.queue('q')
      const events: unknown[] = []
      const ended = new AbortController()
      for (const id of ['a', 'b']) await queue.put(id, { id, key: 'k' })
      two.queue('q').work(
        async (id, { signal }) => {
          events.push(id)
          if (id === 'b') return
          await once(signal, 'abort')
          events.push(signal.reason.code)
          await once(ended.signal, 'abort')
          if (ending === 'throws') signal.throwIfAborted()
        },
        { ...KEEP, concurrency: 2 },
      )
      await world.advance(500)
      t.deepEqual(
        [await queue.cancel('a'), await queue.cancel('a', { running: true })],
        [false, true],
      )
      await world.advance(5000)
      t.deepEqual(events, ['a', 'JOB_CANCELLED'])
      if (ending === 'crashes') await expire(two)
      ended.abort()
      await world.advance(ending === 'crashes' ? 3000 : 200)
      t.deepEqual(events, ['a', 'JOB_CANCELLED', 'b'])
      await t.throwsAsync(queue.result('a'), NO_RESULT)
      t.deepEqual(
        errors.filter((error) => error.startsWith('queue')),
        [],
      )
    },
  )

inBoth(
  test,
  'a function computes the backoff, and attempts still count',
  async (t, { one, world, errors }) => {
    const queue = one.queue('q')
    const times: number[] = []
    const delays = [0, 7000, -1, NaN]
    queue.work(() => Promise.reject(new Error(`${times.push(world.now)}`)), {
      attempts: 4,
      retryDelay: (attempt, error) => (
        t.is((error as Error).message, `${attempt}`),
        delays[attempt]!
      ),
    })
    await queue.put(0, { id: 'a' })
    await t.throwsAsync(queue.result('a'), { code: 'JOB_FAILED' })
    t.deepEqual(
      times.slice(1).map((time, at) => Math.round((time - times[at]!) / 1000)),
      [7, 0, 4],
    )
    t.true(errors.includes('queue q: BAD_ARGUMENTS'))
  },
)

test('unbounded retention and other invalid arguments are refused', async (t) => {
  const queue = (await services(t, 'replicas')).one.queue('q')
  const refusal = { code: 'BAD_ARGUMENTS' }
  for (const keep of [
    true,
    null,
    {},
    { count: 0 },
    { count: Infinity },
    { age: Infinity },
    { count: 1, evict: true },
    { max: 1 },
  ])
    t.throws(() => queue.work(forever, { keepCompleted: keep as never }), refusal)
  await t.throwsAsync(queue.result(1 as never), refusal)
  await t.throwsAsync(queue.cancel('a', { running: 1 as never }), refusal)
  await t.throwsAsync(queue.put(0, { retryDelay: (() => 1) as never }), refusal)
})

inBoth(test, 'a call for a result does not see a later put of its id', async (t, { one }) => {
  const queue = one.queue('q')
  queue.work((value) => value, KEEP)
  await queue.put('old', { id: 'a' })
  await queue.result('a')
  t.deepEqual(await Promise.all([queue.result('a'), queue.put('new', { id: 'a' })]), ['old', true])
})

inBoth(
  test,
  'neither a put nor close overtakes a job whose result is refused',
  async (t, { one, two, zk, world }) => {
    const queue = one.queue('q')
    const runs: unknown[] = []
    await queue.put('put', { id: 'a' })
    await zk.setQuota('/queues', { hardBytes: 10_000 })
    queue.work((then) => {
      runs.push(then)
      one.zk.clock.afterTurn(
        () => void (then === 'put' ? queue.put('close', { id: 'a' }) : one.zk.close()),
      )
      return 'x'.repeat(20_000)
    }, KEEP)
    await world.advance(3000)
    t.deepEqual([runs, (await two.queue('q').counts()).waiting], [['put', 'close'], 0])
  },
)

test('completed jobs take at most a quarter of the state', async (t) => {
  const { world, one } = await services(t, 'replicas')
  const origin = { ...one.zk.origin, stateLimitBytes: () => 2 ** 23 }
  for (const zk of [one.zk, one.zk.current]) Object.defineProperty(zk, 'origin', { value: origin })
  const queue = one.queue('q')
  queue.work(() => 'x'.repeat(800_000), KEEP)
  for (const id of ['a', 'b', 'c', 'd']) await queue.put(0, { id })
  await world.advance(3000)
  t.deepEqual(await idsOf(queue.withResults().list('completed')), ['c', 'd'])
})

inBoth(
  test,
  'calls for one result hold up neither each other nor puts',
  async (t, { one, two, world }) => {
    const queue = one.queue('q')
    let runs = 0
    two.queue('q').work(() => world.advance(300).then(() => ++runs), KEEP)
    const calls = Array.from(
      { length: 200 },
      () => (void queue.put(0, { id: 'a' }), queue.result('a')),
    )
    t.deepEqual(new Set(await Promise.all(calls)), new Set([1]))
  },
)

inBoth(
  test,
  'a call that begins during an outage waits for its result',
  async (t, { one, two, world }) => {
    await one.queue('q').put(0, { id: 'a' })
    await world.partition([1], [2], [3])
    await world.until(() => one.zk.state === 'suspended')
    const result = one.queue('q').result('a')
    await world.advance(6000)
    await world.heal()
    two.queue('q').work(() => 1, KEEP)
    t.is(await result, 1)
  },
)

inBoth(
  test,
  '`get` and `result` find a dead letter while it is retried',
  async (t, { one, two, world }) => {
    const [queue, other] = [one.queue<boolean>('q'), two.queue<boolean>('q')]
    other.work((fails) => (fails ? Promise.reject(new Error('down')) : 'earlier'), {
      attempts: 1,
      ...KEEP,
    })
    const ids = ['a', 'b', 'c', 'd']
    for (const id of ids.slice(2)) await queue.put(false, { id }).then(() => queue.result(id))
    for (const id of ids) {
      await queue.put(true, { id })
      await t.throwsAsync(queue.result(id), { code: 'JOB_FAILED' })
    }
    await queue.pause()
    const calls = []
    for (const [index, letter] of (await other.deadLetters()).entries()) {
      const retried = world.advance(30).then(() => letter.retry())
      for (let ms = 0; ms < 50; ms += 1) {
        calls.push(
          queue.get(ids[index]!).then((job) => job?.state),
          queue
            .result(ids[index]!, { timeout: 2000 })
            .catch(({ name, code }) => (name === 'TimeoutError' ? 'waiting' : code)),
        )
        await world.advance(1)
      }
      await retried
    }
    t.deepEqual([...new Set((await Promise.all(calls)).map(String))].sort(), [
      'JOB_FAILED',
      'dead',
      'waiting',
    ])
  },
)
