// `Queue`: the order and the cost of replacements that are made without `await`.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, stepClock } from '../support.js'
import { HOUR_MS, inBoth, valuesIn } from './support.js'

const REPLACE = { id: 'a', replace: true }
const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at))

inBoth('a burst for one id costs a few writes', async (t, { queue, zk }) => {
  await queue.put('first', REPLACE)
  const before = zk.replica.status().lastZxid
  const burst = times(1000, (at) => queue.put(String(at), REPLACE))
  await queue.put('other')
  t.is(new Set(await Promise.all(burst)).size, 1)
  t.true(zk.replica.status().lastZxid - before < 30)
  t.deepEqual(await valuesIn(queue, 'waiting'), ['999', 'other'])
})

inBoth('puts keep their order behind cancels', async (t, { queue }) => {
  const renew = (data: string) => Promise.all([queue.cancel('a'), queue.put(data, { id: 'a' })])
  await Promise.all([renew('first'), queue.put('second')])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['first', 'second'])
  await Promise.all([...times(20, (at) => renew(String(at))), queue.put('third')])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['second', '19', 'third'])
})

inBoth('puts keep their order behind the cancel of a replacement', async (t, { queue }) => {
  await Promise.all([
    queue.put('draft', { ...REPLACE, delay: HOUR_MS }),
    queue.cancel('a'),
    queue.put('first', { id: 'a' }),
    queue.put('second'),
  ])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['first', 'second'])
})

inBoth('replacements, duplicates and cancels keep their order', async (t, { queue }) => {
  const burst = times(10, () => [
    queue.put('new', REPLACE),
    queue.put('duplicate', { id: 'a' }),
    queue.cancel('a'),
  ])
  await Promise.all([...burst.flat(), queue.put('last', REPLACE), queue.put('other')])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['last', 'other'])
})

test('replacements keep a due time although their clock is wrong', async (t) => {
  const { client, other } = await simulated(t)
  const [queue, observer] = [new Queue(client, '/jobs'), new Queue(other, '/jobs')]
  const fetchDueAt = async () => Number((await observer.get('a'))?.dueAt)
  await queue.put('old', { id: 'a', delay: HOUR_MS })
  const dueAt = await fetchDueAt()
  for (const stepMs of [-60_000, 0, 2 * HOUR_MS, 0]) {
    stepClock(client, stepMs)
    await queue.put('new', REPLACE)
    const shiftMs = (await fetchDueAt()) - dueAt
    t.true(Math.abs(shiftMs) < 500, `${shiftMs} ms`)
  }
})

inBoth('the newest replacement that can be stored counts', async (t, { queue }) => {
  const stop = new AbortController()
  const puts = [
    queue.put('1', REPLACE),
    queue.put('2', REPLACE),
    queue.put('3', REPLACE),
    codeOf(queue.put('x'.repeat(2 ** 23 + 1), REPLACE)),
    codeOf(queue.put('5', { ...REPLACE, signal: stop.signal })),
  ]
  stop.abort('stopped')
  t.deepEqual((await Promise.all(puts)).slice(3), ['DATA_TOO_LARGE', 'stopped'])
  t.deepEqual(await valuesIn(queue, 'waiting'), ['3'])
})

inBoth(
  'a replacement keeps its place in its key if its item ends meanwhile',
  async (t, { world, queue, worker }) => {
    for (let lateMs = 0; lateMs < 12; lateMs++) {
      await queue.put('old', { ...REPLACE, key: 'k' })
      const old = await worker.takeLocked()
      await Promise.all([
        world.advance(lateMs).then(() => old.done()),
        world
          .advance(4)
          .then(() =>
            Promise.all([
              queue.put('new', { ...REPLACE, key: 'k' }),
              queue.put('next', { key: 'k' }),
            ]),
          ),
      ])
      t.deepEqual([String(await worker.take()), String(await worker.take())], ['new', 'next'])
    }
  },
)

inBoth(
  'replacements of many ids in one key share their round trips',
  async (t, { world, queue, worker }) => {
    const put = (at: number) => queue.put(String(at), { id: String(at), key: 'k', replace: true })
    for (const at of [10, 50]) await put(at)
    const beganAt = world.now
    await put(10)
    const oneMs = world.now - beganAt
    await Promise.all(times(100, put))
    t.true(world.now - beganAt < 20 * oneMs)
    const taken = []
    while (taken.length < 100) taken.push(Number(await worker.take()))
    t.deepEqual(taken, [10, 50, ...times(100, (at) => at).filter((at) => at !== 10 && at !== 50)])
  },
)

inBoth(
  'a replacement ends the delay of requeue, and keeps that of put',
  async (t, { queue, worker }) => {
    await queue.put('old', REPLACE)
    await (await worker.takeLocked()).requeue({ delay: HOUR_MS })
    await queue.put('old', { id: 'b', delay: HOUR_MS })
    for (const id of ['a', 'b']) await queue.put(id, { id, replace: true })
    t.deepEqual(
      [await valuesIn(queue, 'waiting'), await valuesIn(queue, 'delayed')],
      [['a'], ['b']],
    )
  },
)

test('replacements return the paths of their own namespaces', async (t) => {
  const { other } = await simulated(t)
  await other.create('/app', '')
  const outer = new Queue<Coordinator>(other, '/app/jobs')
  const inner = new Queue<Coordinator>(other.namespace('/app'), '/jobs')
  const paths = await Promise.all([outer, outer, inner].map((one) => one.put('', REPLACE)))
  t.is(paths[1], `/app${paths[2]}`)
})

for (const replacing of [1, 200]) {
  test(`a distant producer keeps its pace in one key beside a fast consumer, with ${replacing} replacements`, async (t) => {
    const { world, client, machine, other } = await simulated(t, { size: 1 })
    machine.distanceMs = 25
    const runs: number[] = []
    void new Queue(other, '/jobs').consume((data) => void runs.push(Number(data)))
    const queue = new Queue(client, '/jobs')
    const puts = []
    for (let at = 0; at < 200; at++) {
      puts.push(queue.put(String(at), { id: String(at), key: 'k', replace: at < replacing }))
      await world.advance(20)
    }
    await world.advance(1000)
    t.deepEqual(
      runs,
      times(200, (at) => at),
    )
    await Promise.all(puts)
  })
}

test('a put that almost fills a request also fits behind a replacement with its key', async (t) => {
  const { client } = await simulated(t, { maxRequestBytes: 20_000 })
  const queue = new Queue(client, '/jobs')
  const put = (bytes: number) => queue.put('x'.repeat(bytes), { key: 'k' })
  let bytes = 20_000
  while (!(await put(bytes).catch(() => false))) bytes -= 20
  await t.notThrowsAsync(Promise.all([queue.put('', { ...REPLACE, key: 'k' }), put(bytes - 10)]))
})

test('a put that is too large rejects behind a replacement that is aborted in flight', async (t) => {
  const { world, other } = await simulated(t)
  for (let abortMs = 0; abortMs < 40; abortMs++) {
    const [queue, stop] = [new Queue(other, `/jobs-${abortMs}`), new AbortController()]
    const replace = (id: string, signal?: AbortSignal) =>
      queue.put(id, { id, key: 'k', replace: true, signal })
    await replace('a')
    const puts = Promise.allSettled([
      replace('a'),
      replace('a'),
      replace('b'),
      replace('b', stop.signal),
    ])
    const large = codeOf(queue.put('x'.repeat(2 ** 23 + 1), { key: 'k' }))
    await world.advance(abortMs)
    stop.abort()
    t.is(await large, 'DATA_TOO_LARGE')
    await puts
    t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'b'])
  }
})

test('a client runs an item that was replaced during its run again at once', async (t) => {
  const { world, client, machine, other } = await simulated(t)
  machine.distanceMs = 100
  const queue = new Queue(other, '/jobs')
  await queue.put('old', REPLACE)
  const starts: number[] = []
  void new Queue(client, '/jobs').consume(async () => {
    if (starts.push(world.now) === 1) await queue.put('new', REPLACE)
  })
  await world.until(() => starts.length === 2)
  const roundTrips = (starts[1]! - starts[0]!) / 200
  t.true(roundTrips < 11, `${roundTrips} round trips`)
})
