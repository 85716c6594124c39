// `addAll`, `remove`, `update`, long backoffs, and results that are not kept.
import test from 'ava'
import { outcomeUnknown } from '../../../lib/app/api/refusal.js'
import type { Job } from '../../../lib/index.js'
import { open } from '../../../lib/index.js'
import { OpenQueue } from '../../../lib/recipes/queue/stored/open-queue.js'
import { fill, oneVoter } from '../recipes/queue/small-state.js'
import { services, withVoters } from './support.js'

const inBoth = withVoters(1)
const HOUR_MS = 3_600_000
const EMPTY = { waiting: 0, running: 0, delayed: 0, dead: 0 }
const fail = (): Promise<never> => Promise.reject(new Error('no'))

function gate(): { opened: Promise<void>; open: () => void } {
  let resolve = (): void => undefined
  return { opened: new Promise((given) => (resolve = given)), open: () => resolve() }
}

inBoth(test, 'addAll keeps the order, and leaves out duplicates', async (t, { one, world }) => {
  const queue = one.queue<string>('q')
  await queue.add('first', { id: 'a' })
  const ids = await queue.addAll([
    { value: 'duplicate', id: 'a' },
    { value: 'zwölf' },
    { value: 'b', id: 'b' },
    { value: 'duplicate', id: 'b' },
    { value: 'last' },
  ])
  t.like(ids, { 0: 'a', 2: 'b', 3: 'b', length: 5 })
  t.like(await queue.get(ids[4]!), { value: 'last' })
  t.deepEqual(await queue.addAll([]), [])
  const ran: string[] = []
  queue.work((value) => ran.push(value))
  await world.advance(2000)
  t.deepEqual(ran, ['first', 'zwölf', 'b', 'last'])
})

inBoth(test, 'addAll adds no job if one is refused', async (t, { one }) => {
  const queue = one.queue('q')
  const good = { value: 1 }
  const large = { value: 'x'.repeat(400_000) }
  const BAD = { code: 'BAD_ARGUMENTS' }
  await t.throwsAsync(queue.addAll([good, { value: () => 1 }]), BAD)
  await t.throwsAsync(queue.addAll([good, { value: 1, priority: -1 }]), BAD)
  // @ts-expect-error -- no value
  await t.throwsAsync(queue.addAll([good, { data: 1 }]), { message: /jobs\[1\].*'value'/ })
  // @ts-expect-error -- a replacement could be refused alone
  await t.throwsAsync(queue.addAll([good, { value: 1, id: 'a', replace: true }]), BAD)
  const tooMany = Array.from({ length: 30 }, () => large)
  await t.throwsAsync(queue.addAll(tooMany), { code: 'DATA_TOO_LARGE' })
  await t.throwsAsync(queue.addAll([good, good, good], { maxLength: 2 }), { message: /maxLength/ })
  t.deepEqual(await queue.counts(), EMPTY)
  const twice = { value: 1, id: 'a' }
  await t.notThrowsAsync(queue.addAll([good, twice, twice], { maxLength: 2 }))
})

test('a full state refuses addAll as a whole, and keeps the old value of a job', async (t) => {
  const { zk, world } = await oneVoter(t)
  const queue = (await open({ session: zk, onError: () => undefined })).queue<string>('q')
  const value = 'x'.repeat(100_000)
  const FULL = { code: 'QUOTA_EXCEEDED' }
  await t.throwsAsync(queue.addAll(Array.from({ length: 9 }, () => ({ value }))), FULL)
  t.deepEqual(await queue.counts(), EMPTY)
  const id = await queue.add('old')
  const job = await new Promise<Job<string>>((resolve) => {
    queue.work((_, running) => (resolve(running), new Promise(() => undefined)))
  })
  await fill(zk)
  await t.throwsAsync(job.update(value), FULL)
  await world.advance(1000)
  t.like(await queue.get(id), { value: 'old', state: 'running' })
})

inBoth(test, 'remove takes a job in each state', async (t, { one, two, world }) => {
  const queue = one.queue<string>('q').withResults()
  let signal: AbortSignal | undefined
  const worker = two.queue<string>('q').work(
    (value, job) => {
      if (value !== 'running') return value === 'dead' ? fail() : 1
      signal = job.signal
      return new Promise((resolve) => job.signal.addEventListener('abort', resolve))
    },
    { attempts: 1, keepCompleted: { count: 10 } },
  )
  for (const id of ['dead', 'dead', 'completed', 'running', 'waiting']) {
    await queue.add(id, { id })
    await world.advance(500)
  }
  await queue.add('delayed', { id: 'delayed', delay: HOUR_MS })
  for (const id of ['waiting', 'delayed', 'dead', 'completed', 'running']) {
    t.like(await queue.get(id), { state: id })
    t.true(await queue.remove(id))
    t.is(await queue.get(id), undefined)
    t.false(await queue.remove(id))
  }
  await worker.stop()
  t.like(signal?.reason, { code: 'JOB_CANCELLED' })
  t.deepEqual(await queue.counts(), EMPTY)
})

test('remove leaves nothing of a job whose worker is gone', async (t) => {
  const { one, two, world, zk } = await services(t, 'replicas', { size: 1 })
  const id = await one.queue('q').add(1)
  await new Promise<void>((start) => two.queue('q').work(() => (start(), gate().opened)))
  await two.close()
  await world.advance(1000)
  t.true(await one.queue('q').remove(id))
  await world.advance(140_000)
  t.is(await zk.exists('/queues/q'), null)
})

inBoth(test, 'an update reaches later attempts, which keep counting', async (t, { one, world }) => {
  const queue = one.queue<number>('q')
  const seen: number[][] = []
  const id = await queue.add(10, { attempts: 3, retryDelay: 100 })
  queue.work(async (value, job) => {
    seen.push([value, job.attempt])
    await job.update(value + 1)
    await fail()
  })
  await world.advance(5000)
  t.deepEqual(seen.flat(), [10, 1, 11, 2, 12, 3])
  t.like(await queue.get(id), { state: 'dead', value: 13 })
})

inBoth(test, 'an update outlives its session, and a lost job makes none', async (t, scene) => {
  const queue = scene.one.queue<string>('q')
  const jobs: [string, Job<string>][] = []
  const id = await queue.add('first')
  const run = (value: string, job: Job<string>) => new Promise(() => jobs.push([value, job]))
  queue.work(run)
  await scene.world.until(() => jobs.length === 1)
  await jobs[0]![1].update('second')
  scene.two.queue<string>('q').work(run)
  await scene.expire(scene.one)
  await scene.world.until(() => jobs.length === 2)
  await t.throwsAsync(jobs[0]![1].update('stale'))
  t.deepEqual([jobs[1]![0], (await queue.get(id))?.value], ['second', 'second'])
})

test('an update is validated, and does not undo a replacement', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const validate = (value: unknown): value is string => typeof value === 'string'
  const queue = one.queue('q', { validate })
  const seen: string[] = []
  await queue.add('first', { id: 'a' })
  queue.work(async (value, job) => {
    if (seen.push(value) > 1) return
    // @ts-expect-error -- no string
    await t.throwsAsync(job.update(1), { code: 'BAD_DATA' })
    await queue.add('replaced', { id: 'a', replace: true })
    await job.update('updated')
  })
  await world.until(() => seen.length === 2)
  t.deepEqual(seen, ['first', 'replaced'])
})

test('a backoff exceeds an hour only if the program says so', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const hoursAfter = async (name: string, put: object, work: object): Promise<number> => {
    const queue = one.queue(name)
    const id = await queue.add(1, put)
    queue.work(fail, work)
    for (let failures = 1; failures < 3; failures++) {
      await world.advance(500)
      await queue.runNow(id)
    }
    await world.advance(500)
    const { dueAt, failedAt } = (await queue.get(id))!
    return Math.round((dueAt!.getTime() - failedAt!.getTime()) / HOUR_MS)
  }
  const retryDelay = HOUR_MS
  t.is(await hoursAfter('a', {}, { retryDelay }), 1)
  t.is(await hoursAfter('b', {}, { retryDelay: 2 * HOUR_MS }), 2)
  t.is(await hoursAfter('c', {}, { retryDelay, maxRetryDelay: Infinity }), 4)
  t.is(await hoursAfter('d', { maxRetryDelay: Infinity }, { retryDelay, maxRetryDelay: 0 }), 4)
  t.is(await hoursAfter('e', { retryDelay }, { maxRetryDelay: 3 * HOUR_MS }), 3)
})

inBoth(test, 'waiting calls get a result that is not kept', async (t, { one, two, world, zk }) => {
  const queue = one.queue<number>('q').withResults()
  const { opened, open: finish } = gate()
  const worker = two.queue<number>('q').work((value) => opened.then(() => value || undefined))
  const ids = await queue.addAll([{ value: 1 }, { value: 0 }, { value: 3 }])
  await world.advance(1000)
  const results = [queue.result(ids[0]!), two.queue('q').result(ids[0]!), queue.result(ids[1]!)]
  await world.advance(1000)
  finish()
  t.deepEqual(await Promise.all(results), [1, 1, undefined])
  await world.advance(1000)
  await t.throwsAsync(queue.result(ids[2]!), { code: 'NO_RESULT', message: /had ended before/ })
  t.is(await queue.get(ids[0]!), undefined)
  t.true((await queue.list('completed').next()).done)
  await worker.stop()
  await world.advance(140_000)
  t.deepEqual((await zk.getChildren('/queues').catch(() => ({ children: [] }))).children, [])
})

inBoth(test, 'a result reaches a call that its worker has not seen', async (t, { one, errors }) => {
  const queue = one.queue<number>('q')
  const id = await queue.add(1)
  const result = new Promise((resolve) => {
    // The mark is in the batch of the completion, and ahead of it.
    queue.work(() => (resolve(queue.result(id)), 'done'))
  })
  t.is(await result, 'done')
  t.deepEqual(errors, [])
})

inBoth(test, 'a call in the tick of its add never comes too late', async (t, { one, two }) => {
  two.queue<number>('q').work((value) => -value, { concurrency: 5 })
  const queue = one.queue<number>('q')
  for (let value = 1; value < 20; value++) {
    const [, result] = await Promise.all([queue.add(value, { id: 'a' }), queue.result('a')])
    t.is(result, -value)
  }
})

test('a late call does not get the result of an earlier job with its id', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue<number>('q')
  queue.work((value) => value)
  t.deepEqual(await Promise.all([queue.add(1, { id: 'a' }), queue.result('a')]), ['a', 1])
  await queue.add(2, { id: 'a' })
  await world.advance(1000)
  await t.throwsAsync(queue.result('a'), { code: 'NO_RESULT' })
})

inBoth(test, 'a call gets the result of a job that ends in its batch', async (t, { one }) => {
  const queue = one.queue<number>('q')
  const id = await queue.add(1)
  const first = queue.result(id)
  const second = new Promise((resolve) => {
    // A write behind the call keeps its batch open for the completion.
    queue.work(() => (resolve(queue.result(id)), void queue.runNow(id), 'done'))
  })
  t.deepEqual(await Promise.all([first, second]), ['done', 'done'])
})

for (const end of ['close', 'drain'] as const)
  test(`a result reaches an unseen call through a ${end}`, async (t) => {
    const { one, two } = await services(t, 'replicas', { size: 1 })
    const id = await one.queue('q').add(1)
    const { opened, open: finish } = gate()
    await new Promise<void>((start) => two.queue('q').work(() => (start(), opened.then(() => 2))))
    const result = one.queue('q').result(id)
    // This sends the mark ahead of the completion.
    two
      .queue('q')
      .result(id)
      .catch(() => undefined)
    finish()
    for (let ticks = 0; ticks < 50; ticks++) await Promise.resolve()
    await (end === 'drain' ? two.drain() : two.close({ timeout: 0 }))
    t.is(await result, 2)
  })

test('a call marks its job again until a mark is stored', async (t) => {
  const { one, two, world } = await services(t, 'replicas', { size: 1 })
  const id = await two.queue('q').add(1)
  const { writes } = OpenQueue.of(one.zk, '/queues/q')
  const send = writes.send.bind(writes)
  writes.send = () => Promise.reject(outcomeUnknown('the session has expired'))
  const result = one.queue('q').result(id)
  await world.advance(100)
  writes.send = send
  await world.advance(3000)
  two.queue('q').work(() => 2)
  t.is(await result, 2)
})

test('a dead letter stays until a waiting call can have read it', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q')
  queue.work(fail, { attempts: 1, keepDead: { count: 0 } })
  await world.advance(500)
  const id = await queue.add(1)
  await t.throwsAsync(queue.result(id), { code: 'JOB_FAILED' })
  await world.advance(900)
  t.like(await queue.get(id), { state: 'dead' })
  await world.advance(2000)
  t.is(await queue.get(id), undefined)
})

test('a kept result does not expire because a call has waited for it', async (t) => {
  const { one, world } = await services(t, 'replicas', { size: 1 })
  const queue = one.queue('q')
  const id = await queue.add(1)
  const result = queue.result(id)
  queue.work(() => 2, { keepCompleted: { count: 10 } })
  t.is(await result, 2)
  await world.advance(90_000)
  t.is(await queue.result(id), 2)
})

test('an awaited job ends although its result cannot be stored', async (t) => {
  const { zk } = await oneVoter(t)
  const queue = (await open({ session: zk, onError: () => undefined })).queue<number>('q')
  const ids = await queue.addAll([{ value: 1 }, { value: 2 }])
  const results = ids.map((id) => t.throwsAsync(queue.result(id), { code: 'NO_RESULT' }))
  queue.work((value) => (value === 1 ? () => 1 : fill(zk).then(() => 'x'.repeat(50_000))))
  await Promise.all(results)
  t.deepEqual(await queue.counts(), EMPTY)
})
