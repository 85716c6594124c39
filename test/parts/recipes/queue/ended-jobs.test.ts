// What a queue tells about its jobs during and after their attempts, and which of them it keeps.
import test from 'ava'
import { op } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { writingStep } from '../../../../lib/recipes/old-queue/management/bulk-changes.js'
import { evictCompleted } from '../../../../lib/recipes/old-queue/outcomes/retention.js'
import { warningsLike } from '../../../support.js'
import { namesIn, watchesOf } from '../support.js'
import { bury, fail, listenersOf, oneVoter, permit, work } from './small-state.js'
import { valuesIn } from './support.js'

const KEEP = { keepCompleted: { count: 9 } }
const COMPLETED = 'completed' as never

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
  const { world, zk, queue } = await oneVoter(t)
  await bury(queue, '')
  const path = (await queue.put('', { id: 'a' }))!
  const waiting = t.throwsAsync(queue.result('a'), {
    code: 'NO_RESULT',
    message: `the job "a" of /q has no result: it is unknown, was cancelled or cleared, or is not kept by the option 'keepCompleted' of its worker`,
  })
  await world.advance(50)
  const letter = '/q/dead/item-0100-id=a,1.1-1'
  await zk.multi([
    op.delete(path),
    op.delete('/q/temporary/id=a,'),
    op.create(letter),
    op.create(`${letter}/failure`, `{"createdAt":${zk.clock.wall()}}`),
  ])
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
  t.deepEqual(await valuesIn(queue, COMPLETED), ['good 1', 'good 2', 'good 3'])
})

test('a job keeps its time of creation through all states, and shows only their times', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const path = (await queue.put('no', { id: 'a', key: 'k', priority: 3, delay: 100 }))!
  const { ctime } = zk.existsSync(path)!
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

test('foreign znodes among ended jobs are skipped, and a damaged result is reported', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const name of ['dead/other', 'completed/other', 'completed/id=a,1.1'])
    await zk.createPath(`/q/${name}`, 'x')
  t.deepEqual(
    [await queue.deadLetters(), await valuesIn(queue, 'dead'), await valuesIn(queue, COMPLETED)],
    [[], [], ['x']],
  )
  await t.throwsAsync(queue.result('a'), {
    code: 'NO_RESULT',
    message: 'the job "a" of /q is completed, but its result was not stored: its record is invalid',
  })
  t.deepEqual([await evictCompleted(zk, '/q'), await evictCompleted(zk, '/q')], [true, false])
})

test('a dead letter that cannot be put back says why', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await bury(queue, '', { id: 'a' })
  const letter = (await queue.deadLetters())[0]!
  const { path } = letter
  await permit(zk, '/q/dead', 17)
  await t.throwsAsync(queue.retryAll(), { code: 'NO_AUTH' })
  await t.throwsAsync(queue.clear('dead'), { code: 'NO_AUTH' })
  await permit(zk, '/q/dead', 31)
  await queue.put('', { id: 'a' })
  t.like(await t.throwsAsync(letter.retry()), {
    code: 'NODE_EXISTS',
    path,
    message: `the dead letter ${path} stays, because another item with its id is in the queue`,
  })
  await letter.delete()
  t.like(await t.throwsAsync(letter.retry()), {
    code: 'NO_NODE',
    path,
    message: `no znode ${path}`,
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
    return [...(await valuesIn(queue, COMPLETED)), ...(await valuesIn(queue, 'dead'))].join(' ')
  }
  t.is(
    await keptAfter(1200, 'a', 'b', 'c', 'a!', 'b!', 'c!'),
    'a b c b! c!',
    'a result stays for a second',
  )
  t.is(await keptAfter(1000, 'd', 'd!'), 'c d c! d!')
  t.is(await keptAfter(2000), 'd d!')
  await stop()
  queue.close()
  t.deepEqual([await keptAfter(2000), watchesOf(zk)], ['d d!', 0])
})

test('a job completes once although an ACL protects the results', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/sealed')
  const warnings = warningsLike(t, /\/sealed/)
  await zk.createPath('/sealed/completed/1.1')
  await permit(zk, '/sealed/completed', 1)
  const errors: unknown[] = []
  const path = await queue.put('')
  const stop = work(queue, () => 1, {
    keepCompleted: { age: 0 },
    onError: (error) => errors.push(error),
  })
  await world.advance(2200)
  await stop()
  t.like(errors, [
    {
      code: 'NO_RESULT',
      path,
      message:
        'the job is completed, but its result was not stored: the write was refused with NO_AUTH',
    },
    undefined,
  ])
  t.is(zk.existsSync(path), null)
  t.deepEqual(await warnings(), [
    'the completed jobs of /sealed cannot be deleted, because of an ACL',
  ])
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

test('a bulk call says when it may have changed some items', async (t) => {
  const step = (code: string, resumes: boolean, signal?: AbortSignal): Promise<never> =>
    writingStep({ session: { resumes } as never, step: (run) => run(signal) }, () =>
      Promise.reject(Object.assign(new Error(code), { code })),
    )
  const code = 'OUTCOME_UNKNOWN'
  await t.throwsAsync(step('SESSION_EXPIRED', true), {
    code,
    message: /its session has expired, and it may have changed some of the items/,
  })
  await t.throwsAsync(step('ANY', true, AbortSignal.abort()), {
    code,
    message: /it was aborted, and may have changed some of the items/,
  })
  await t.throwsAsync(step('SESSION_EXPIRED', false), { code: 'SESSION_EXPIRED' })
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
  for (const value of [1, 2, 3]) item.progress(value)
  await world.advance(50)
  t.like([await queue.get('a'), await other.get('a')], [{ progress: 3 }, { progress: 1 }])
  await world.advance(400)
  item.progress(4)
  t.like(await zk.exists(`/q/progress/${namesIn(zk, '/q/progress')[0]}`), {
    version: 2,
    ephemeralOwner: zk.id,
  })
  await item.requeue()
  item.progress(5)
  await world.advance(200)
  t.deepEqual(namesIn(zk, '/q/progress'), [])
})

test('a lock that a blocked thread has lost goes unnoticed only if the job could not know', async (t) => {
  const { world, queue } = await oneVoter(t)
  const items = []
  for (const field of ['data', 'held', 'token', 'session', 'signal', 'data', 'data'] as const) {
    await queue.put('')
    const item = await queue.takeLocked()
    t.truthy(item[field])
    t.is(item.lapse(), undefined)
    items.push(item)
  }
  await items[6]!.done()
  await world.blockMainThread(1, 11_000)
  await world.advance(50)
  t.false(items[5]!.held)
  t.deepEqual(
    items.map((item) => item.lapse()),
    ['unnoticed', 'unnoticed', 'noticeable', 'noticeable', 'noticeable', 'noticeable', undefined],
  )
  t.true(items[0]!.signal.aborted && items[4]!.signal.aborted)
})
