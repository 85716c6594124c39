// What a queue tells about its jobs during and after their attempts, and which of them it keeps.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { watchesOf } from '../support.js'
import { bury, fail, listenersOf, oneVoter, permit, work } from './small-state.js'
import { UNUSED_MS, valuesIn } from './support.js'

const KEEP = { keepCompleted: { count: 9 } }

test('a waiting result reports its own dead letter, not an older one with its id', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await bury(queue, 'old', { id: 'a' })
  await queue.put('', { id: 'a' })
  const listeners = listenersOf(zk)
  const waiting = t.throwsAsync(queue.result('a'), {
    code: 'JOB_FAILED',
    message: 'the job "a" of /q has failed: new',
  })
  await (await queue.takeLocked()).bury('new')
  t.like(await waiting, { path: '/q' })
  t.is(listeners.size, 0)
})

test('a waiting result does not report the dead letter of a later job', async (t) => {
  const { world, queue } = await oneVoter(t)
  await bury(queue, '')
  await queue.put('', { id: 'a' })
  const waiting = t.throwsAsync(queue.result('a'), {
    code: 'NO_RESULT',
    message: `the job "a" of /q has no result: it is unknown, was cancelled or cleared, or had ended before this call and is not kept by the option 'keepCompleted' of its worker`,
  })
  await world.advance(50)
  await Promise.all([queue.cancel('a'), bury(queue, 'later', { id: 'a' })])
  t.like(await waiting, { path: '/q' })
})

test('an id means its newest job, whether that is completed or dead', async (t) => {
  const { world, queue } = await oneVoter(t)
  work(queue, (data) => (data.includes('bad') ? fail(data) : 1), { attempts: 1, ...KEEP })
  for (const text of ['bad 1', 'bad 2', 'good 1', 'good 2', 'bad 3', 'good 3']) {
    await queue.put(text, { id: 'a' })
    await world.advance(100)
    t.is(String((await queue.get('a'))?.data), text)
  }
  t.deepEqual(await valuesIn(queue, 'dead', 1), ['bad 2', 'bad 3'])
  t.deepEqual(await valuesIn(queue, 'completed'), ['good 1', 'good 2', 'good 3'])
})

test('a job keeps its time of creation through all states, and shows only their times', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const before = zk.clock.wall()
  await queue.put('no', { id: 'a', key: 'k', priority: 3, delay: 100 })
  const ctime = Number((await queue.get('a'))!.createdAt)
  t.true(ctime >= Math.floor(before) && ctime <= zk.clock.wall())
  const shows = async (state: string, attempts: number, fields: string): Promise<void> => {
    const job = (await queue.get('a'))!
    t.like(job, { state, attempts, id: 'a', key: 'k', priority: 3, createdAt: new Date(ctime) })
    const optional = ['dueAt', 'startedAt', 'failedAt', 'error', 'stack'] as const
    t.is(optional.filter((field) => job[field] !== undefined).join(' '), fields)
    t.false('progress' in job)
  }
  await shows('delayed', 0, 'dueAt')
  await world.advance(200)
  await shows('waiting', 0, '')
  work(queue, (data, { attempt }) => (attempt === 1 ? fail(data) : world.advance(200)), {
    attempts: 2,
    retryDelay: 200,
    ...KEEP,
  })
  await world.advance(100)
  await shows('delayed', 1, 'dueAt failedAt error stack')
  await world.advance(200)
  await shows('running', 1, 'startedAt failedAt error stack')
  const { startedAt } = (await queue.get('a'))!
  await queue.result('a')
  await shows('completed', 2, 'startedAt')
  t.like(await queue.get('a'), { startedAt })
})

test('a dead letter that cannot be put back says why', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await bury(queue, '', { id: 'a' })
  const letter = (await queue.deadLetters())[0]!
  const { path } = letter
  await permit(zk, '/q/log', 17)
  await t.throwsAsync(queue.retryAll(), { code: 'NO_AUTH' })
  await t.throwsAsync(queue.clear('dead'), { code: 'NO_AUTH' })
  await permit(zk, '/q/log', 31)
  await queue.put('', { id: 'a' })
  t.like(await t.throwsAsync(letter.retry()), {
    code: 'NODE_EXISTS',
    path: '/q',
    message: `the dead letter ${path} stays, because another item with its id is in the queue`,
  })
  await letter.delete()
  t.like(await t.throwsAsync(letter.retry()), {
    code: 'NO_NODE',
    path: '/q',
    message: `the dead letter ${path} is gone`,
  })
})

test('retention deletes the oldest jobs by count and by age, and ends with its worker', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const keep = { count: 2, age: 3500 }
  const stop = work(queue, (data) => (data.includes('!') ? fail(data) : 1), {
    attempts: 1,
    keepDead: keep,
    keepCompleted: keep,
  })
  const keptAfter = async (ms: number, ...texts: string[]): Promise<string> => {
    for (const text of texts) await queue.put(text)
    await world.advance(ms)
    return [...(await valuesIn(queue, 'completed')), ...(await valuesIn(queue, 'dead'))].join(' ')
  }
  t.is(
    await keptAfter(1200, 'a', 'b', 'c', 'a!', 'b!', 'c!'),
    'a b c a! b! c!',
    'a result and a dead letter stay for a second',
  )
  t.is(await keptAfter(1000, 'd', 'd!'), 'c d c! d!')
  t.is(await keptAfter(2000), 'd d!')
  await stop()
  queue.close()
  t.is(await keptAfter(2000), 'd d!')
  await world.advance(UNUSED_MS)
  t.is(watchesOf(zk), 0)
})

test('a bulk call works in batches of 200, and a listing returns each item once', async (t) => {
  const { queue } = await oneVoter(t)
  const texts = Array.from({ length: 201 }, (_, at) => `${at}`)
  await Promise.all(texts.map((text) => queue.put(text)))
  t.deepEqual(await valuesIn(queue, 'waiting', 120), texts.slice(120))
  const steps: string[] = []
  const onProgress = (done: number, total: number): void => void steps.push(`${done}/${total}`)
  for (const count of [1, 0])
    t.is(
      await queue.clear('waiting', { filter: ({ data }) => String(data) === '7', onProgress }),
      count,
    )
  t.deepEqual(steps, ['200/201', '201/201', '200/200'])
})

test('a bulk call that is aborted while it writes says that it may have changed some items', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await queue.put('')
  const aborting = new AbortController()
  const filter = (): boolean => {
    zk.clock.afterTurn(() => zk.clock.afterTurn(() => aborting.abort()))
    return true
  }
  const clearing = queue.clear('waiting', { filter, signal: aborting.signal })
  await t.throwsAsync(clearing, { code: 'OUTCOME_UNKNOWN' })
})

test("a computed backoff is bounded, and gives way to the job's own or to the default", async (t) => {
  const { world, queue } = await oneVoter(t)
  const delays: Record<string, unknown> = {
    long: Infinity,
    day: 86_400_000,
    nan: NaN,
    text: '5',
    own: 1,
    fit: 700,
  }
  const errors: string[] = []
  for (const id of Object.keys(delays))
    await queue.put(id, { id, retryDelay: id === 'own' ? 900 : undefined })
  work(queue, fail, {
    attempts: 2,
    retryDelay: (_, error) => delays[(error as Error).message] as number,
    onError: (error) => error instanceof TypeError && errors.push(error.message),
  })
  await world.advance(200)
  const waits = []
  for await (const { id, dueAt, failedAt } of queue.list('delayed'))
    waits.push(`${id} ${Number(dueAt) - Number(failedAt)}`)
  t.deepEqual(waits, [
    'fit 700',
    'own 900',
    'nan 1000',
    'text 1000',
    'day 86400000',
    'long 315360000000',
  ])
  t.deepEqual(
    errors,
    ['NaN', '"5"'].map(
      (text) => `the function 'retryDelay' must return a number of ms, not ${text}`,
    ),
  )
})

test("a job's signal tells a timeout from a cancellation, and is silent after a success", async (t) => {
  const { world, queue } = await oneVoter(t)
  const signals: AbortSignal[] = []
  for (const text of ['quick', 'slow']) await queue.put(text)
  const stop = work(queue, (_, { signal }) => signals.push(signal) > 1 && world.advance(200), {
    attempts: 1,
    timeout: 100,
  })
  await world.advance(300)
  await stop()
  const path = await queue.put('', { id: 'a' })
  const item = await queue.takeLocked()
  await queue.cancel('a', { running: true })
  t.like(
    [...signals, item.signal].map(({ reason }): unknown => reason),
    [
      undefined,
      {
        name: 'TimeoutError',
        code: 'ETIMEDOUT',
        message: 'the consumer has not finished within its timeout of 100 ms',
      },
      { code: 'JOB_CANCELLED', message: 'the job was cancelled', path },
    ],
  )
})

test('progress is merged into few writes, and ends with its attempt', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const other = new Queue(await zk.replica.openSession(), '/q')
  await queue.put('', { id: 'a' })
  const item = await queue.takeLocked()
  const writes = (): number => zk.existsSync('/q/log')!.cversion
  const before = writes()
  for (const value of [1, 2, 3]) item.progress(value)
  await world.advance(50)
  t.like(await other.get('a'), { progress: 1 })
  await world.advance(400)
  t.like([await other.get('a'), writes() - before], [{ progress: 3 }, 2])
  await item.requeue()
  item.progress(5)
  await world.advance(200)
  await queue.takeLocked()
  t.false('progress' in (await other.get('a'))!)
})

for (const [field, runs] of [
  ['data', 1],
  ['held', 1],
  ['token', 2],
  ['session', 2],
  ['signal', 2],
] as const)
  test(`a job that reads item.${field}, and then blocks its thread beyond its session, runs ${runs === 1 ? 'once' : 'again'}`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const queue = new Queue<Coordinator>(await zk.replica.openSession({ resume: true }), '/q')
    await queue.put('', { id: 'a' })
    let count = 0
    const job: Parameters<typeof work>[1] = async (_, item) => {
      if ((count += 1) > 1) return
      t.truthy(item[field])
      await world.blockMainThread(1, 20_000)
    }
    work(queue, job, KEEP)
    await queue.result('a')
    t.is(count, runs)
  })
