// How many locks a worker asks for, in which order its jobs start, and how it ends.
import test from 'ava'
import { CallerContext } from '../../../../lib/app/api/caller-context.js'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import type { Op } from '../../../../lib/app/api/op.js'
import type { Coordinator } from '../../../../lib/index.js'
import type { Queue } from '../../../../lib/recipes/index.js'
import { RunningItems } from '../../../../lib/recipes/queue/working/running-items.js'
import { ConsumeLoop } from '../../../../lib/recipes/old-queue/consuming/consume-loop.js'
import { LateResults } from '../../../../lib/recipes/old-queue/consuming/late-results.js'
import { checkConsume } from '../../../../lib/recipes/queue/working/consume-options.js'
import { failure, outcomeOf, tick } from '../scripted-session.js'
import { oneVoter, permit, work } from './small-state.js'
import { ScriptedQueue } from './scripted-queue.js'
import { PersistentQueue } from './item-kinds.js'

/** Calls `listener` before each write of a worker, with the locks that the write asks for. */
function beforeWrites({ access }: Coordinator, listener: (locks: string[]) => void): void {
  for (const name of ['rewrite', 'sendParts'] as const) {
    const send = (
      Reflect.get(Object.getPrototypeOf(access), name) as (...args: unknown[]) => unknown
    ).bind(access)
    const value = async (ops: Op[], more: unknown): Promise<unknown> => {
      const paths = ops.filter(({ kind }) => kind === 'create').map(({ path }) => path)
      listener(paths.filter((path) => path.includes('/locks/')))
      return send(ops, more)
    }
    Object.assign(access, { [name]: value })
  }
}

async function filled(zk: Coordinator, count: number): Promise<[Queue<Coordinator>, ...string[]]> {
  const queue = new PersistentQueue<Coordinator>(
    zk,
    await zk.create('/q', '', { sequential: true }),
  )
  for (const folder of ['locks', 'begun']) await zk.create(`${queue.path}/${folder}`)
  const puts = Array.from({ length: count }, (_, at) => queue.put(`${at}`))
  return [queue, ...(await Promise.all(puts))]
}

test('a batch wants up to 50 items, and offers more after it has lost some', async (t) => {
  const { world, zk } = await oneVoter(t)
  for (const [concurrency, count, losses, expected] of [
    [60, 52, [], [50, 2]],
    [1, 3, [], [1, 1, 1]],
    [1, 12, [1, 2], [1, 3, 4, 4, 3]],
    [1, 28, [1, 3, 9], [1, 3, 9, 13]],
    [2, 20, [2, 5], [2, 5, 13]],
  ] as const) {
    const [queue] = await filled(zk, count)
    const offers: number[] = []
    beforeWrites(zk, (locks) => {
      for (const lock of locks.slice(0, losses.at(offers.length) ?? 0)) void zk.create(lock)
      offers.push(locks.length)
    })
    const stop = work(queue, () => undefined, { concurrency })
    await world.until(() => offers.length >= expected.length)
    await stop()
    t.deepEqual(offers.slice(0, expected.length), [...expected])
  }
})

test('a locked item gives way to an urgent one, and in a serial worker to an older one', async (t) => {
  const { world, zk } = await oneVoter(t)
  for (const [concurrency, isUrgent, expected] of [
    [1, false, '012'],
    [2, false, '120'],
    [1, true, '!12'],
    [2, true, '1!2'],
  ] as const) {
    const [queue, oldest] = await filled(zk, 3)
    const lock = await zk.create(oldest!.replace('items', 'locks'))
    let change: unknown
    let order = ''
    beforeWrites(zk, () => {
      change ??= isUrgent ? queue.put('!', { priority: 1 }) : zk.delete(lock)
    })
    const stop = work(queue, (data) => void (order += String(data)), { concurrency })
    await world.until(() => order.length === 3)
    await stop()
    t.is(order, expected)
  }
})

test("a key's next job is locked in the request that completes the previous one", async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  for (const data of 'abc') await queue.put(data, { key: 'k' })
  const offers: number[] = []
  beforeWrites(zk, (locks) => void offers.push(locks.length))
  const stop = work(queue, () => undefined, { concurrency: 2 })
  await world.advance(500)
  await stop()
  t.deepEqual(offers, [1, 1, 1, 0])
})

test('a worker ends if a result is refused, unless the refusal is harmless', async (t) => {
  const { world, zk } = await oneVoter(t)
  for (const code of ['NO_NODE', 'CONNECTION_LOSS', 'NO_AUTH']) {
    const [queue] = await filled(zk, 1)
    let writes = 0
    beforeWrites(zk, () => {
      if (++writes === 2) throw failure(code)
    })
    const stop = work(queue, () => undefined)
    await world.advance(200)
    t.deepEqual([await outcomeOf(stop()), writes], code === 'NO_AUTH' ? [code, 2] : [undefined, 4])
  }
})

test('a worker ends if it may not ask for a permit, and unlocks its item', async (t) => {
  const { world, zk } = await oneVoter(t)
  const [queue] = await filled(zk, 1)
  await permit(zk, queue.path, 1)
  const stop = work(queue, () => t.fail(), { rate: { limit: 1, interval: 100 } })
  await world.advance(300)
  t.is(await outcomeOf(stop()), 'NO_AUTH')
  t.like(await queue.counts(), { waiting: 1, running: 0 })
})

test('after an expiry a worker resumes beside its lost job, or else ends after it', async (t) => {
  const { world, zk } = await oneVoter(t)
  for (const resume of [true, false]) {
    const session = await zk.replica.openSession({ resume })
    const [queue] = await filled(session, 1)
    const lost = new Deferred<void>()
    let runs = 0
    const stop = work(queue, () => (++runs === 1 ? lost.promise : undefined), { concurrency: 2 })
    await world.until(() => runs === 1)
    await world.expire(session)
    await world.advance(1000)
    t.is(runs, resume ? 2 : 1)
    lost.reject(failure('LOST'))
    t.is(await outcomeOf(stop()), resume ? undefined : 'SESSION_EXPIRED')
  }
})

test('a result is sent at once, or at the end of the tick while a lock is in flight', async (t) => {
  for (const isInFlight of [false, true]) {
    const zk = new ScriptedQueue('items/#1')
    await zk.index(t)
    const job = new Deferred<void>()
    const plan = {
      ...checkConsume(() => job.promise, { concurrency: 2 }),
      queue: '/q',
      context: new CallerContext(),
      late: new LateResults(zk.session),
      results: undefined,
      runSchedules: () => () => undefined,
      resumes: false,
      signals: [],
      showsPresence: false,
      listener: undefined,
    }
    void new ConsumeLoop(zk.session, plan, new RunningItems()).run()
    await tick()
    zk.hold()
    if (isInFlight) zk.add('items/#2')
    await zk.sentAfter()
    job.resolve()
    await tick()
    const [early, late] = [zk.sent(), await zk.sentAfter()]
    t.regex((isInFlight ? late : early).join(), /delete/)
  }
})

test('consume ends with its session while it waits for the rate', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const session = await zk.replica.openSession()
  for (const name of ['first', 'second']) await queue.put(name)
  const rate = { limit: 1, interval: 600_000 }
  const working = new PersistentQueue(session, '/q').consume(() => undefined, { rate })
  const ended = t.throwsAsync(working, { code: 'SESSION_CLOSED' })
  await world.advance(1000)
  const closedAt = world.now
  await session.close()
  await ended
  t.true(world.now - closedAt < 1000)
})
