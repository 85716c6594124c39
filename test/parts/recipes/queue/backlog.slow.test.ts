// `Queue` while a receiver is down: many failed items, competing and broken consumers, and clocks
// that step.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { ConsumeOptions, Consumer } from '../../../../lib/recipes/index.js'
import { indexOf } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, scene, stepClock } from '../support.js'
import { itemNamesIn } from './item-kinds.js'

const HOUR_MS = 3_600_000
const NONE = { waiting: 0, running: 0, delayed: 0, dead: 0 }

const fail = (): never => {
  throw new Error('the receiver is down')
}

/** @returns The function that ends the consumer. */
function consume(session: Coordinator, job: Consumer<Coordinator>, options: ConsumeOptions) {
  const stop = new AbortController()
  const ending = codeOf(
    new Queue(session, '/jobs').consume(job, { ...options, signal: stop.signal }),
  )
  return () => (stop.abort('stopped'), ending)
}

function putMany(queue: Queue<Coordinator>, count: number, optionsOf?: (at: number) => object) {
  return Promise.all(
    Array.from({ length: count }, (_, at) => queue.put(String(at), optionsOf?.(at))),
  )
}

for (const kind of ['replica', 'client']) {
  test(`failed items cost a ${kind} one ephemeral, keep their errors, and follow the next consumer's delay`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const session: Coordinator = kind === 'client' ? client : other
    const queue = new Queue(session, '/jobs')
    await putMany(queue, 30, (at) => ({ key: `${at}` }))
    const stop = consume(session, fail, { attempts: 3, retryDelay: HOUR_MS, concurrency: 7 })
    await world.advance(3000)
    t.deepEqual(await queue.counts(), { ...NONE, delayed: 30 })
    t.is((await session.getEphemerals('/jobs/retries')).length, 1)
    t.deepEqual(namesIn(other, '/jobs/locks'), [])
    const errorRecord = other.getDataSync(`/jobs/retries/${namesIn(other, '/jobs/retries').at(-1)}`)
    t.like(JSON.parse(String(errorRecord.data)), { error: 'the receiver is down', attempts: 1 })

    const attempts: number[] = []
    const next = await other.replica.openSession()
    consume(next, (_, { attempt }) => void attempts.push(attempt), { attempts: 3, retryDelay: 10 })
    await world.advance(3000)
    t.deepEqual(attempts, [], 'the longer delay holds while its consumer runs')
    await stop()
    await world.advance(20_000)
    t.deepEqual(attempts, Array(30).fill(2))
    t.deepEqual(namesIn(other, '/jobs'), [])
  })

  test(`each run on a ${kind} has a token of its own, which grows from attempt to attempt`, async (t) => {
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
    t.is(new Set(tokens.flat()).size, 180)
    t.true(tokens.every(([first, second, third]) => first! < second! && second! < third!))
  })

  test(`cancel on a ${kind} does not wait for an index that is still loading`, async (t) => {
    const { world, client, other } = await simulated(t)
    const session: Coordinator = kind === 'client' ? client : other
    const queue = new Queue(session, '/jobs')
    await putMany(queue, 3, (at) => ({ id: `${at}` }))
    const index = indexOf(session, '/jobs')
    index.use()
    Object.defineProperty(index, 'hasLoaded', { get: () => false, set() {} })
    index.nameOfId = () => new Promise(() => undefined)
    t.true(await Promise.race([queue.cancel('1'), world.advance(1000)]))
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

test('temporary items of one batch can all be deferred', async (t) => {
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

test('a producer forgets the delayed items that another process has cancelled', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  await putMany(new Queue(client, '/jobs'), 40, (at) => ({ id: `${at}`, delay: 90_000 }))
  for (let at = 0; at < 40; at++) t.true(await new Queue(other, '/jobs').cancel(`${at}`))
  await world.advance(65_000)
  let sent = ''
  machine.beforeWrite = (bytes) => (sent += Buffer.from(bytes).toString('latin1'))
  await world.advance(35_000)
  t.false(sent.includes('/jobs'))
})

test('a client refuses puts while the names of its queue fill its heap', async (t) => {
  const { client } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  await putMany(queue, 20)
  await queue.take()
  Object.assign(client.scope.state, { heapBytes: 6250 })
  await t.throwsAsync(queue.put(''), { code: 'QUOTA_EXCEEDED', message: /queue \/jobs is full/ })
  for (let count = 0; count < 10; count++) await queue.take()
  await t.notThrowsAsync(queue.put(''))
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

test('close keeps the results of a batch of which one part fails', async (t) => {
  const { world, client, other } = await simulated(t)
  const paths = await putMany(new Queue(other, '/jobs'), 4)
  let ended = 0
  const job = async () => {
    await world.until(() => other.existsSync(paths[0]!) === null)
    ended += 1
  }
  consume(client, job, { attempts: 2, concurrency: 4 })
  await world.advance(500)
  await other.delete(paths[0]!)
  await world.until(() => ended === 4)
  await world.advance(0.001)
  await client.close()
  await other.sync()
  t.deepEqual(itemNamesIn(other, '/jobs'), [])
})

test('the errors of failed items take no space below a quota', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await putMany(queue, 30)
  await sessions[0].setQuota('/jobs', { hardBytes: 5000 })
  consume(sessions[0], fail, { attempts: 2, retryDelay: HOUR_MS, concurrency: 10 })
  await world.advance(1000)
  await t.notThrowsAsync(queue.put('x'.repeat(4000)))
})

test('a consumer goes on when a quota is lowered below the usage', async (t) => {
  const { world, sessions } = await scene(t)
  await putMany(new Queue(sessions[0], '/jobs'), 30)
  const job = (data: Buffer) => world.advance(1000 + 130 * Number(data))
  consume(sessions[0], job, { concurrency: 4 })
  await world.advance(500)
  await sessions[0].setQuota('/jobs', { hardCount: 5 })
  await world.advance(100_000)
  t.deepEqual(itemNamesIn(sessions[0], '/jobs'), [])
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

test('a close right after a burial leaves no delivery record', async (t) => {
  const { world, sessions } = await scene(t)
  const session = await sessions[0].replica.openSession()
  await putMany(new Queue(session, '/jobs'), 1)
  consume(session, (_, item) => void Promise.allSettled([item.bury('no'), session.close()]), {
    attempts: 2,
  })
  await world.advance(1000)
  t.deepEqual(namesIn(sessions[0], '/jobs/begun'), [])
})
