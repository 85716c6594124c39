// Workers empty a queue although its hard quota is full. For all other writes, the quota is exact.
import test from 'ava'
import { QUOTA_RESERVE_BYTES, QUOTA_RESERVE_COUNT } from '../../../../lib/core/base/limits.js'
import { op, open } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { withQuotaReserve, withReserve } from '../../../../lib/recipes/common/reserve.js'
import { Lock } from '../../../../lib/recipes/index.js'
import type { Queue } from '../../../../lib/recipes/index.js'
import { clientOf, fail, oneVoter, work } from './small-state.js'
import { useUpReserve } from './used-reserve.js'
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
      await zk.setQuota('/q', limits)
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
  await zk.setQuota('/q', { hardCount: 1 })
  work(queue, () => world.advance(1000), { concurrency: 5 })
  await world.advance(500)
  t.like(await queue.counts(), { waiting: 4, running: 1 })
})

test('cancel and clear remove jobs under a full quota', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const id of 'abc') await queue.put('', { id })
  await zk.setQuota('/q', { hardCount: 1 })
  t.true(await queue.cancel('a'))
  t.is(await queue.clear('waiting'), 2)
})

test('completed jobs do not take a full quota from the producers for good', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.create('/q', '')
  await zk.setQuota('/q', { hardCount: 20 })
  work(queue, () => 1, { keepCompleted: { count: 100 }, attempts: 2, onError: () => undefined })
  for (let round = 0; round < 30; round++) {
    await t.notThrowsAsync(queue.put(''))
    await world.advance(3000)
  }
})

test('the reserve of a quota is bounded, begins at the usage, and is freed by deletions', async (t) => {
  const { zk } = await oneVoter(t)
  await zk.create('/a', Buffer.alloc(2 * QUOTA_RESERVE_BYTES))
  await zk.setQuota('/a', { hardCount: 1, hardBytes: 1 })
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

test('workers empty a queue under a quota that was stored with `reserve=1`, or is nested', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/a/q')
  for (const text of 'abc') await queue.put(text)
  // `setQuota` refuses nested quotas.
  await zk.createPath('/zookeeper/quota/a/zookeeper_limits', 'countHardLimit=1;reserve=1')
  await zk.createPath('/zookeeper/quota/a/q/zookeeper_limits', 'countHardLimit=1')
  t.deepEqual({ ...(await zk.getQuota('/a')), used: 0 }, { hardCount: 1, used: 0 })
  work(queue, () => undefined)
  await world.advance(1000)
  t.like(await queue.counts(), { waiting: 0, running: 0 })
})

test('workers empty more queues than the reserve of their quota has space for', async (t) => {
  const { world, zk } = await oneVoter(t)
  const shared = await open({ session: zk, onError: () => undefined })
  const queues = Array.from({ length: 6 }, (_, at) => shared.queue(`${at}`))
  await Promise.all(queues.map((queue) => queue.put('')))
  await world.advance(2000)
  await zk.setQuota('/queues', { hardCount: 1 })
  await useUpReserve(zk, '/queues', 6)
  let done = 0
  for (const queue of queues) queue.work(() => void (done += 1))
  await world.advance(10_000)
  t.is(done, queues.length)
})

test('only workers exceed a hard quota', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/a/q')
  await queue.put('')
  await zk.setQuota('/a', { hardCount: (await zk.getAllChildrenNumber('/a')) + 1 })
  work(queue, () => world.advance(2000))
  await world.advance(500)
  t.like(await queue.counts(), { running: 1 })
  await t.throwsAsync(queue.put(''), { code })
  await t.throwsAsync(zk.create('/a/new'), { code })
  await t.throwsAsync(zk.multi([op.create('/a/new'), op.delete('/a/new')]), { code })
  await t.throwsAsync(new Lock(zk, '/a/lock').acquire(), { code })
})

test('no job starts if the reserve of a quota is used up, until the quota is raised', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await queue.put('')
  await zk.setQuota('/q', { hardCount: 1 })
  await useUpReserve(zk, '/q')
  const message = /^no job of \/q can start, .* is full, raise it\./
  await t.throwsAsync(queue.consume(fail), { code, message })
  await zk.setQuota('/q', { hardCount: 2000 })
  work(queue, () => undefined)
  await world.advance(1000)
  t.like(await queue.counts(), { waiting: 0, running: 0 })
})
