// Only a crash or an expiry counts against a job.
// `VIVARIUM_SEEDS=300` runs more seeds.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { Gateways } from '../../../simulation/clients/gateways.js'
import { scene, stepClock } from '../support.js'

const SEEDS = Number(process.env['VIVARIUM_SEEDS'] ?? 3)
const QUEUES = ['/mails', '/videos', '/reports']
const JOBS = 6
const HOUR_MS = 3_600_000

/** What the default shutdown of a worker does before it kills its process. */
function giveUpJobs(session: Session): Promise<void> {
  session.jobs.all.close()
  return session.sync()
}

async function loseJobsByStep(world: Ensemble, session: Session): Promise<void> {
  stepClock(session, HOUR_MS)
  await world.advance(1000)
}

/** The jobs that one process runs. They end only by `end`. */
function work(session: Coordinator, queue: string, concurrency: number, deaths = Infinity) {
  const running = new Map<string, () => void>()
  const stopping = new AbortController()
  const job = (data: Buffer): Promise<void> =>
    new Promise((resolve) => running.set(String(data), resolve))
  new Queue(session, queue)
    .consume(job, { attempts: 100, deaths, concurrency, signal: stopping.signal, onError() {} })
    .catch(() => undefined)
  const end = (): void => running.forEach((resolve) => resolve())
  return { running, end, stop: () => stopping.abort() }
}

/**
 * Empties the queues, and resolves with each job's value and the error that tells its crashes. No
 * other worker may run.
 */
async function crashesIn(world: Ensemble, zk: Session, paths = ['/jobs']): Promise<string[]> {
  const queues = paths.map((path) => new Queue(zk, path))
  for (const queue of queues)
    queue.consume(() => undefined, { deaths: 1, onError() {} }).catch(() => undefined)
  await world.advance(1000)
  const letters = await Promise.all(queues.map((queue) => queue.deadLetters()))
  for (const queue of queues) queue.close()
  return letters.flat().map(({ data, error }) => `${String(data)}: ${error}`)
}

const ENDS = ['crash', 'close', 'shutdown', 'early shutdown', 'step and shutdown'] as const

async function endProcesses(t: ExecutionContext, seed: number): Promise<void> {
  const random = new Random(seed)
  const { world, sessions } = await scene(t, { seed })
  const [observer] = sessions
  for (const path of QUEUES) {
    const queue = new Queue(observer, path)
    await Promise.all(Array.from({ length: JOBS }, (_, at) => queue.put(`${path} ${at}`)))
  }
  const start = (session: Session) =>
    QUEUES.map((path) => work(session, path, 1 + random.integer(3)))
  const processes = sessions.slice(1).map((session) => ({ session, workers: start(session) }))
  const jobsOf = (at: number): string[] =>
    processes[at]!.workers.flatMap(({ running }) => [...running.keys()])
  const crashes: string[] = []
  for (let round = 0; round < ENDS.length; round++) {
    await world.advance(500)
    const [at, end] = [random.integer(2), ENDS[(seed + round) % ENDS.length]!]
    const [id, what] = [at + 2, `seed ${seed}, round ${round}: ${end}`]
    const restart = async (): Promise<void> => {
      if (world.running.includes(id)) await world.kill(id)
      await world.restart(id)
      processes[at] = { session: await world.join(id), workers: [] }
      await world.advance(5000)
    }
    if (end === 'early shutdown') {
      await giveUpJobs(processes[at]!.session)
      await restart()
      const workers = (processes[at]!.workers = start(processes[at]!.session))
      await world.until(() => processes[at]!.session.jobs.busyNames.length > 0)
      // Its takes are in flight.
      for (const { stop } of workers) stop()
    }
    const { session } = processes[at]!
    if (end === 'step and shutdown') {
      for (const { stop } of processes[at]!.workers) stop()
      await loseJobsByStep(world, session)
      stepClock(session, -HOUR_MS)
    }
    if (end === 'crash') crashes.push(...jobsOf(at))
    else if (end === 'close') await session.close()
    else {
      await giveUpJobs(session)
      // The last save to an archive takes time.
      if (end !== 'early shutdown') await world.advance(random.integer(300))
      const both = jobsOf(at).filter((job) => jobsOf(1 - at).includes(job))
      t.deepEqual(both, [], what)
    }
    await restart()
    processes[at]!.workers = start(processes[at]!.session)
  }
  for (const { workers } of processes) for (const { stop } of workers) stop()
  for (const [at, { session }] of processes.entries()) {
    await session.close()
    await world.restart(at + 2)
    await world.join(at + 2)
  }
  const counted = (await crashesIn(world, observer, QUEUES)).flatMap((line) => {
    const [job, error] = line.split(': ')
    return Array.from({ length: Number.parseInt(error!, 10) }, () => job!)
  })
  t.deepEqual(counted.toSorted(), crashes.toSorted(), `seed ${seed}`)
  await world.close()
}

test('of all ends of a process, only a crash counts against its jobs', async (t) => {
  t.timeout(600_000 + 1000 * SEEDS)
  for (let seed = 1; seed <= SEEDS; seed++) await endProcesses(t, seed)
})

/** A follower runs two jobs. */
async function withJobs(t: ExecutionContext, seed = 7) {
  const { world, sessions } = await scene(t, { seed })
  const zk = sessions.find(({ replica }) => replica.status().role === 'leading')!
  const worker = sessions.find((one) => one !== zk)!
  const queue = new Queue(zk, '/jobs')
  for (const id of ['a', 'b']) await queue.put(id, { id })
  await worker.sync()
  const jobs = work(worker, '/jobs', 2)
  await world.until(() => jobs.running.size === 2)
  jobs.stop()
  return { world, zk, worker, id: sessions.indexOf(worker) + 1, queue, jobs }
}

test('a job that a shutdown has given up runs on, and can be cancelled or completed', async (t) => {
  const { world, worker, queue, jobs } = await withJobs(t)
  await giveUpJobs(worker)
  t.like(await queue.counts(), { running: 2 })
  t.false(await queue.cancel('a'))
  t.true(await queue.cancel('a', { running: true }))
  jobs.end()
  await world.advance(100)
  t.like(await queue.counts(), { running: 0, waiting: 0 })
})

test('a shutdown is no crash of a job whose take has no answer yet', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await queue.put('a')
  const machine = new ClientMachine(new Gateways(world), 'doomed')
  const client = await machine.connect({ sessionTimeout: 1000 })
  machine.beforeWrite = (bytes) => {
    if (Buffer.from(bytes).includes('"take"')) machine.delayMs = { up: 0, down: 5000 }
  }
  const { running } = work(client, '/jobs', 1)
  await world.advance(100)
  t.deepEqual([running.size, (await queue.counts()).running], [0, 1])
  client.jobs.close()
  await world.advance(100)
  machine.kill()
  await world.advance(2000)
  t.deepEqual(await crashesIn(world, sessions[0]), [])
})

test('a job that was kept through a step of the clock is released without a crash', async (t) => {
  const { world, zk, worker, queue, jobs } = await withJobs(t)
  await loseJobsByStep(world, worker)
  t.like(await queue.counts(), { running: 2 })
  jobs.end()
  await world.advance(100)
  t.like(await queue.counts(), { waiting: 2 })
  t.deepEqual(await crashesIn(world, zk), [])
})

test('an outage that the session survives is no crash', async (t) => {
  const { world, zk, worker, queue, jobs } = await withJobs(t)
  await world.partition([1], [2], [3])
  await world.advance(5000)
  await world.heal()
  await world.until(() => worker.state === 'connected')
  jobs.end()
  await world.advance(1000)
  t.like(await queue.counts(), { waiting: 2 })
  t.deepEqual(await crashesIn(world, zk), [])
})

test('a late success ends a job, and a late failure counts as an expiry', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, worker] = sessions
  const queue = new Queue(zk, '/jobs')
  for (const data of ['succeeds', 'fails']) await queue.put(data)
  await worker.sync()
  const ends: (() => void)[] = []
  const job = async (data: Buffer): Promise<void> => {
    await new Promise<void>((resolve) => ends.push(resolve))
    if (String(data) === 'fails') throw new Error('late')
  }
  new Queue(worker, '/jobs')
    .consume(job, { attempts: 5, concurrency: 2, onError() {} })
    .catch(() => undefined)
  await world.until(() => ends.length === 2)
  await world.blockMainThread(2, 10_000)
  t.like(await queue.counts(), { waiting: 2 })
  for (const end of ends) end()
  await world.advance(1000)
  t.like(await queue.counts(), { waiting: 1 })
  t.regex((await crashesIn(world, zk)).join(), /^fails: 1 session has expired .* In 1 of these/)
})

for (const end of ['close', 'shutdown']) {
  test(`after a ${end}, a client runs the jobs, which have no crash`, async (t) => {
    t.timeout(600_000 + 1000 * SEEDS)
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { world, zk, worker, id } = await withJobs(t, seed)
      const client = await new ClientMachine(new Gateways(world), 'rival').connect()
      const rival = work(client, '/jobs', 2, 2)
      await world.advance(100)
      if (end === 'close') await worker.close()
      else
        await giveUpJobs(worker)
          .then(() => world.advance(100))
          .then(() => world.kill(id))
      await world.advance(10_000)
      t.is(rival.running.size, 2, `seed ${seed}`)
      await client.close()
      t.deepEqual(await crashesIn(world, zk), [], `seed ${seed}`)
      await world.close()
    }
  })
}
