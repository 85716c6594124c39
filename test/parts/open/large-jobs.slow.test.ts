// Jobs, their updates and their results may have 8 MiB, and so may the jobs of one `addAll`.
import test from 'ava'
import { open } from '../../../lib/index.js'
import type { Job } from '../../../lib/index.js'
import { simulated } from '../client/simulated.js'
import { MIB, digestOf, largeZnodesIn, textOf } from '../recipes/log/large-support.js'
import { oneVoter } from '../recipes/queue/small-state.js'
import { codeOf, reasonOf } from '../recipes/support.js'
import { withVoters } from './support.js'

const inBoth = withVoters(1)
/** Its JSON has two more bytes. */
const LARGEST = textOf(8 * MIB - 2)

inBoth(
  test.serial,
  'a call that waits gets a result of 8 MiB',
  async (t, { one, two, world, zk }) => {
    const queue = one.queue<string>('q').withResults<string>()
    await Promise.all([queue.put('', { id: 'fits' }), queue.put('x', { id: 'too large' })])
    const results = Promise.all([queue.result('fits'), codeOf(queue.result('too large'))])
    await world.advance(100)
    two.queue<string>('q').work((value) => LARGEST + value)
    const [result, code] = await results
    t.deepEqual([digestOf(result), code], [digestOf(LARGEST), 'NO_RESULT'])
    await world.advance(90_000)
    t.deepEqual(largeZnodesIn(zk, '/queues/q'), [])
  },
)

inBoth(test.serial, 'a job can store 8 MiB for its next attempt', async (t, { one, world }) => {
  const queue = one.queue<string>('q')
  const seen: unknown[] = []
  await queue.put('small', { retryDelay: 0 })
  queue.work(async (value, job: Job<string>) => {
    if (value !== 'small') return void seen.push(digestOf(value))
    seen.push(await codeOf(job.update(`${LARGEST}x`)))
    await job.update(LARGEST)
    throw new Error('once more')
  })
  await world.until(() => seen.length === 2)
  t.deepEqual(seen, ['DATA_TOO_LARGE', digestOf(LARGEST)])
})

inBoth(test.serial, 'addAll adds 100,000 small jobs, or none', async (t, { one, two }) => {
  const jobs = Array.from({ length: 100_000 }, (_, value) => ({ value }))
  const [queue, other] = [one.queue<number>('q'), two.queue<number>('q')]
  t.is(await codeOf(queue.addAll(jobs, { maxLength: 99_999 })), 'QUOTA_EXCEEDED')
  t.like(await other.counts(), { waiting: 0 })
  const ids = await queue.addAll(jobs)
  t.like(await other.counts(), { waiting: 100_000 })
  // The value of this job lies in two chunks.
  for (const value of [0, 54_650, 99_999]) t.like(await other.get(ids[value]!), { value })
})

inBoth(
  test.serial,
  'a compaction frees the chunks of a long addAll',
  async (t, { one, world, zk }) => {
    const jobs = Array.from({ length: 1100 }, () => ({ value: 1, id: 'a'.repeat(1000) }))
    await one.queue('q').addAll(jobs)
    t.regex(largeZnodesIn(zk, '/queues/q').join(), /queue-chunk-/)
    await world.advance(20_000)
    t.notRegex(largeZnodesIn(zk, '/queues/q').join(), /queue-chunk-/)
    t.like(await one.queue('q').get(jobs[0]!.id), { value: 1 })
  },
)

test.serial('a job whose large result does not fit is completed without it', async (t) => {
  const { zk } = await oneVoter(t, '/unused', 4 * MIB)
  const queue = (await open({ session: zk, onError: () => undefined })).queue('q')
  await queue.put('', { id: 'a' })
  queue.work(() => textOf(5 * MIB), { keepCompleted: { count: 1 } })
  await t.throwsAsync(queue.result('a'), { code: 'NO_RESULT', message: /QUOTA_EXCEEDED/ })
  t.deepEqual(largeZnodesIn(zk, '/queues/q'), [])
})

test.serial('large results take no more than the share of their queue', async (t) => {
  const { zk, world } = await oneVoter(t, '/unused', 8 * MIB)
  let peakBytes = 0
  const onChange = (): void => void (peakBytes = Math.max(peakBytes, zk.access.stateBytes!))
  await zk.addWatch('/', 'persistentRecursive', onChange)
  const queue = (await open({ session: zk, onError: () => undefined })).queue('q')
  await queue.addAll(Array.from({ length: 7 }, (_, at) => ({ id: String(at), value: at })))
  queue.work(() => textOf(1.2 * MIB), { keepCompleted: { count: 100 } })
  await world.advance(900)
  t.like(await queue.counts(), { waiting: 0, running: 0 })
  t.true(peakBytes > 4 * MIB && peakBytes < 6 * MIB)
})

for (const [kind, bytes, others] of [
  ['fills a batch', 200_000, 0],
  ['is written in chunks', 2 * MIB, 0],
  ['is one of an addAll that fills half a request', 1, 500],
  ['is one of a long addAll', 1, 1100],
  ['is added during an outage', 1, 0],
] as const) {
  test.serial(`result beats a faster worker to a job that ${kind}`, async (t) => {
    const { world, machine, client, other } = await simulated(t, { size: 1 })
    const queue = (await open({ session: client, timeout: 60_000 })).queue<string>('q')
    const near = (await open({ session: other })).queue<string>('q')
    near.work((value) => value.length)
    await queue.add('', { delay: 600_000 })
    machine.delayMs = { up: 100, down: 100 }
    if (kind === 'is added during an outage') {
      machine.cut()
      await world.until(() => client.state !== 'connected')
    }
    const later = Array.from({ length: others }, () => ({ value: '', id: 'b'.repeat(1000) }))
    const adding = queue.addAll([{ value: textOf(bytes), id: 'a' }, ...later])
    t.is((await Promise.all([adding, queue.result('a')]))[1], bytes)
  })
}

for (const [count, bytes] of [
  [3, 100_000],
  [1500, 1],
] as const) {
  test.serial(
    `result beats a faster worker to each of ${count} jobs of ${bytes} bytes`,
    async (t) => {
      const { machine, client, other } = await simulated(t, { size: 1 })
      const queue = (await open({ session: client, timeout: 60_000 })).queue<string>('q')
      const near = (await open({ session: other })).queue<string>('q')
      near.work((value) => value.length, { concurrency: 1000 })
      await queue.add('', { delay: 600_000 })
      machine.delayMs = { up: 100, down: 100 }
      const jobs = Array.from({ length: count }, (_, id) => ({ value: textOf(bytes), id: `${id}` }))
      const adding = queue.addAll(jobs)
      const results = await Promise.all(jobs.map(({ id }) => queue.result(id).catch(String)))
      t.deepEqual([...new Set(results)], [bytes])
      await adding
    },
  )
}

test.serial('a waiting result lets an add time out without effect in an outage', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1, sessionTimeout: 30_000 })
  const queue = (await open({ session: client, onError: () => undefined })).queue<string>('q')
  await queue.add('')
  machine.isolate()
  machine.cut()
  await world.until(() => client.state !== 'connected')
  const adding = reasonOf(queue.add('', { id: 'a', timeout: 500 }))
  const code = codeOf(queue.result('a'))
  t.like(await adding, { name: 'TimeoutError' })
  machine.heal()
  t.is(await code, 'NO_RESULT')
  t.like(await (await open({ session: other })).queue('q').counts(), { waiting: 1 })
})
