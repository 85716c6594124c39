// Workers empty a queue whose hard quota is full, and the quota remains a limit.
import test from 'ava'
import { QUOTA_RESERVE_BYTES, QUOTA_RESERVE_COUNT } from '../../../../lib/core/base/limits.js'
import { op } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { withQuotaReserve, withReserve } from '../../../../lib/recipes/common/reserve.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { clientOf, oneVoter, work } from './small-state.js'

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
      const queue = new Queue(kind === 'client' ? await clientOf(world) : zk, '/q')
      t.is(await putAll(queue), fitting)
      await (await queue.takeLocked()).done()
      await putAll(queue)
      const stop = work(queue, () => undefined, { attempts: 2 })
      await world.advance(500)
      await stop()
      t.like(await queue.counts(), { waiting: 0, running: 0 })
    })

test('a queue under a full quota runs one job at a time', async (t) => {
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
