// `Queue` while a receiver is down: many failed items, competing and broken consumers, and clocks
// that step.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import type { ConsumeOptions, Consumer } from '../../../../lib/recipes/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import { finished } from '../../../contracts/stage.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, scene, stepClock } from '../support.js'
import {
  HOUR_MS,
  NONE,
  PATH,
  fail,
  ignore,
  leftoversIn,
  putMany,
  queueOf,
  work,
} from './support.js'

/** @returns The function that ends the consumer. */
function consume(session: Coordinator, job: Consumer<Coordinator>, options: ConsumeOptions) {
  const stop = new AbortController()
  const ending = codeOf(
    new Queue(session, '/jobs').consume(job, { onError: ignore, ...options, signal: stop.signal }),
  )
  return () => (stop.abort('stopped'), ending)
}

for (const kind of ['replica', 'client']) {
  test(`failed items on a ${kind} keep their errors, and follow the next consumer's delay`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const queue = queueOf(kind === 'client' ? client : other)
    await putMany(queue, 30, (at) => ({ id: `${at}`, key: `${at}` }))
    const first = work(queue, fail, { retryDelay: HOUR_MS, concurrency: 7 })
    await world.advance(3000)
    t.deepEqual(await queue.counts(), { ...NONE, delayed: 30 })
    t.like(await queue.get('29'), { error: 'no luck', attempts: 1 })
    await first.stop()

    const attempts: number[] = []
    const next = queueOf(await other.replica.openSession())
    work(next, (_, { attempt }) => attempts.push(attempt), { retryDelay: 10 })
    await world.advance(20_000)
    t.deepEqual(attempts, Array(30).fill(2))
    t.deepEqual(leftoversIn(other), [])
  })

  test(`the token of a job on a ${kind} grows from attempt to attempt`, async (t) => {
    const { world, client, other } = await simulated(t)
    await putMany(new Queue(other, '/jobs'), 60)
    const tokens = Array.from({ length: 60 }, (): number[] => [])
    const job: Consumer<Coordinator> = (data, { token, attempt }) => {
      tokens[Number(data)]!.push(token)
      if (attempt < 3) fail()
    }
    for (const session of [kind === 'client' ? client : other, await other.replica.openSession()])
      consume(session, job, { attempts: 3, retryDelay: 0, concurrency: 13 })
    await world.until(() => tokens.flat().length === 180)
    t.true(tokens.every(([first, second, third]) => first! < second! && second! < third!))
  })

  test(`a ${kind} that loads a long queue in slices keeps priorities and keys`, async (t) => {
    const { client, other } = await simulated(t, { size: 1 })
    const producer = new Queue(other, '/jobs')
    await putMany(producer, 600, (at) => ({ key: 'one', priority: 700 - at }))
    await producer.put('urgent', { priority: 0 })
    await client.sync()
    const queue = new Queue<Coordinator>(kind === 'client' ? client : other, '/jobs')
    const taken = await Promise.all([queue.take(), queue.take(), queue.take()])
    t.deepEqual(taken.map(String), ['urgent', '0', '1'])
  })
}

test('a broken consumer does not get all attempts beside healthy ones', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  let failures = 0
  for (const [at, session] of sessions.entries()) {
    const isBroken = at + 1 === world.leader
    consume(session, () => (isBroken ? (failures++, fail()) : undefined), { attempts: 2 })
  }
  for (let count = 0; count < 10; count++) await queue.put('').then(() => world.advance(300))
  await world.advance(5000)
  t.true(failures > 0)
  t.deepEqual(await queue.counts(), NONE)
})

test('a broken consumer leaves a long backlog to a slow, healthy one', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await putMany(queue, 60)
  consume(sessions[0], fail, { attempts: 2 })
  consume(sessions[1], () => world.advance(300), { attempts: 2 })
  await world.advance(25_000)
  t.deepEqual(await queue.counts(), NONE)
})

for (const poisons of [1, 5]) {
  test(`a healthy consumer retries ${poisons} failing items on time beside a busy one`, async (t) => {
    const { world, sessions } = await scene(t)
    const queue = new Queue(sessions[0], '/jobs')
    await queue.put('long')
    consume(sessions[1], () => new Promise(() => undefined), { attempts: 4 })
    await world.advance(100)
    consume(sessions[0], (data) => (data.length > 0 ? fail() : undefined), { attempts: 4 })
    await putMany(queue, poisons)
    // The delays are 1, 2 and 4 s.
    for (const end = sessions[0].clock.mono() + 8000; sessions[0].clock.mono() < end;) {
      if (poisons > 1) await queue.put('')
      await world.advance(250)
    }
    t.like(await queue.counts(), { dead: poisons })
  })
}

for (const [items, seconds] of [
  [1, 15],
  [5, 27],
] as const) {
  test(`beside a busy consumer, five attempts of ${items} failing items take about ${seconds} s`, async (t) => {
    const { world, sessions } = await scene(t)
    const queue = new Queue(sessions[0], '/jobs')
    await queue.put('long')
    consume(sessions[1], () => new Promise(() => undefined), { attempts: 5 })
    await world.advance(100)
    consume(sessions[0], fail, { attempts: 5 })
    await putMany(queue, items)
    await world.advance((seconds - 1) * 1000)
    t.like(await queue.counts(), { dead: 0 })
    await world.advance(3000)
    t.like(await queue.counts(), { dead: items })
  })
}

test('competing consumers all get items, and need about one txn for each', async (t) => {
  const { world, sessions } = await scene(t)
  await putMany(new Queue(sessions[0], '/jobs'), 300)
  const done = sessions.map((): number[] => [])
  const before = sessions[0].scope.state.lastZxid
  for (const [at, session] of sessions.entries())
    consume(session, (data) => void done[at]!.push(Number(data)), { attempts: 2, concurrency: 5 })
  await world.until(() => done.flat().length >= 300)
  t.is(new Set(done.flat()).size, 300)
  t.true(sessions[0].scope.state.lastZxid - before < 400)
  for (const own of done) t.true(own.length > 30)
})

test('the items of one batch can all be deferred', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await putMany(queue, 5)
  consume(sessions[0], (_, item) => item.requeue({ delay: HOUR_MS }), { concurrency: 5 })
  await world.advance(1000)
  t.deepEqual(await queue.counts(), { ...NONE, delayed: 5 })
})

test('a time that has passed means now', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await queue.put('late', { delay: -HOUR_MS })
  t.is(String(await queue.take()), 'late')
})

test('delays and retries end soon after the clocks have stepped past their time', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await Promise.all([queue.put('delayed', { delay: 6 * HOUR_MS }), queue.put('failing')])
  const job = (data: Buffer, { attempt }: { attempt: number }) =>
    void (String(data) === 'failing' && attempt === 1 && fail())
  consume(sessions[0], job, { attempts: 2, retryDelay: HOUR_MS })
  await world.advance(1000)
  t.deepEqual(await queue.counts(), { ...NONE, delayed: 2 })
  for (const session of sessions) stepClock(session, 8 * HOUR_MS)
  await world.advance(31_000)
  t.deepEqual(await queue.counts(), NONE)
})

test('one consumer keeps the order of the puts although the items become dead letters', async (t) => {
  const { world, sessions } = await scene(t)
  await putMany(new Queue(sessions[0], '/jobs'), 6, (at) => ({
    key: `${Math.floor(at / 3)}`,
  }))
  let order = ''
  consume(sessions[0], (data) => ((order += String(data)), fail()), { attempts: 1 })
  await world.advance(1000)
  t.is(order, '012345')
})

test('close keeps the results of a batch of which one job is cancelled', async (t) => {
  const { world, client, other } = await simulated(t)
  const queue = queueOf(other)
  await putMany(queue, 4, (at) => ({ id: `${at}` }))
  let [isCancelled, ended] = [false, 0]
  const job = () => world.until(() => isCancelled).then(() => void (ended += 1))
  consume(client, job, { concurrency: 4 })
  await world.advance(500)
  isCancelled = await queue.cancel('0', { running: true })
  await world.until(() => ended === 4)
  await world.advance(0.001)
  await client.close()
  t.deepEqual(await queue.counts(), NONE)
})

test('a burial that is followed by a close takes effect', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  await queueOf(sessions[0]).put('')
  work(queueOf(sessions[1]), (_, item) =>
    Promise.allSettled([item.bury('no'), sessions[1].close()]),
  )
  await world.advance(1000)
  t.deepEqual(await queueOf(sessions[0]).counts(), { ...NONE, dead: 1 })
})

test('a consumer goes on when a quota is lowered below the usage', async (t) => {
  const { world, sessions } = await scene(t)
  await putMany(new Queue(sessions[0], '/jobs'), 30)
  const job = (data: Buffer) => world.advance(1000 + 130 * Number(data))
  consume(sessions[0], job, { concurrency: 4 })
  await world.advance(500)
  await sessions[0].setQuota('/jobs', { hardCount: 5 })
  await world.advance(100_000)
  t.deepEqual(await queueOf(sessions[0]).counts(), NONE)
})

test('failing jobs near a quota do not wait long for the space for their locks', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const queue = new Queue(sessions[0], '/jobs')
  await putMany(queue, 60)
  await sessions[0].setQuota('/jobs', { hardCount: 75 })
  consume(sessions[0], fail, { attempts: 1 })
  await world.advance(8000)
  t.deepEqual(await queue.counts(), { ...NONE, dead: 60 })
})

test('a failure does not list the batches of the log', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  for (let count = 0; count < 200; count++) await queue.put('a')
  const { local } = other as Coordinator
  const list = local.getChildrenSync.bind(local)
  let names = 0
  local.getChildrenSync = (path) => ((names += list(path).children.length), list(path))
  const { errors } = work(queue, fail, { retryDelay: HOUR_MS })
  await world.until(() => errors.length === 200)
  t.true(names < 5000, `${names} names`)
})

test('a put and a later request do not make a replica load a long queue at once', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  await putMany(queueOf(other), 10_000, (at) => ({ id: `job${at}` }))
  const session = await other.replica.openSession()
  const { copy } = OpenQueue.of(session, PATH)
  const queue = queueOf(session)
  const puts = Promise.all([queue.put('', { id: 'job9999' }), queue.put('', { id: 'new' })])
  const later = session.create('/later', '')
  t.true(copy.table.jobs.size < 10_000)
  t.deepEqual(await finished(world, puts), [undefined, `${PATH}#10001`])
  await later
  t.true(other.existsSync(`${PATH}/log`)!.pzxid < other.existsSync('/later')!.czxid)
})
