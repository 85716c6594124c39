// `Queue`: what an operator needs in an incident, on a replica and on a client.
import { tracingChannel } from 'node:diagnostics_channel'
import test from 'ava'
import type { Coordinator, JobContext } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { scan } from '../../../../lib/recipes/queue/listing.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import { byPlace } from '../../../../lib/recipes/queue/table/job-order.js'
import { simulated } from '../../client/simulated.js'
import { codeOf } from '../support.js'
import {
  HOUR_MS,
  PATH,
  NONE,
  fail,
  inBoth,
  leftoversIn,
  never,
  putMany,
  segmentsIn,
  queueOf,
  valuesIn,
  work,
} from './support.js'

function callReceiver(): never {
  throw new Error('the receiver is down')
}

inBoth(
  'a paused queue finishes its running job, takes puts, and begins no other',
  async (t, { world, queue, worker, zk }) => {
    await Promise.all([queue.pause(), queue.resume(), queue.put('a'), queue.put('b')])
    const begun: string[] = []
    void worker.consume((data) => (begun.push(String(data)), world.advance(1000)))
    await world.until(() => begun.length === 1)
    await Promise.all([queue.pause(), queue.pause(), queue.put('c')])
    await world.advance(5000)
    t.deepEqual(
      [begun, await worker.isPaused(), await queue.counts()],
      [['a'], true, { ...NONE, waiting: 2 }],
    )
    await queue.resume()
    await world.advance(20_000)
    t.deepEqual([begun, await worker.isPaused(), leftoversIn(zk)], [['a', 'b', 'c'], false, []])
  },
)

inBoth('get, list and clear know each state', async (t, { world, queue, worker }) => {
  const long = 'long '.repeat(100)
  await queue.put('dead', { id: long, key: long, attempts: 1 })
  for (const id of ['failed', 'running', 'second']) await queue.put(id, { id })
  await queue.put('delayed', { id: 'delayed', delay: 2 * HOUR_MS })
  const job = (data: Buffer) =>
    String(data) === 'running' ? new Promise<void>(() => {}) : callReceiver()
  void worker.consume(job, { attempts: 2, retryDelay: HOUR_MS })
  await world.advance(1000)
  await queue.put('first', { priority: 1, attempts: 3 })
  const [dead, failed, running] = await Promise.all(
    [long, 'failed', 'running'].map((id) => queue.get(id)),
  )
  t.like(dead, { id: long, key: long, state: 'dead', attempts: 1, error: 'the receiver is down' })
  t.like(failed, { id: 'failed', state: 'delayed', attempts: 1, error: 'the receiver is down' })
  for (const item of [dead, failed]) t.regex(item!.stack!, /callReceiver/)
  t.is(Number(failed!.dueAt) - Number(failed!.failedAt), HOUR_MS)
  t.true(running!.state === 'running' && running!.startedAt! >= running!.createdAt!)
  t.is(await queue.get('unknown'), undefined)
  t.like((await queue.list('waiting').next()).value, { id: undefined, priority: 1 })
  t.deepEqual(await valuesIn(queue, 'waiting', 1), ['second'])
  t.deepEqual(await valuesIn(queue, 'delayed'), ['failed', 'delayed'])
  t.is(await queue.clear('waiting', { filter: async ({ id }) => id === 'second' }), 1)
  t.deepEqual(
    [await queue.clear('waiting'), await queue.clear('delayed'), await queue.clear('dead')],
    [1, 2, 1],
  )
  t.deepEqual(await queue.counts(), { ...NONE, running: 1 })
  t.not(await queue.put('', { id: 'failed' }), undefined)
})

inBoth(
  'retryAll passes repeated ids, and keeps the order and the options of the items',
  async (t, { world, queue, worker }) => {
    void worker.consume(callReceiver, { attempts: 9 })
    for (const id of ['a', 'a', 'b', 'c'])
      await queue.put(id, { id, key: 'k', attempts: 1 }).then(() => world.advance(300))
    await queue.pause()
    const progress: number[][] = []
    t.is(await queue.retryAll({ onProgress: (...numbers) => progress.push(numbers) }), 3)
    t.deepEqual([await valuesIn(queue, 'waiting'), progress], [['a', 'b', 'c'], [[4, 4]]])
    await queue.resume()
    await world.advance(900)
    t.deepEqual(await valuesIn(queue, 'dead'), ['a', 'a', 'b', 'c'])
  },
)

inBoth('runNow ends one delay or retry delay', async (t, { world, queue, worker }) => {
  await queue.put('', { id: 'a', delay: HOUR_MS })
  void worker.consume(callReceiver, { attempts: 9, retryDelay: HOUR_MS })
  for (const attempts of [1, 2, 3]) {
    t.true(await queue.runNow('a'))
    await world.advance(2000)
    t.like(await queue.get('a'), { state: 'delayed', attempts })
  }
  t.false(await queue.runNow('unknown'))
})

inBoth(
  "an item's attempts and retry delay replace those of the consumer",
  async (t, { world, queue, worker }) => {
    await queue.put('', { attempts: 3, retryDelay: 2000 })
    const times: number[] = []
    void worker.consume(() => (times.push(world.now), callReceiver()), {
      attempts: 1,
      retryDelay: HOUR_MS,
    })
    await world.advance(30_000)
    t.deepEqual(
      times.map((at) => Math.round((at - times[0]!) / 1000)),
      [0, 2, 6],
    )
    t.deepEqual(await queue.counts(), { ...NONE, dead: 1 })
  },
)

inBoth('replace refuses a priority or a key that the item does not have', async (t, { queue }) => {
  await queue.put('old', { id: 'a', priority: 5, key: 'k' })
  await queue.put('old', { id: 'b' })
  const refusal = { code: 'BAD_ARGUMENTS', message: /^option 'replace' cannot change the/ }
  for (const options of [
    { id: 'a', priority: 100 },
    { id: 'a', key: 'kk' },
    { id: 'b', key: 'k' },
  ])
    await t.throwsAsync(queue.put('new', { ...options, replace: true }), refusal)
  for (const id of ['a', 'b']) t.is(String((await queue.get(id))?.data), 'old')
  await queue.put('same', { id: 'a', priority: 5, key: 'k', replace: true })
  await queue.put('new', { id: 'a', replace: true })
  t.like(await queue.get('a'), { data: Buffer.from('new'), priority: 5, key: 'k' })
})

inBoth(
  'replace keeps the place of a waiting item, and the time of a delayed one',
  async (t, { world, queue, worker }) => {
    const puts = ['a1', 'b1', 'a2', 'a3'].map((data) =>
      queue.put(data, { id: data[0], replace: true }),
    )
    await Promise.all([
      ...puts,
      queue.put('c1', { id: 'c', delay: 5000 }),
      queue.put('d1', { id: 'd' }),
    ])
    await queue.put('c2', { id: 'c', replace: true })
    await queue.put('d2', { id: 'd', replace: true, delay: 7000 })
    const runs: string[] = []
    void worker.consume((data, { attempt }) => void runs.push(`${String(data)} ${attempt}`), {
      attempts: 2,
      retryDelay: HOUR_MS,
    })
    await world.advance(3000)
    t.deepEqual(runs, ['a3 1', 'b1 1'])
    await world.advance(5000)
    t.deepEqual(runs.slice(2), ['c2 1', 'd2 1'])
  },
)

for (const end of ['success', 'failure', 'burial', 'requeue']) {
  inBoth(
    `an item that is replaced while it runs comes once more after its ${end}`,
    async (t, { world, queue, worker, zk }) => {
      await queue.put('1', { id: 'a' })
      const runs: string[] = []
      void worker.consume(
        async (data, item) => {
          if (runs.push(`${String(data)} ${item.attempt}`) > 1) return
          for (const next of ['2', '3']) await queue.put(next, { id: 'a', replace: true })
          if (end === 'failure') callReceiver()
          if (end === 'burial') await item.bury('bad')
          if (end === 'requeue') await item.requeue({ delay: HOUR_MS })
        },
        { attempts: 2, retryDelay: HOUR_MS, concurrency: 2 },
      )
      await world.advance(25_000)
      t.deepEqual([runs, leftoversIn(zk)], [['1 1', '3 1'], []])
    },
  )
}

for (const interval of [1000, 20_000]) {
  test(`a rate of 5 in ${interval} ms holds for all consumers, with their retries`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const queue = new Queue(other, '/jobs')
    await Promise.all(Array.from({ length: 40 }, () => queue.put('')))
    const times: number[] = []
    const options = { attempts: 2, retryDelay: 0, concurrency: 10, rate: { limit: 5, interval } }
    for (const session of [client, other])
      void new Queue<Coordinator>(session, '/jobs').consume(
        () => (times.push(world.now), callReceiver()),
        options,
      )
    await world.advance(3.8 * interval)
    t.is(times.length, 20)
    for (const [at, time] of times.slice(5).entries()) t.true(time - times[at]! >= interval)
    t.true((await queue.counts()).running <= (interval > 1000 ? 0 : 2))
  })
}

inBoth(
  'keepDead keeps the newest dead letters, for their time',
  async (t, { world, queue, worker }) => {
    await Promise.all(['a', 'b', 'c', 'd'].map((data) => queue.put(data)))
    void worker.consume(callReceiver, { attempts: 1, keepDead: { count: 2, age: 6000 } })
    await world.advance(3000)
    t.deepEqual(await valuesIn(queue, 'dead'), ['c', 'd'])
    await world.advance(6000)
    t.deepEqual(await queue.counts(), NONE)
  },
)

test.serial('a carrier travels from the channel of a put to that of its job', async (t) => {
  const { world, other } = await simulated(t)
  const failures: unknown[] = []
  const onPut = (context: unknown) => ((context as JobContext).carrier['traceparent'] = '00-1')
  const onFailure = (context: unknown) => failures.push(context)
  const [puts, jobs] = [tracingChannel('vivarium:put').start, tracingChannel('vivarium:job').error]
  puts.subscribe(onPut)
  jobs.subscribe(onFailure)
  t.teardown(() => void [puts.unsubscribe(onPut), jobs.unsubscribe(onFailure)])
  const queue = new Queue(other, '/jobs')
  await queue.put('', { delay: 100 })
  void queue.consume(callReceiver, { attempts: 1 })
  await world.advance(1000)
  t.like(failures, [
    { queue: '/jobs', id: undefined, attempt: 1, carrier: { traceparent: '00-1' } },
  ])
})

test.serial('the channels of a put and of its job have the name of the job', async (t) => {
  const { world, other } = await simulated(t)
  const names: unknown[] = []
  const onStart = (context: unknown) => names.push((context as JobContext).name)
  for (const { start } of [tracingChannel('vivarium:put'), tracingChannel('vivarium:job')]) {
    start.subscribe(onStart)
    t.teardown(() => start.unsubscribe(onStart))
  }
  const queue = new Queue(other, '/jobs')
  await queue.put('', { name: 'welcome' })
  void queue.consume(() => undefined)
  await world.advance(1000)
  t.deepEqual(names, ['welcome', 'welcome'])
})

inBoth(
  'an item that is replaced in each run waits for no retry, and inherits no deaths',
  async (t, { world, queue, worker, zk }) => {
    await queue.put('poison', { id: 'a' })
    const doomed = await zk.replica.openSession()
    const first = work(queueOf(doomed), never, { deaths: 1 })
    await world.until(() => first.runs.length === 1)
    await world.expire(doomed)
    const replace = () => queue.put('good', { id: 'a', replace: true })
    await replace()
    let runs = 0
    void worker.consume(async () => void (++runs < 8 && (await replace())), {
      attempts: 2,
      retryDelay: HOUR_MS,
      deaths: 1,
    })
    await world.advance(10_000)
    t.deepEqual([runs, await queue.counts()], [8, NONE])
  },
)

inBoth('runNow is false for a retry that is due already', async (t, { world, queue, worker }) => {
  for (const id of ['early', 'late']) await queue.put(id, { id })
  await queue.put('long')
  const job = (data: Buffer) =>
    String(data) === 'long' ? new Promise<void>(() => {}) : callReceiver()
  void worker.consume(job, { attempts: 2, retryDelay: 5000 })
  await world.advance(1000)
  t.true(await queue.runNow('early'))
  await world.advance(5000)
  t.deepEqual([await queue.runNow('early'), await queue.runNow('late')], [false, false])
})

inBoth(
  'a process without a consumer finds the jobs that others have changed',
  async (t, { world, queue, worker }) => {
    const ids = Array.from({ length: 240 }, (_, at) => String(at))
    await Promise.all(ids.map((id, at) => queue.put(id, { id, attempts: 1 + (at % 2) })))
    void worker.consume(callReceiver, { attempts: 2, retryDelay: HOUR_MS, concurrency: 50 })
    await world.advance(2000)
    t.like([await queue.get('0'), await queue.get('1')], [{ state: 'dead' }, { state: 'delayed' }])
    await Promise.all([queue.runNow('1'), queue.put('again', { id: '0', attempts: 1 })])
    await world.advance(1000)
    t.like(await queue.get('1'), { state: 'dead', attempts: 2 })
    t.is(String((await queue.get('0'))?.data), 'again')
    await worker.clear('dead', { filter: ({ data }) => String(data) === 'again' })
    t.deepEqual([String((await queue.get('0'))?.data), await queue.get('none')], ['0', undefined])
  },
)

test('get rejects if its client closes while it loads the queue', async (t) => {
  const outcomes = new Set<unknown>()
  for (let lateMs = 0; lateMs <= 200; lateMs += 50) {
    const { world, client, machine, other } = await simulated(t, { size: 1 })
    const queue = new Queue(other, '/jobs')
    await Promise.all(Array.from({ length: 120 }, (_, at) => queue.put('', { id: String(at) })))
    void queue.consume(callReceiver, { attempts: 1, concurrency: 50 })
    await world.advance(1000)
    machine.distanceMs = 25
    const getting = new Queue(client, '/jobs').get('5').then(
      (item) => item?.state,
      () => 'rejects',
    )
    await world.advance(lateMs)
    await client.close()
    outcomes.add(await getting)
  }
  t.deepEqual([outcomes.has('rejects'), outcomes.has(undefined)], [true, false])
})

inBoth('a dead letter is retried or deleted once', async (t, { queue }) => {
  for (const id of ['a', 'b']) await queue.put(id, { id })
  for (const _ of 'ab') await (await queue.takeLocked()).bury('no luck')
  const [one, two] = await queue.deadLetters()
  t.like(one, { id: 'a', error: 'no luck', attempts: 1 })
  await one!.retry()
  t.is(await codeOf(one!.retry()), 'NO_NODE')
  await queue.put('other', { id: 'b' })
  t.is(await codeOf(two!.retry()), 'NODE_EXISTS')
  await two!.delete()
  t.is(await codeOf(two!.delete()), 'NO_NODE')
  t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'other'])
})

inBoth('retryAll and clear change the jobs that their filter picks', async (t, { queue }) => {
  for (const value of 'abc') await queue.put(value)
  for (const _ of 'abc') await (await queue.takeLocked()).bury('no luck')
  await queue.put('d', { delay: HOUR_MS })
  t.is(await queue.retryAll({ filter: ({ data }) => String(data) !== 'b' }), 2)
  t.is(await queue.clear('waiting', { filter: ({ data }) => String(data) === 'a' }), 1)
  t.deepEqual([await queue.clear('delayed'), await queue.clear('dead')], [1, 1])
  t.deepEqual(await queue.counts(), { waiting: 1, running: 0, delayed: 0, dead: 0 })
  t.is(String(await queue.take()), 'c')
})

for (const call of ['runNow', 'replace'])
  test(`${call} ends a backoff also in the process in which the job has failed`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const queue = queueOf(other)
    await queue.put('long')
    await queueOf(client).takeLocked()
    await queue.put('a', { id: 'a' })
    const { runs } = work(queue, (_, item) => item.attempt > 1 || fail(), { retryDelay: HOUR_MS })
    await world.advance(1000)
    await (call === 'runNow' ? queue.runNow('a') : queue.put('b', { id: 'a', replace: true }))
    await world.advance(60_000)
    t.is(runs.length, 2)
  })

inBoth(
  'list skips a job that is gone, but not one that was replaced meanwhile',
  async (t, { queue }) => {
    await putMany(queue, 60, (at) => ({ id: `${at}` }))
    const values = []
    for await (const { data } of queue.list('waiting'))
      if (values.push(String(data)) === 1)
        await Promise.all([queue.cancel('58'), queue.put('new', { id: '59', replace: true })])
    t.deepEqual(values.slice(57), ['57', 'new'])
  },
)

test('a job that moves while a long listing is sorted leaves the others in order', async (t) => {
  const { other } = await simulated(t, { size: 1 })
  await putMany(queueOf(other), 9000, (at) => ({ priority: at % 7 }))
  const queue = OpenQueue.of(other, PATH)
  const sorting = (await queue.read((table) => scan(queue, table, 'waiting'))).slice()
  // A write would take longer than the sort.
  const moved = queue.copy.table.jobs.get(3000)!
  moved.queuedAt += HOUR_MS
  const jobs = (await sorting).map(({ job }) => job).filter((job) => job !== moved)
  t.is(jobs.filter((job, at) => at > 0 && byPlace(jobs[at - 1]!, job) > 0).length, 0)
})

inBoth('a job whose value was deleted is listed, and can be cleared alone', async (t, scene) => {
  const { queue, zk } = scene
  await queue.put('deleted', { id: 'a' })
  await zk.delete(`${PATH}/${segmentsIn(scene)[0]}`)
  await queue.put('whole')
  t.deepEqual(await valuesIn(queue, 'waiting'), ['', 'whole'])
  t.regex((await queue.get('a'))?.error ?? '', /has lost its value/)
  t.is(await queue.clear('waiting', { filter: ({ error }) => error !== undefined }), 1)
  t.deepEqual(await valuesIn(queue, 'waiting'), ['whole'])
})

inBoth('clear spares a job that starts or is replaced while its filter waits', async (t, scene) => {
  const { queue, worker } = scene
  for (const id of 'abc') await queue.put(id, { id })
  let changing: Promise<unknown> | undefined
  const filter = async (): Promise<boolean> => {
    changing ??= Promise.all([worker.takeLocked(), worker.put('new', { id: 'b', replace: true })])
    return Boolean(await changing)
  }
  t.is(await queue.clear('waiting', { filter }), 1)
  t.deepEqual(
    [await valuesIn(queue, 'running'), await valuesIn(queue, 'waiting')],
    [['a'], ['new']],
  )
})

test('a backoff doubles up to an hour, and a failure stores only the start of long texts', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  await queue.put('', { id: 'a' })
  work(queue, () => Promise.reject(new Error('x'.repeat(20_000))), { retryDelay: HOUR_MS / 3 })
  const minutes = []
  for (const _ of 'abc') {
    await world.advance(1000)
    const { dueAt, failedAt, error, stack } = (await queue.get('a'))!
    minutes.push((Number(dueAt) - Number(failedAt)) / 60_000)
    t.deepEqual([error?.length, stack?.length], [10_000, 1000])
    await queue.runNow('a')
  }
  t.deepEqual(minutes, [20, 40, 60])
})
