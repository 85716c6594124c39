// `Queue`: both ways to take an item, at most once and at least once.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { codeOf, reasonOf, scene, watchesOf } from '../support.js'
import { NONE, UNUSED_MS } from './support.js'

test('items come by priority, then in the order in which they were put', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/a/queue')
  await queue.put('c')
  await queue.put('d')
  await queue.put('a', { priority: 1 })
  await queue.put('b', { priority: 1 })
  await queue.put('e', { priority: 9999 })
  const taken: string[] = []
  while (taken.length < 5) taken.push(String(await queue.take()))
  t.is(taken.join(''), 'abcde')
  t.deepEqual(await queue.counts(), NONE)
  t.is(await codeOf(queue.put('x', { priority: 10_000 })), 'BAD_ARGUMENTS')
})

test('waiting consumers get new items, each item once', async (t) => {
  const { world, sessions } = await scene(t)
  const queues = sessions.map((session) => new Queue(session, '/queue'))
  const taken: string[] = []
  for (const queue of queues) {
    for (let n = 0; n < 10; n += 1) void queue.take().then((data) => taken.push(String(data)))
  }
  await world.advance(100)
  const items = Array.from({ length: 30 }, (_, index) => String(index))
  await Promise.all(items.map((item, index) => queues[index % 3]!.put(item)))
  await world.until(() => taken.length === 30)
  t.deepEqual(taken.toSorted(), items.toSorted())
})

test('a locked item stays until it is done, and goes to the next consumer when its holder dies', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  await new Queue(three, '/queue').put('work')
  const first = await new Queue(one, '/queue').takeLocked()
  t.true(first.held)
  t.is(String(first.data), 'work')
  const waiting = new Queue(two, '/queue').takeLocked()
  await world.advance(2000)
  t.deepEqual(await new Queue(two, '/queue').counts(), { ...NONE, running: 1 })
  await world.kill(1)
  const second = await waiting
  t.false(first.held)
  t.true(second.token > first.token)
  await second.done()
  t.deepEqual(await new Queue(two, '/queue').counts(), NONE)
  t.false(second.held)
  t.like(await reasonOf(second.done()), { code: 'NO_NODE' })
})

test('an item that is requeued keeps its position, or goes to the end', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/queue')
  for (const item of ['a', 'b', 'c']) await queue.put(item)
  const a = await queue.takeLocked()
  await a.requeue()
  const throwing = async (): Promise<never> => {
    await using again = await queue.takeLocked()
    throw new Error(String(again.data))
  }
  await t.throwsAsync(throwing, { message: 'a' })
  const last = await queue.takeLocked()
  await last.requeue({ atEnd: true })
  const rest: string[] = []
  while (rest.length < 3) rest.push(String(await queue.take()))
  t.is(rest.join(''), 'bca')
})

test('by default `consume` warns of a failure, goes on, and tries the item five times', async (t) => {
  const { world, sessions } = await scene(t)
  const warnings = warningsLike(t, /"\/indigestible"/)
  const queue = new Queue(sessions[0], '/indigestible')
  for (const item of ['bad', 'good']) await queue.put(item, { id: item })
  const runs: string[] = []
  const consumer = (data: Buffer): void => {
    runs.push(String(data))
    if (String(data) === 'bad') throw new Error('no')
  }
  const abort = new AbortController()
  const consuming = queue.consume(consumer, { signal: abort.signal })
  await world.advance(16_000)
  t.deepEqual(runs, ['bad', 'good', 'bad', 'bad', 'bad', 'bad'])
  t.like(await queue.get('bad'), { state: 'dead', attempts: 5 })
  t.deepEqual(
    (await warnings()).map((warning) => warning.split(' (at ')[0]),
    [1, 2, 3, 4, 5].map(
      (n) => `an error in the queue "/indigestible" (attempt ${n}, id "bad"): no`,
    ),
  )
  abort.abort('enough')
  t.is(await reasonOf(consuming), 'enough')
})

test('a consumer whose lease lapses loses the item before the next one has it', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(one, '/queue')
  await queue.put('work')
  const first = await queue.takeLocked()
  let isNext = false
  void new Queue(two, '/queue').takeLocked().then(() => (isNext = true))
  await world.partition([1])
  await world.until(() => {
    t.false(first.held && isNext)
    return isNext
  })
  t.true(first.lost.aborted)
})

test('aborted calls lose and lock no item, and a closed queue leaves no watch behind', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const queue = new Queue(one, '/queue')
  await queue.put('a')
  const abort = new AbortController()
  const locking = queue.takeLocked({ signal: abort.signal })
  await Promise.resolve()
  abort.abort('enough')
  t.is(await codeOf(locking), 'enough')
  t.is(await codeOf(queue.take({ signal: abort.signal })), 'enough')
  await world.advance(100)
  t.deepEqual(await queue.counts(), { ...NONE, waiting: 1 })
  t.is(String(await queue.take()), 'a')
  const waiting = queue.take()
  await world.advance(100)
  queue.close()
  t.is(await codeOf(waiting), 'SESSION_CLOSED')
  t.is(await codeOf(queue.take()), 'SESSION_CLOSED')
  await world.advance(UNUSED_MS)
  t.is(watchesOf(one), 0)
})

test('the list of items is read once and not for each item', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  const queue = new Queue(one, '/queue')
  await Promise.all(Array.from({ length: 200 }, (_, index) => queue.put(String(index))))
  let readings = 0
  const read = one.getChildrenSync.bind(one)
  one.getChildrenSync = (...args) => {
    readings += 1
    return read(...args)
  }
  for (let n = 0; n < 200; n += 1) t.is(String(await queue.take()), String(n))
  t.true(readings <= 2)
})

test('`take` ends with its session', async (t) => {
  const { world, sessions } = await scene(t)
  const taking = new Queue(sessions[0], '/queue').take()
  await world.advance(10)
  await world.expire(sessions[0])
  t.is(await codeOf(taking), 'SESSION_EXPIRED')
  t.is(await codeOf(new Queue(sessions[0], '/queue').take()), 'SESSION_EXPIRED')
})
