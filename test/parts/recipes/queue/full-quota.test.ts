// Workers empty a queue although its hard quota is full. For all other writes, the quota is exact.
import test from 'ava'
import {
  QUEUE_LOG_RESERVE_BYTES_MIN,
  QUOTA_RESERVE_BYTES,
  QUOTA_RESERVE_COUNT,
} from '../../../../lib/core/base/limits.js'
import { op, open } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { withReserve } from '../../../../lib/recipes/common/reserve.js'
import { Lock, Queue } from '../../../../lib/recipes/index.js'
import { LIMIT_BYTES, clientOf, fail, oneVoter, work } from './small-state.js'

const code = 'QUOTA_EXCEEDED'

/** Resolves with the number of jobs that have fitted. */
async function putAll(queue: Queue<Coordinator>): Promise<number> {
  for (let count = 0; ; count++) if (!(await queue.put('x').catch(() => false))) return count
}

for (const kind of ['replica', 'client'])
  for (const limits of [{ hardCount: 20 }, { hardBytes: 2000 }])
    test(`a ${kind} empties a queue that has filled ${Object.keys(limits).join()}`, async (t) => {
      const { world, zk } = await oneVoter(t)
      await zk.create('/q', '')
      await zk.setQuota('/q', limits)
      const queue = new Queue<Coordinator>(kind === 'client' ? await clientOf(world) : zk, '/q')
      const count = await putAll(queue)
      t.true(count >= 12 && count <= 20, `${count}`)
      await (await queue.takeLocked()).done()
      await putAll(queue)
      const stop = work(queue, () => undefined, { attempts: 2 })
      await world.advance(500)
      await stop()
      t.like(await queue.counts(), { waiting: 0, running: 0 })
    })

for (const concurrency of [1, 10])
  test(`a queue that is far above its quota drains at concurrency ${concurrency}, with a short log`, async (t) => {
    const { world, zk, queue } = await oneVoter(t, '/q', 2 ** 30)
    await Promise.all(Array.from({ length: 200 * concurrency }, () => queue.put('x')))
    await zk.setQuota('/q', { hardCount: 1, hardBytes: 1 })
    let [done, mostZnodes] = [0, 0]
    const job = (): void => {
      done += 1
      mostZnodes = Math.max(mostZnodes, zk.existsSync('/q/log')!.numChildren)
    }
    work(queue, job, { concurrency })
    await world.until(() => done === 200 * concurrency)
    t.true(mostZnodes < 100, `${mostZnodes}`)
  })

test('the calls that add no job work under a full quota', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const id of 'abc') await queue.put('', { id })
  await queue.put('', { id: 'd', delay: 60_000 })
  await zk.setQuota('/q', { hardCount: 1 })
  await (await queue.takeLocked()).bury('no')
  t.like(await queue.get('a'), { error: 'the state was full, so the error was not stored' })
  await queue.pause()
  t.deepEqual(
    [await queue.cancel('b'), await queue.runNow('d'), await queue.retryAll()],
    [true, true, 1],
  )
  t.is(await queue.clear('waiting'), 3)
})

test('completed jobs do not take a full quota from the producers for good', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.create('/q', '')
  await zk.setQuota('/q', { hardCount: 20 })
  work(queue, () => 'r'.repeat(1000), {
    keepCompleted: { count: 100 },
    attempts: 2,
    onError: () => undefined,
  })
  for (let round = 0; round < 30; round++) {
    await t.notThrowsAsync(queue.put(''))
    await world.advance(3000)
  }
})

test('the reserve of a quota is bounded, begins at the usage, and is freed by deletions', async (t) => {
  const { zk } = await oneVoter(t)
  await zk.create('/a', Buffer.alloc(2 * QUOTA_RESERVE_BYTES))
  await zk.setQuota('/a', { hardCount: 1, hardBytes: 1 })
  const create = (
    name: string,
    bytes = 0,
    reserve: 'temporary' | 'quota' = 'quota',
  ): Promise<unknown> =>
    withReserve(reserve, '/a', (ops) =>
      zk.multi([op.create(`/a/${name}`, Buffer.alloc(bytes)), ...ops]),
    )
  await t.throwsAsync(create('state', 0, 'temporary'), { code })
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

test('workers empty their queues although the reserve of their quota is used up', async (t) => {
  const { world, zk } = await oneVoter(t)
  const shared = await open({ session: zk, onError: () => undefined })
  const queues = Array.from({ length: 6 }, (_, at) => shared.queue(`${at}`))
  await Promise.all(queues.map((queue) => queue.put('')))
  await world.advance(2000)
  await zk.setQuota('/queues', { hardCount: 1 })
  for (const half of 'ab') {
    const creations = Array.from({ length: QUOTA_RESERVE_COUNT / 2 }, (_, at) =>
      op.create(`/queues/${half}${at}`),
    )
    await withReserve('quota', '/queues', (ops) => zk.multi([...creations, ...ops]))
  }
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

test("the reserve of a queue's log is bounded, and admits no other znodes", async (t) => {
  const { zk, queue } = await oneVoter(t)
  await queue.put('')
  await zk.setQuota('/q', { hardCount: 1, hardBytes: 1 })
  const create = (name: string): Promise<unknown> =>
    withReserve('quota', '/q/log', (ops) =>
      zk.multi([op.create(`/q/${name}`, Buffer.alloc(900_000)), ...ops]),
    )
  for (const name of ['queue-keys-9-0', 'log/other']) await t.throwsAsync(create(name), { code })
  let parts = 0
  while (await create(`log/queue-keys-9-${parts}`).catch(() => false)) parts += 1
  t.is(parts, Math.floor((LIMIT_BYTES + QUEUE_LOG_RESERVE_BYTES_MIN) / 901_000))
  await t.notThrowsAsync(new Lock(zk, '/lock').with(() => undefined))
})

test('where a full quota has no reserve, no job starts until the quota is raised', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await queue.put('')
  await zk.setQuota('/q', { hardCount: 1 })
  // As at Apache ZooKeeper, the request for the reserve has no effect.
  const multi = zk.patient.multi.bind(zk.patient)
  const value: typeof multi = (ops, options) =>
    multi(
      ops.filter(({ path }) => !path.endsWith('reserve')),
      options,
    )
  Object.defineProperty(zk.patient, 'multi', { value })
  const message = /^no job of \/q can start, .* is full, raise it$/
  await t.throwsAsync(queue.consume(fail), { code, message })
  await zk.setQuota('/q', { hardCount: 2000 })
  work(queue, () => undefined)
  await world.advance(1000)
  t.like(await queue.counts(), { waiting: 0, running: 0 })
})
