// What a queue refuses or leaves out when it is long, or when the state or the heap is nearly full.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { LIMIT_BYTES, clientOf, fail, fill, oneVoter, work } from './small-state.js'
import { valuesIn } from './support.js'

const code = 'QUOTA_EXCEEDED'
const text = (length: number): string => 'x'.repeat(length)

async function outcomesOf(calls: readonly Promise<unknown>[]): Promise<boolean[]> {
  return (await Promise.allSettled(calls)).map(({ status }) => status === 'fulfilled')
}

/** Puts tiny jobs until one is refused. Resolves with its error. */
async function putUntilFull(queue: Pick<Queue, 'put'>): Promise<Error> {
  for (;;) {
    const calls = await Promise.allSettled(Array.from({ length: 500 }, () => queue.put('x')))
    const refused = calls.find((call) => call.status === 'rejected')
    if (refused !== undefined) return refused.reason as Error
  }
}

test('maxLength bounds the unfinished jobs exactly, for the puts of several processes', async (t) => {
  const { world, queue } = await oneVoter(t)
  const other = new Queue(await clientOf(world), '/q')
  const options = { maxLength: 3 }
  await queue.put('', { id: 'a', ...options })
  const item = await queue.takeLocked()
  await queue.put('', { id: 'b', delay: 60_000, ...options })
  const outcomes = await outcomesOf([queue, other, queue, other].map((one) => one.put('', options)))
  t.is(outcomes.filter(Boolean).length, 1)
  const message = "the queue is full: /q has used up its 'maxLength' of 3"
  await t.throwsAsync(queue.put('', { id: 'c', replace: true, ...options }), { code, message })
  t.is(await queue.put('', { id: 'b', ...options }), undefined)
  t.truthy(await queue.put('new', { id: 'b', replace: true, ...options }))
  await item.bury('a dead letter does not count')
  await queue.put('', options)
  for (const maxLength of [0, 1.5, NaN])
    await t.throwsAsync(queue.put('', { maxLength }), { code: 'BAD_ARGUMENTS' })
})

test('a job that does not fit fails no other call of its batch', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await queue.put('running')
  await queue.put('', { id: 'cancelled' })
  const item = await queue.takeLocked()
  await zk.create('/ballast', text(0.78 * LIMIT_BYTES))
  const calls = [
    queue.put('a'),
    queue.put(text(100_000)),
    item.bury(new Error(text(2000))),
    queue.cancel('cancelled'),
    queue.put('b'),
  ]
  t.deepEqual(await outcomesOf(calls), [true, false, true, true, true])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'b'])
  t.like(await queue.deadLetters(), [{ error: text(2000) }])
})

test('a full queue still recognizes a duplicate, unless an earlier call has freed its id', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const other = new Queue(await clientOf(world), '/q')
  for (const id of 'ab') await queue.put('', { id })
  await zk.create('/ballast', text(0.93 * LIMIT_BYTES))
  for (const one of [queue, other]) t.is(await one.put('again', { id: 'a' }), undefined)
  const calls = [other.cancel('b'), other.put('again', { id: 'b' })]
  t.deepEqual(await outcomesOf(calls), [true, false])
  await t.throwsAsync(queue.put('again', { id: 'a', replace: true }), { code })
})

test('a refused job is not retried behind a later one', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await zk.create('/ballast', text(0.78 * LIMIT_BYTES))
  // Each request of another kind sends the calls before it as a batch.
  const calls = [queue.put('a'), queue.put(text(100_000)), zk.setData('/', '')]
  calls.push(queue.put('b'), zk.setData('/', ''))
  t.deepEqual(await outcomesOf(calls), [false, false, true, true, true])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['b'])
})

test('a full state still takes dead letters, with short errors, and puts them back in order', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const value of 'abc') await queue.put(value, { key: 'k' })
  await fill(zk)
  for (const length of [300, 301, 1]) await (await queue.takeLocked()).bury(new Error(text(length)))
  t.deepEqual(
    (await queue.deadLetters()).map(({ error }) => error.length),
    [300, 300, 1],
  )
  await t.throwsAsync(new Queue(zk, '/other').put(''), { code })
  t.is(await queue.retryAll(), 3)
  t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'b', 'c'])
})

test('a failure keeps its stack while it fits, and the beginning of its error in a full state', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await queue.put(text(1100), { id: 'a' })
  work(queue, fail, { attempts: 9, retryDelay: 60_000 })
  const lengths = async (): Promise<unknown[]> => {
    await world.advance(100)
    const { error, stack } = (await queue.get('a'))!
    return [error?.length, stack?.length]
  }
  t.deepEqual(await lengths(), [1100, 1000])
  await fill(zk)
  await queue.runNow('a')
  t.deepEqual(await lengths(), [300, undefined])
})

test('in a full state a completed job keeps a result of up to 8 KiB, and says why it has none', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const id of ['8000', '9000']) await queue.put(id, { id })
  await fill(zk)
  const errors: unknown[] = []
  const onError = (error: unknown): void => void errors.push(error)
  work(queue, (data) => text(Number(data)), { keepCompleted: { count: 9 }, onError })
  t.is(await queue.result('8000'), text(8000))
  await t.throwsAsync(queue.result('9000'), { code: 'NO_RESULT', message: /QUOTA_EXCEEDED/ })
  t.like(errors, [{ code: 'NO_RESULT' }, undefined])
})

test('tiny jobs leave space for their checkpoint, and for those of other queues', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await queue.put('', { id: 'a' })
  t.like(await putUntilFull(queue), { code, path: '/q' })
  const { waiting } = await queue.counts()
  t.true(waiting > 1400 && waiting < 1700, `${waiting}`)
  t.is(await queue.put('', { id: 'a' }), undefined)
  const other = new Queue(zk, '/other')
  await putUntilFull(other)
  t.is(Math.round(waiting / (await other.counts()).waiting), 2)
})

// The budget of the heap belongs to the thread.
for (const kind of ['replica', 'client'])
  test.serial(`a ${kind} refuses jobs before their table fills its heap`, async (t) => {
    const { world, zk } = await oneVoter(t, '/q', 2 ** 30)
    const session = kind === 'client' ? await clientOf(world) : zk
    Object.assign(session.scope.state, { heapBytes: 2e6 })
    const queue = new Queue(session, '/q')
    t.regex((await putUntilFull(queue)).message, /^the queue is full: .* this process's heap/)
    const { waiting } = await queue.counts()
    t.true(waiting > 2000 && waiting < 4100, `${waiting}`)
    await queue.clear('waiting')
    await queue.put('x')
  })

test('completed jobs are kept up to a quarter of the limit on the state', async (t) => {
  const { world, queue } = await oneVoter(t)
  work(queue, () => text(21_000), { keepCompleted: { count: 99 } })
  const keptAfter = async (count: number): Promise<number> => {
    for (let at = 0; at < count; at++) await queue.put('')
    await world.advance(3000)
    return (await valuesIn(queue, 'completed')).length
  }
  t.deepEqual([await keptAfter(12), await keptAfter(4)], [12, 12])
})
