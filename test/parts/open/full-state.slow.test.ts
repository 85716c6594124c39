// Kept results give way to newer writes, and a full state shortens no retry delay.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { acl, open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { startEnsemble } from '../../../lib/testing/ensemble.js'
import { checkEnsembleOptions } from '../../../lib/testing/ensemble-options.js'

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

test('a write evicts only as many results as it needs, the oldest of all queues', async (t) => {
  const { zk, keep } = await start(t)
  const kept = await keep('abbacdcdee')
  t.is(await kept(), 'abbacdcdee')
  await zk.create('/new', text(250_000))
  t.is(await kept(), '---acdcdee')
  await Promise.all([zk.setData('/new', text(350_000)), zk.create('/next', text(100_000))])
  t.is(await kept(), '-----dcdee')
})

test('a write that fails anyway evicts no result', async (t) => {
  const { zk, keep } = await start(t)
  const kept = await keep('abcde')
  await zk.create('/large', text(400_000))
  await t.throwsAsync(zk.create('/larger', text(700_000)), FULL)
  await t.throwsAsync(zk.create('/large', text(200_000)), { code: 'NODE_EXISTS' })
  t.is(await kept(), 'abcde')
})

test('no result is evicted in its first second', async (t) => {
  const { world, zk, keep } = await start(t)
  const kept = await keep('abcd', 0)
  await t.throwsAsync(zk.create('/new', text(700_000)), FULL)
  await world.advance(1000)
  await zk.create('/new', text(700_000))
  t.is(await kept(), '-bcd')
})

test('results that are too young for an eviction leave space for other writes', async (t) => {
  const { zk, keep } = await start(t)
  await t.throwsAsync(keep('abcdefghij', 0), { message: /three quarters full/ })
  await zk.create('/new', text(150_000))
})

test('a quota evicts no result', async (t) => {
  const { shared, zk, keep } = await start(t)
  const kept = await keep('aabb')
  await zk.setQuota('/queues/b', { hardBytes: 250_000 })
  await t.throwsAsync(shared.queue('b').put(text(100_000)), FULL)
  t.is(await kept(), 'aabb')
})

test('results that an ACL protects are neither evicted nor counted as free space', async (t) => {
  const { zk, keep, fill } = await start(t)
  const kept = await keep('aabbc')
  for (const name of 'ab') await zk.setACL(`/queues/${name}/completed`, acl.readOnly)
  await fill()
  t.is(await kept(), 'aabb-')
  t.is(zk.access.stateBytes, zk.scope.state.bytes)
})

test("a program's own znodes are never evicted, whatever their names", async (t) => {
  const { shared, zk, keep, fill } = await start(t)
  await zk.create('/completed', '')
  await zk.create('/completed/1700000000000.7', JSON.stringify({ createdAt: text(100_000) }))
  await keep('abcde')
  const [a, b] = [await shared.queue('a').get('0'), await shared.queue('b').get('1')]
  await zk.setData(a!.path, text(100_000))
  await zk.create(`${b!.path}/note`, '')
  await fill()
  for (const path of [a!.path, b!.path, '/completed/1700000000000.7'])
    t.truthy(await zk.exists(path))
  t.falsy(await shared.queue('c').get('2'))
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
    const { world, shared, zk, join, fill } = await start(t)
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
    await world.advance(20_000)
    t.is(await zk.exists('/queues/hooks/retries'), null)
  })
}

test('a worker keeps a retry delay that a full quota lets nobody store', async (t) => {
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

test('the failures of large jobs evict no result', async (t) => {
  const { world, shared, keep } = await start(t)
  const kept = await keep('abcabc')
  const queue = shared.queue('hooks')
  for (let count = 0; count < 4; count++) await queue.put(text(100_000))
  queue.work(() => Promise.reject(new Error('down')), { concurrency: 4, retryDelay: 60_000 })
  await world.advance(2000)
  t.is(await kept(), 'abcabc')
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

test('only 100 retry delays of a queue use the reserve, and the worker keeps the others', async (t) => {
  const { world, shared, zk, fill } = await start(t)
  const queue = shared.queue('hooks')
  await Promise.all(Array.from({ length: 150 }, (_, id) => queue.put(0, { id: `${id}` })))
  await fill()
  const options = { concurrency: 150, retryDelay: () => 60_000 }
  queue.work(() => Promise.reject(new Error('down')), options)
  await world.advance(10_000)
  // The other child is the worker's registration.
  t.like(await zk.exists('/queues/hooks/retries'), { numChildren: 101 })
  t.like(await queue.get('149'), { attempts: 1 })
  t.true(await queue.runNow('0'))
})

test('retry delays leave a part of the reserve to locks', async (t) => {
  const { world, shared, zk, fill } = await start(t)
  await shared.queue('hooks').put(0, { id: 'a', retryDelay: 60_000 })
  await fill()
  for (const path of ['/a', '/b']) await zk.create(path, text(700_000), { ephemeral: true })
  shared.queue('hooks').work(() => Promise.reject(new Error('down')))
  await world.advance(5000)
  t.like(await zk.exists('/queues/hooks/retries'), { numChildren: 1 })
  t.like(await shared.queue('hooks').get('a'), { attempts: 1 })
})

test('the retry delays of many queues leave the reserve to 1,000 dead letters', async (t) => {
  const { world, shared, zk, fill } = await start(t)
  const queues = Array.from('abcde', (name) => shared.queue(name))
  for (const queue of queues) await Promise.all(Array.from({ length: 100 }, () => queue.put(0)))
  await fill()
  for (const queue of queues) {
    queue.work(() => Promise.reject(new Error('down')), { concurrency: 50, retryDelay: () => 1e6 })
    await world.advance(1000)
  }
  const usedBytes = zk.scope.state.bytes - LIMIT_BYTES
  t.true(usedBytes < 250_000, `${usedBytes} bytes of the reserve are used`)
})

// The budget of the heap belongs to the thread.
test.serial(
  'a store that needs the heap evicts the oldest results, and a cache does not',
  async (t) => {
    const { world, shared, zk } = await start(t)
    const queues = [shared.queue('a'), shared.queue('b')]
    for (const queue of queues) {
      await using _ = queue.work(() => 1, { concurrency: 100, keepCompleted: { count: 1000 } })
      await Promise.all(Array.from({ length: 400 }, (_item, id) => queue.put(0, { id: `${id}` })))
      await queue.result('399')
    }
    await world.advance(2000)
    zk.scope.core.localState.heapBytes = 700_000
    const kept = () =>
      queues.map(({ path }) => zk.scope.state.results.folders.get(`${path}/completed`)?.paths.size)
    const cache = shared.store('cache', { evict: true })
    for (let key = 0; key < 15; key++) await cache.set(`${key}`, text(10_000))
    t.deepEqual(kept(), [400, 400])
    await cache.clear()
    for (let key = 0; key < 15; key++) await shared.store('logins').set(`${key}`, text(10_000))
    t.deepEqual(kept(), [400 - 256, 400])
    // Another request sends the batch early, and an ACL protects the older results.
    await zk.setACL('/queues/a/completed', [{ scheme: 'world', id: 'anyone', perms: 1 }])
    const addCarts = async (): Promise<void> => {
      for (let key = 0; key < 100; key++)
        await Promise.all([shared.store('carts').set(`${key}`, text(10_000)), zk.setData('/', '')])
    }
    await t.throwsAsync(addCarts, FULL)
    t.deepEqual(kept(), [400 - 256, 400 - 256])
  },
)
