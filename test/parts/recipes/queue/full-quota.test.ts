// A hard quota is exact. With `reserve`, workers empty a queue although the quota is full.
import test from 'ava'
import { QUOTA_RESERVE_BYTES, QUOTA_RESERVE_COUNT } from '../../../../lib/core/base/limits.js'
import { op } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { withQuotaReserve, withReserve } from '../../../../lib/recipes/common/reserve.js'
import type { Queue } from '../../../../lib/recipes/index.js'
import { clientOf, fail, oneVoter, work } from './small-state.js'
import { PersistentQueue } from './item-kinds.js'

const code = 'QUOTA_EXCEEDED'

/** Resolves with the number of jobs that have fitted. */
async function putAll(queue: Queue<Coordinator>): Promise<number> {
  for (let count = 0; ; count++) if (!(await queue.put('x').catch(() => false))) return count
}

for (const kind of ['replica', 'client'])
  for (const [limits, fitting] of [
    [{ hardCount: 20 }, 18],
    [{ hardBytes: 20 }, 20],
  ] as const)
    test(`a ${kind} empties a queue that has filled ${Object.keys(limits).join()}`, async (t) => {
      const { world, zk } = await oneVoter(t)
      await zk.create('/q', '')
      await zk.setQuota('/q', { ...limits, reserve: true })
      const queue = new PersistentQueue(kind === 'client' ? await clientOf(world) : zk, '/q')
      t.is(await putAll(queue), fitting)
      await (await queue.takeLocked()).done()
      await putAll(queue)
      const stop = work(queue, () => undefined, { attempts: 2 })
      await world.advance(500)
      await stop()
      t.like(await queue.counts(), { waiting: 0, running: 0 })
    })

test('a queue runs one job at a time in the reserve of a quota', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  for (const text of 'abcde') await queue.put(text)
  await zk.setQuota('/q', { hardCount: 1, reserve: true })
  work(queue, () => world.advance(1000), { concurrency: 5 })
  await world.advance(500)
  t.like(await queue.counts(), { waiting: 4, running: 1 })
})

test('cancel and clear remove jobs under a full quota with a reserve', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const id of 'abc') await queue.put('', { id })
  await zk.setQuota('/q', { hardCount: 1, reserve: true })
  t.true(await queue.cancel('a'))
  t.is(await queue.clear('waiting'), 2)
})

test('completed jobs do not take a full quota from the producers for good', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.create('/q', '')
  await zk.setQuota('/q', { hardCount: 20, reserve: true })
  work(queue, () => 1, { keepCompleted: { count: 100 }, attempts: 2, onError: () => undefined })
  for (let round = 0; round < 30; round++) {
    await t.notThrowsAsync(queue.put(''))
    await world.advance(3000)
  }
})

test('the reserve of a quota is bounded, begins at the usage, and is freed by deletions', async (t) => {
  const { zk } = await oneVoter(t)
  await zk.create('/a', Buffer.alloc(2 * QUOTA_RESERVE_BYTES))
  await zk.setQuota('/a', { hardCount: 1, hardBytes: 1, reserve: true })
  const create = (name: string, bytes = 0, send = withQuotaReserve): Promise<unknown> =>
    send('/a', (ops) => zk.multi([op.create(`/a/${name}`, Buffer.alloc(bytes)), ...ops]))
  await t.throwsAsync(create('state', 0, withReserve), { code })
  await create('large', QUOTA_RESERVE_BYTES)
  await t.throwsAsync(create('byte', 1), { code })
  await Promise.all(Array.from({ length: QUOTA_RESERVE_COUNT - 1 }, (_, at) => create(`${at}`)))
  await t.throwsAsync(create('more'), { code })
  await zk.setQuota('/a', { hardCount: 1 })
  await t.throwsAsync(create('more'), { code })
  await zk.delete('/a/large')
  await create('byte', 1)
  await t.throwsAsync(create('more'), { code })
})

for (const kind of ['replica', 'client'])
  for (const [advice, change] of [
    ['is raised', { hardCount: 40 }],
    ['gets a reserve', { reserve: true }],
  ] as const)
    test(`a ${kind} runs no job under a full quota until the quota ${advice}`, async (t) => {
      const { world, zk } = await oneVoter(t)
      await zk.create('/q', '')
      await zk.setQuota('/q', { hardCount: 20 })
      const queue = new PersistentQueue(kind === 'client' ? await clientOf(world) : zk, '/q')
      const count = await putAll(queue)
      const message = /^no job of \/q can start, .* is full, raise it\. .*'reserve: true'/
      await t.throwsAsync(queue.consume(fail), { code, message })
      t.is((await zk.getQuota('/q'))?.used.count, 20)
      await zk.setQuota('/q', change)
      let done = 0
      work(queue, () => void (done += 1))
      await world.advance(1000)
      t.is(done, count)
    })

test('cancel and clear do not exceed a quota without a reserve', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const id of 'abc') await queue.put('', { id })
  await zk.setQuota('/q', { hardCount: 1 })
  await t.throwsAsync(queue.cancel('a'), { code })
  await t.throwsAsync(queue.clear('waiting'), { code })
  t.like(await queue.counts(), { waiting: 3 })
})

test('a worker leaves an application the space to swap a znode in a full quota', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/a/q')
  await queue.put('')
  await zk.create('/a/old')
  await zk.setQuota('/a', { hardCount: (await zk.getAllChildrenNumber('/a')) + 1 })
  work(queue, () => world.advance(2000))
  await world.advance(500)
  await t.notThrowsAsync(zk.multi([op.delete('/a/old'), op.create('/a/new')]))
})

for (const [name, limits] of [
  ['hardCount', { hardCount: 1 }],
  ['hardBytes', { hardBytes: 1 }],
] as const)
  test(`${name} is exact for a multi that asks for a reserve that the quota lacks`, async (t) => {
    const { zk } = await oneVoter(t)
    await zk.create('/a')
    await zk.setQuota('/a', limits)
    // The second multi exceeds the limit only between its operations.
    for (const last of [[], [op.delete('/a/b')]]) {
      const write = withQuotaReserve('/a', (ops) =>
        zk.multi([op.create('/a/b', 'xy'), ...last, ...ops]),
      )
      await t.throwsAsync(write, { code })
    }
  })

for (const [name, outer, inner, fitting] of [
  ['an exact quota limits the reserve of a quota below it', '4', '1;reserve=1', 1],
  ['an exact quota limits the reserve of a quota above it', '1;reserve=1', '3', 1],
  ['nested quotas that both have a reserve admit it', '1;reserve=1', '1;reserve=1', 5],
] as const)
  test(name, async (t) => {
    const { zk } = await oneVoter(t)
    await zk.createPath('/a/b')
    // `setQuota` refuses nested quotas.
    await zk.createPath('/zookeeper/quota/a/zookeeper_limits', `countHardLimit=${outer}`)
    await zk.createPath('/zookeeper/quota/a/b/zookeeper_limits', `countHardLimit=${inner}`)
    // The znode that asks for the reserve needs space in an exact quota too.
    for (const child of 'vwxyz')
      await withQuotaReserve('/a/b', (ops) => zk.multi([op.create(`/a/b/${child}`), ...ops])).catch(
        (error: unknown) => t.like(error, { code }),
      )
    t.is(await zk.getAllChildrenNumber('/a/b'), fitting)
  })
