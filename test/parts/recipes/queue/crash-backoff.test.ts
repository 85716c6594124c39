// Whom the crashes of processes hold back or make a dead letter. The property `queue-blame` checks
// the same rules with many seeds.
import test from 'ava'
import type { Session } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { ConsumeOptions } from '../../../../lib/recipes/index.js'
import { afterCrash } from '../../../../lib/recipes/queue/working/blame.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { Gateways } from '../../../simulation/clients/gateways.js'
import { clientOf, fill, oneVoter, permit } from './small-state.js'
import { stepServers } from './support.js'

const never = (): Promise<void> => new Promise(() => undefined)
const DIED_TWICE = '2 processes have died while processing this item'

function work(
  session: Coordinator,
  queue: string,
  job: (name: string) => unknown,
  options?: ConsumeOptions,
): void {
  new Queue(session, queue)
    .consume(async (data) => void (await job(String(data))), {
      onError: () => undefined,
      ...options,
    })
    .catch(() => undefined)
}

/** Starts a process whose jobs never end. The returned function kills it, and awaits the expiry. */
async function startDoomed(
  world: Ensemble,
  queue: string,
  options?: ConsumeOptions,
): Promise<() => Promise<void>> {
  const machine = new ClientMachine(new Gateways(world), 'doomed')
  work(await machine.connect({ sessionTimeout: 1000 }), queue, never, options)
  await world.advance(200)
  return () => (machine.kill(), world.advance(2000))
}

/** Starts a process for each queue, and kills them together. */
async function crash(
  world: Ensemble,
  queues: readonly string[],
  options?: ConsumeOptions,
): Promise<void> {
  const kills = await Promise.all(queues.map((queue) => startDoomed(world, queue, options)))
  await Promise.all(kills.map((kill) => kill()))
}

async function put(zk: Session, queue: string, id: string): Promise<Queue> {
  await new Queue(zk, queue).put(id, { id })
  return new Queue(zk, queue)
}

test('the backoff is 30 s to 2 minutes after the second crash, and then quadruples', (t) => {
  const backoffsOf = (count: number, deaths = 5): number[] =>
    Array.from({ length: 500 }, (_, seed) => {
      const crashes = { count, hasOtherSuspects: true, seed: String(seed) }
      return Number(afterCrash(crashes, deaths))
    })
  for (const [count, leastMs] of [
    [2, 30_000],
    [3, 120_000],
    [6, 7_680_000],
  ] as const) {
    const all = backoffsOf(count).map((ms) => ms / leastMs)
    t.deepEqual([Math.min(...all), Math.max(...all)].map(Math.round), [1, 4])
    t.true(all.every((factor) => factor >= 1 && factor <= 4))
  }
  t.deepEqual(backoffsOf(3), backoffsOf(3))
  t.deepEqual(new Set([...backoffsOf(1), ...backoffsOf(9, Infinity)]), new Set([0]))
  t.true(backoffsOf(1000).every(Number.isSafeInteger))
})

for (const kind of ['replica', 'client'] as const)
  for (const failures of [0, 1])
    test(`on a ${kind}, a job with ${failures} failures is delayed after two crashes, and says why until runNow`, async (t) => {
      const { world, zk } = await oneVoter(t)
      const queue = await put(zk, '/a', 'suspect')
      if (failures > 0) {
        const first = await zk.replica.openSession()
        work(first, '/a', () => Promise.reject(new Error('no')), { retryDelay: 1000 })
        await world.advance(500)
        await first.close()
        await world.advance(1000)
      }
      for (let count = 0; count < 2; count += 1) await crash(world, ['/a'])
      await queue.put('later')
      const session = kind === 'client' ? await clientOf(world) : zk
      const [runs, errors]: [string[], string[]] = [[], []]
      work(session, '/a', (name) => runs.push(name), { onError: (one) => errors.push(String(one)) })
      await world.advance(1000)
      // Another worker does not back off anew.
      work(await zk.replica.openSession(), '/a', (name) => runs.push(name))
      await world.advance(28_000)
      const seen = new Queue(session, '/a')
      const job = await seen.get('suspect')
      t.like(job, { state: 'delayed', error: DIED_TWICE, attempts: failures })
      t.deepEqual((await seen.list('delayed').next()).value, job)
      t.deepEqual(await seen.counts(), { waiting: 0, running: 0, delayed: 1, dead: 0 })
      t.deepEqual(errors, [`Error: ${DIED_TWICE}, so it waits until ${job!.dueAt!.toJSON()}`])
      t.deepEqual(runs, ['later'])
      t.true(await seen.runNow('suspect'))
      await world.advance(1000)
      t.deepEqual(runs, ['later', 'suspect'])
    })

test('a job that backs off holds back its key, and runs by itself when it is due', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = new Queue(zk, '/a')
  for (const id of ['suspect', 'next']) await queue.put(id, { id, key: 'k' })
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a'])
  const runs: string[] = []
  work(zk, '/a', (name) => runs.push(name))
  await world.advance(100)
  await world.advance((await queue.get('suspect'))!.dueAt!.getTime() - zk.clock.wall() - 100)
  t.deepEqual(runs, [])
  await world.advance(500)
  t.deepEqual(runs, ['suspect', 'next'])
})

test('a job backs off under a full quota too, until runNow', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = await put(zk, '/a', 'suspect')
  await zk.setQuota('/a', { hardCount: 2, hardBytes: 1 })
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a'])
  let runs = 0
  work(zk, '/a', () => (runs += 1))
  await world.advance(1000)
  t.like(await queue.get('suspect'), { state: 'delayed' })
  t.deepEqual([runs, await queue.runNow('suspect')], [0, true])
  await world.advance(1000)
  t.is(runs, 1)
})

test('a replacement ends the backoff, and forgets its reason', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = await put(zk, '/a', 'job')
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a'])
  work(zk, '/a', never)
  await world.advance(100)
  await queue.put('mended', { id: 'job', replace: true })
  await world.advance(100)
  t.like(await queue.get('job'), { state: 'running', error: undefined })
})

for (const [kind, other] of [
  ['replica', '/far/away'],
  ['client', '/b'],
] as const)
  test(`a ${kind} spares a job that has died together with a job of another queue and process`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const options = { deaths: 2 }
    const queue = await put(zk, '/a', 'healthy')
    await crash(world, ['/a'], options)
    await put(zk, other, 'killer')
    await crash(world, ['/a', other], options)
    // The other queue has no worker any more.
    const runs: string[] = []
    work(kind === 'client' ? await clientOf(world) : zk, '/a', (name) => runs.push(name), options)
    await world.advance(185_000)
    t.deepEqual([runs, await queue.deadLetters()], [['healthy'], []])
  })

test('a job is spared if the session of the killer expires later, or the killer is dead already', async (t) => {
  for (const isDead of [false, true]) {
    const { world, zk } = await oneVoter(t)
    const queue = await put(zk, '/a', 'healthy')
    await crash(world, ['/a'], { deaths: 2 })
    await put(zk, '/b', 'killer')
    const kill = await startDoomed(world, '/b', { deaths: 1 })
    await crash(world, ['/a'], { deaths: 2 })
    work(zk, '/a', never, { deaths: 2 })
    await world.advance(20_000)
    await kill()
    if (isDead) work(zk, '/b', never, { deaths: 1 })
    await world.advance(45_000)
    t.deepEqual(await queue.deadLetters(), [])
  }
})

test('a poison job in a busy service is dead after `deaths` crashes, once the other jobs have finished', async (t) => {
  const { world, zk } = await oneVoter(t)
  const options = { deaths: 2 }
  const queue = await put(zk, '/a', 'killer')
  await crash(world, ['/a'], options)
  await put(zk, '/b', 'healthy')
  await crash(world, ['/a', '/b'], options)
  await put(zk, '/c', 'endless')
  work(await zk.replica.openSession(), '/c', never)
  work(zk, '/a', () => t.fail(), options)
  work(zk, '/b', () => world.advance(5000))
  await world.advance(1000)
  t.like(await queue.get('killer'), { state: 'delayed', error: DIED_TWICE })
  await world.advance(60_000)
  t.like(await queue.get('killer'), { state: 'dead', error: DIED_TWICE })
})

test('an old crash in a queue without a worker excuses no poison job', async (t) => {
  const { world, zk } = await oneVoter(t)
  await put(zk, '/abandoned', 'old')
  // The second worker marks the job as a suspect, and leaves a record itself.
  for (let count = 0; count < 2; count += 1) await crash(world, ['/abandoned'])
  const queue = await put(zk, '/a', 'killer')
  for (let count = 0; count < 3; count += 1) await crash(world, ['/a'], { deaths: 2 })
  t.like(await queue.get('killer'), { state: 'dead', error: DIED_TWICE })
})

test('runNow runs a job whose crash might still have made it a dead letter', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = await put(zk, '/a', 'suspect')
  await put(zk, '/b', 'other')
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a', '/b'], { deaths: 2 })
  let runs = 0
  const job = (): unknown => (++runs === 1 ? Promise.reject(new Error('no')) : undefined)
  work(zk, '/a', job, { deaths: 2, retryDelay: 100 })
  await world.advance(100)
  await queue.runNow('suspect')
  await world.advance(1000)
  t.deepEqual([runs, await queue.get('suspect')], [2, undefined])
})

test('with deaths: 1, a serial worker repeats no job after a crash, whatever other queues have run', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queues = [await put(zk, '/a', 'payment'), await put(zk, '/b', 'killer')]
  await crash(world, ['/a', '/b'], { deaths: 1 })
  for (const { path } of queues) work(zk, path, () => t.fail(), { deaths: 1 })
  await world.advance(100)
  for (const queue of queues) t.like(await queue.counts(), { dead: 1 })
})

const REMOVALS: Record<string, (queue: Queue) => unknown> = {
  'is cancelled': (queue) => queue.cancel('killer'),
  'is cleared': (queue) => Promise.all([queue.clear('waiting'), queue.clear('delayed')]),
  'is replaced': (queue) => queue.put('mended', { id: 'killer', replace: true }),
  'is taken': (queue) => queue.take(),
  'postpones itself': async (queue) => (await queue.takeLocked()).requeue({ delay: 1e6 }),
  'is buried and deleted': async (queue) => {
    await (await queue.takeLocked()).bury('no')
    await queue.clear('dead')
  },
}

for (const [what, remove] of Object.entries(REMOVALS))
  test(`a job is spared if the killer ${what}`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const options = { deaths: 2 }
    const queue = await put(zk, '/a', 'healthy')
    // The second round finds what the first has left.
    for (const others of [[], ['/b'], ['/b']]) {
      const other = others.length > 0 && (await put(zk, '/b', 'killer'))
      await crash(world, ['/a', ...others], options)
      if (!other) continue
      await remove(other)
      const session = await zk.replica.openSession()
      work(session, '/a', never, options)
      await world.advance(61_000)
      await session.close()
      t.deepEqual(await queue.deadLetters(), [])
      await queue.runNow('healthy')
      await other.cancel('killer')
    }
  })

test('neither a dead letter of another job nor an old crash in a paused queue excuses a poison job', async (t) => {
  const { world, zk } = await oneVoter(t)
  const paused = await put(zk, '/paused', 'old')
  await crash(world, ['/paused'])
  await paused.pause()
  const queue = await put(zk, '/a', 'killer')
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a'], { deaths: 2 })
  await (await (await put(zk, '/b', 'invalid')).takeLocked()).bury('no')
  work(zk, '/a', never, { deaths: 2 })
  await world.advance(100)
  t.like(await queue.get('killer'), { state: 'dead' })
})

test('a worker that had no job at a crash excuses no poison job', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = await put(zk, '/a', 'killer')
  await crash(world, ['/a'], { deaths: 2 })
  // The delayed job keeps the queue, and so its owner, from vanishing.
  await (await put(zk, '/idle', 'done')).put('', { delay: 1e6 })
  const idle = await zk.replica.openSession()
  work(idle, '/idle', () => undefined)
  await crash(world, ['/a'], { deaths: 2 })
  await world.expire(idle)
  for (const path of ['/a', '/idle']) work(zk, path, never, { deaths: 2 })
  await world.advance(61_000)
  t.like(await queue.get('killer'), { state: 'dead' })
})

const OBSTACLES: Record<string, (zk: Session) => Promise<unknown>> = {
  'an ACL refuses the suspects': (zk) => permit(zk, '/zookeeper', 1),
  'an ACL hides the suspects': (zk) => permit(zk, '/zookeeper/crashes', 30),
  'the state is full': fill,
}

for (const [what, obstruct] of Object.entries(OBSTACLES))
  test(`a job is spared, and runs again, if ${what}`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const queue = await put(zk, '/a', 'healthy')
    await put(zk, '/b', 'killer')
    if (what.includes('hides')) await zk.create('/zookeeper/crashes')
    await obstruct(zk)
    for (let count = 0; count < 2; count += 1) await crash(world, ['/a', '/b'], { deaths: 2 })
    let runs = 0
    work(zk, '/a', () => (runs += 1), { deaths: 2 })
    await world.advance(185_000)
    t.deepEqual([runs, await queue.deadLetters()], [1, []])
  })

test('a crash leaves no znode once its jobs have succeeded, and the oldest other suspects are deleted', async (t) => {
  const { world, zk } = await oneVoter(t)
  const count = (): Promise<number> => zk.getAllChildrenNumber('/zookeeper/crashes').catch(() => 0)
  const workOnce = async (path: string, job: () => unknown): Promise<void> => {
    const session = await zk.replica.openSession()
    work(session, path, job)
    await world.advance(500)
    await session.close()
  }
  await put(zk, '/a', 'healthy')
  await crash(world, ['/a'])
  await workOnce('/a', () => undefined)
  await world.advance(5000)
  t.true((await count()) <= 1)

  const queue = new Queue(zk, '/b')
  await Promise.all(Array.from({ length: 150 }, () => queue.put('')))
  await crash(world, ['/b'], { concurrency: 150 })
  await workOnce('/b', never)
  t.true((await count()) > 150)
  stepServers(world, 2 * 86_400_000)
  await workOnce('/b', never)
  t.true((await count()) < 105)
})

test('the reads that judge a crash do not grow with the square of the interrupted jobs', async (t) => {
  const { world, zk } = await oneVoter(t)
  const options = { deaths: 2, concurrency: 60 }
  for (let count = 0; count < options.concurrency; count += 1) await put(zk, '/a', `job-${count}`)
  for (let count = 0; count < 2; count += 1) await crash(world, ['/a'], options)
  const machine = new ClientMachine(new Gateways(world), 'judge')
  let reads = 0
  machine.beforeWrite = (bytes) =>
    (reads += Buffer.from(bytes).toString().split('/zookeeper/crashes/').length - 1)
  work(await machine.connect(), '/a', never, options)
  await world.advance(2000)
  t.like(await new Queue(zk, '/a').counts(), { delayed: options.concurrency })
  t.true(reads < 30 * options.concurrency, `${reads} requests`)
})
