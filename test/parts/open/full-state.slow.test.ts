// Kept results give way to newer writes, and a full state shortens no retry delay.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { acl, open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { startEnsemble } from '../../../lib/testing/ensemble.js'
import { checkEnsembleOptions } from '../../../lib/testing/ensemble-options.js'
import { clientOf } from '../recipes/queue/small-state.js'

const LIMIT_BYTES = 2 ** 20
const FULL = { code: 'QUOTA_EXCEEDED' }
const text = (length: number): string => 'x'.repeat(length)

async function start(t: ExecutionContext) {
  const options = checkEnsembleOptions({ seed: 1, time: 'virtual' })
  const world = await startEnsemble({ ...options, stateLimitBytes: LIMIT_BYTES })
  t.teardown(() => world.close())
  const join = async (id: number): Promise<Shared> =>
    open({ session: await world.join(id, { resume: true }), onError: () => undefined })
  const shared = await join(1)
  /** Leaves one result of 100 KB in each of these queues, in this order, and no worker. */
  const keep = async (queues: string, pauseMs = 2000): Promise<() => Promise<string>> => {
    for (const [id, name] of Array.from(queues).entries()) {
      const queue = shared.queue(name)
      await using _ = queue.work(() => text(100_000), { keepCompleted: { count: 1000 } })
      await Promise.all([queue.put(0, { id: `${id}` }), queue.result(`${id}`)])
      await world.advance(pauseMs)
    }
    const letter = async (name: string, id: number) =>
      (await shared.queue(name).get(`${id}`)) ? name : '-'
    return async () => (await Promise.all(Array.from(queues, letter))).join('')
  }
  const { zk } = shared
  const fill = async (): Promise<void> => {
    for (const length of [100_000, 5000, 0])
      while (await zk.create('/n', text(length), { sequential: true }).catch(() => false));
  }
  return { world, shared, zk, join, keep, fill }
}

test('results make way as the state fills, the oldest of the largest queues first', async (t) => {
  const { world, shared, zk, keep } = await start(t)
  const kept = await keep('abab')
  await shared.queue('small').put(0, { id: 'a' })
  await using _ = shared.queue('small').work(() => text(1000), { keepCompleted: { count: 9 } })
  await world.advance(3000)
  t.is(await kept(), 'abab')
  await zk.create('/new', text(200_000))
  await world.advance(3000)
  t.is(await kept(), '-bab')
  await zk.create('/next', text(500_000))
  await world.advance(3000)
  t.is(await kept(), '----')
  t.is(await shared.queue('small').result('a'), text(1000))
})

for (const kind of ['replica', 'client'])
  test(`a ${kind} evicts the results of a queue that no process has open`, async (t) => {
    const { world, shared, keep } = await start(t)
    await keep('aabb')
    await shared.close()
    const session = kind === 'client' ? await clientOf(world) : await world.join(2)
    const { zk: other } = await open({ session })
    await other.create('/new', text(500_000))
    await world.advance(10_000)
    await t.notThrowsAsync(other.create('/next', text(400_000)))
  })

test('no result is evicted in its first second', async (t) => {
  const { world, shared, zk, keep } = await start(t)
  const kept = await keep('aa', 0)
  await zk.create('/new', text(600_000))
  await t.throwsAsync(shared.queue('a').put(text(50_000)), FULL)
  t.is(await kept(), 'aa')
  await world.advance(1000)
  await shared.queue('a').put(text(50_000))
})

test('results that are too young for an eviction leave space for other writes', async (t) => {
  const { zk, keep } = await start(t)
  await t.throwsAsync(keep('abcdefghij', 0), { code: 'NO_RESULT', message: /QUOTA_EXCEEDED/ })
  await zk.create('/new', text(150_000))
})

test("a queue's quota evicts only its own results, and only as many as a job needs", async (t) => {
  const { shared, zk, keep } = await start(t)
  const kept = await keep('aabb')
  await zk.setQuota('/queues/b', { hardBytes: 250_000 })
  await shared.queue('b').put(text(100_000))
  t.is(await kept(), 'aa-b')
})

test('results that an ACL protects stay, and the others make way', async (t) => {
  const { world, zk, keep } = await start(t)
  const kept = await keep('aabb')
  await zk.setACL('/queues/a/log', acl.readOnly)
  await zk.create('/new', text(500_000))
  await world.advance(3000)
  t.is(await kept(), 'aa--')
})

test('a failed job keeps its error in a state that results have filled', async (t) => {
  const { world, shared, keep } = await start(t)
  await keep('abcdeabcde')
  const queue = shared.queue('hooks')
  const ids = Array.from({ length: 100 }, (_, id) => `${id}`)
  await Promise.all(ids.map((id) => queue.put(0, { id })))
  queue.work(() => Promise.reject(new Error('down')), { concurrency: 20, retryDelay: 60_000 })
  await world.advance(2000)
  for (const id of ids) t.like(await queue.get(id), { error: 'down' })
})

for (const source of ['function', 'job'] as const) {
  test(`the retry delay of a ${source} outlasts its worker in a full state`, async (t) => {
    const { world, shared, join, fill } = await start(t)
    const queue = shared.queue('hooks')
    const [own, retryDelay] = source === 'job' ? [60_000, 0] : [undefined, () => 60_000]
    for (const id of ['a', 'b']) await queue.put(id, { retryDelay: own })
    await fill()
    const attempts: number[] = []
    const work = (where: Shared) =>
      where.queue('hooks').work(
        (_, { attempt }) => {
          attempts.push(attempt)
          if (attempt === 1) throw new Error('down')
        },
        { retryDelay },
      )
    const first = work(shared)
    await world.advance(5000)
    await first.stop()
    work(await join(2))
    await world.advance(54_000)
    t.deepEqual(attempts, [1, 1])
    await world.advance(2000)
    t.deepEqual(attempts, [1, 1, 2, 2])
  })
}

test('a full quota shortens no retry delay', async (t) => {
  const { world, shared, zk } = await start(t)
  const queue = shared.queue('hooks')
  await queue.put(0)
  const attempts: number[] = []
  queue.work(
    async (_, { attempt }) => {
      attempts.push(attempt)
      await zk.setQuota('/queues', { hardCount: 1 })
      throw new Error('down')
    },
    { retryDelay: () => 60_000 },
  )
  await world.advance(500)
  await zk.setQuota('/queues', { hardCount: 100 })
  await world.advance(59_000)
  t.deepEqual(attempts, [1])
  await world.advance(2000)
  t.deepEqual(attempts, [1, 2])
})

test('a failure in a full state counts, with its delay, although the session closes at once', async (t) => {
  const { world, shared, zk, join, fill } = await start(t)
  await shared.queue('hooks').put(0, { id: 'a', retryDelay: 60_000 })
  await fill()
  shared.queue('hooks').work(() => {
    zk.clock.afterTurn(() => void zk.close())
    throw new Error('down')
  })
  await world.advance(3000)
  t.like(await (await join(2)).queue('hooks').get('a'), { attempts: 1, state: 'delayed' })
})

test("a job's retry delay in a full state holds up no other job", async (t) => {
  const { world, shared, join, fill } = await start(t)
  const queue = shared.queue('hooks')
  await queue.put('slow', { retryDelay: 3_600_000 })
  await queue.put('urgent')
  await fill()
  const first = queue.work(() => Promise.reject(new Error('down')), { retryDelay: 1000 })
  await world.advance(500)
  await first.stop()
  const retried: unknown[] = []
  const other = await join(2)
  other.queue('hooks').work((value) => void retried.push(value), { retryDelay: 1000 })
  await world.advance(5000)
  t.deepEqual(retried, ['urgent'])
})

test('a full state stores the retry delays of all jobs, and leaves its reserve to locks', async (t) => {
  const { world, shared, zk, join, fill } = await start(t)
  const queue = shared.queue('hooks')
  await Promise.all(Array.from({ length: 150 }, (_, id) => queue.put(0, { id: `${id}` })))
  await fill()
  for (const path of ['/a', '/b']) await zk.create(path, text(700_000), { ephemeral: true })
  const options = { concurrency: 150, retryDelay: () => 60_000 }
  queue.work(() => Promise.reject(new Error('down')), options)
  await world.advance(10_000)
  const other = (await join(2)).queue('hooks')
  t.like(await other.counts(), { delayed: 150 })
  t.like(await other.get('149'), { attempts: 1 })
  t.true(await queue.runNow('0'))
  await t.notThrowsAsync(zk.create('/c', text(600_000), { ephemeral: true }))
})

// The budget of the heap belongs to the thread.
test.serial('results make way for a store that needs the heap', async (t) => {
  const { world, shared, zk } = await start(t)
  zk.scope.core.localState.heapBytes = 500_000
  const queue = shared.queue('a')
  await using _ = queue.work(() => 1, { concurrency: 100, keepCompleted: { count: 1000 } })
  await Promise.all(Array.from({ length: 400 }, (_item, id) => queue.put(0, { id: `${id}` })))
  await world.advance(3000)
  t.truthy(await queue.get('100'))
  for (let key = 0; key < 15; key++) {
    await shared.store('logins').set(`${key}`, text(10_000))
    await world.advance(1000)
  }
  t.deepEqual([await queue.get('100'), await queue.result('399')], [undefined, 1])
})
