// `Queue`: delays, concurrency, timeouts and paths.
import test from 'ava'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, reasonOf, scene, stepClock } from '../support.js'
import { NONE, queueOf, work } from './support.js'

test('no way of taking gets a delayed item early, even if its clock is ahead', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions.filter(({ replica }) => replica.status().role !== 'leading')
  const queue = new Queue(one!, '/jobs')
  const start = world.now
  for (const delay of [9000, 3000, 6000]) await queue.put(String(delay), { delay })
  stepClock(two!, 3_600_000)
  await one!.close()
  await world.until(() => two!.alive)
  const worker = new Queue(two!, '/jobs')
  const given: string[] = []
  const record = (data: Buffer): void => {
    given.push(`${String(data)} after ${Math.floor((world.now - start) / 1000)} s`)
  }
  const taking = worker.take()
  await world.advance(100)
  t.like(await worker.counts(), { running: 0 })
  record(await taking)
  const item = await worker.takeLocked()
  record(item.data)
  worker.consume(record).catch(() => undefined)
  await world.until(() => given.length === 3)
  t.deepEqual(given, ['3000 after 3 s', '6000 after 6 s', '9000 after 9 s'])
})

test('delayed items share one timer, and become due in their order', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const queue = new Queue(one, '/jobs')
  const { clock } = one
  const setTimer = clock.setTimer.bind(clock)
  let timers = 0
  clock.setTimer = (ms, fire) => {
    if (ms > 9000 && ms <= 10_000) timers += 1
    return setTimer(ms, fire)
  }
  const items = Array.from({ length: 250 }, (_, index) => String(index))
  await Promise.all(items.map((item) => queue.put(item, { delay: 10_000, priority: 7 })))
  const { runs } = work(queue)
  await world.advance(1000)
  t.deepEqual([runs, timers], [[], 1])
  await world.until(() => runs.length === items.length)
  t.deepEqual(runs, items)
})

test('`concurrency` items run at a time, and an abort waits for all of them', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await Promise.all(Array.from({ length: 10 }, (_, index) => queue.put(String(index))))
  const abort = new AbortController()
  let [running, most, begun] = [0, 0, 0]
  const consumer = async (): Promise<void> => {
    running += 1
    begun += 1
    most = Math.max(most, running)
    await world.advance(1000 + 100 * begun)
    running -= 1
  }
  const consuming = queue.consume(consumer, { concurrency: 3, signal: abort.signal })
  await world.until(() => begun === 6)
  abort.abort('enough')
  t.is(await reasonOf(consuming), 'enough')
  t.deepEqual([most, running, begun], [3, 0, 6])
  t.deepEqual(await queue.counts(), { ...NONE, waiting: 4 })
})

test('a job that has timed out counts as running until its function ends, or for a minute', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  for (const item of ['slow', 'hangs', 'quick']) await queue.put(item, { key: 'k' })
  const [start, events] = [world.now, [] as string[]]
  const note = (text: string): void =>
    void events.push(`${Math.floor((world.now - start) / 1000)} s: ${text}`)
  const consumer = async (data: Buffer, item: QueueItem): Promise<void> => {
    note(`${String(data)} ${item.attempt}`)
    if (item.attempt > 1 || String(data) === 'quick') return
    if (String(data) === 'hangs') await new Promise(() => undefined)
    await world.advance(5000)
    await item.requeue()
    note(`${item.signal.aborted} ${item.held} ${String(await codeOf(item.done()))}`)
    await world.advance(2000)
  }
  const onError = (error: unknown): void => note((error as Error).name)
  const options = { timeout: 1000, concurrency: 2, retryDelay: 0, onError }
  for (const session of sessions)
    new Queue(session, '/jobs').consume(consumer, options).catch(() => undefined)
  await world.advance(70_000)
  t.deepEqual(events, [
    '0 s: slow 1',
    '5 s: true false ETIMEDOUT',
    '7 s: TimeoutError',
    '7 s: slow 2',
    '7 s: hangs 1',
    '68 s: TimeoutError',
    '68 s: hangs 2',
    '68 s: quick 1',
  ])
})

test('`concurrency` and a drain wait for the function of a job that has timed out', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  for (const item of 'ab') await queue.put(item)
  const events: string[] = []
  const consumer = async (data: Buffer): Promise<void> => {
    events.push(String(data))
    await world.advance(3000)
    events.push('end')
  }
  queue.consume(consumer, { timeout: 100, attempts: 1, onError: () => undefined }).catch(() => 0)
  await world.advance(4000)
  t.true(await sessions[0].drain())
  t.deepEqual(events, ['a', 'end', 'b', 'end'])
  t.like(await new Queue(sessions[1], '/jobs').counts(), { dead: 2 })
})

test('items leave no znode behind, however they end', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(one, '/users/ann/mails')
  await Promise.all([queue.put('late', { delay: 3000 }), queue.put('a'), queue.put('b')])
  const worker = new Queue(two, queue.path)
  await (await worker.takeLocked()).requeue({ atEnd: true })
  t.is(String(await worker.take()), 'b')
  await (await worker.takeLocked()).bury('no')
  t.is(String(await worker.take()), 'late')
  await (await worker.deadLetters())[0]?.retry()
  const { runs, stop } = work(new Queue<Coordinator>(two, queue.path))
  await world.until(() => runs.length === 1)
  await stop()
  await world.until(() => namesIn(two, '/users').length === 0)
  t.deepEqual(runs, ['a'])
})

test('a queue with a path near the limit gives its item or a coded error', async (t) => {
  const { sessions } = await scene(t, { size: 1 })
  const at = (bytes: number): Queue => new Queue(sessions[0], '/'.padEnd(bytes, 'x'))
  await at(3500).put('fits')
  t.is(String(await at(3500).take()), 'fits')
  for (const bytes of [4080, 4095])
    await t.throwsAsync(at(bytes).put(''), { code: 'BAD_ARGUMENTS' })
})

test('a waiting consumer keeps its place before a later one when one of its jobs ends', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = queueOf(sessions[0])
  const ends: (() => void)[] = []
  work(queue, () => new Promise<void>((resolve) => ends.push(resolve)), { concurrency: 2 })
  await queue.put('first')
  await world.advance(100)
  const later = work(queue)
  await world.advance(100)
  ends[0]!()
  await world.advance(100)
  await queue.put('second')
  await queue.put('third')
  await world.advance(100)
  t.deepEqual(later.runs, ['third'])
})
