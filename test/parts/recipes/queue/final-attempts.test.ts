// The final attempts of several queues and processes: whom a crash buries, and who waits for whom.
// The property `queue-blame` checks the same rules with many seeds.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import type { Session } from '../../../../lib/index.js'
import type { ConsumeOptions } from '../../../../lib/recipes/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { namesIn, scene } from '../support.js'
import { clientOf, oneVoter } from './small-state.js'
import { itemNamesIn } from './item-kinds.js'

const TURNS = '/zookeeper/final-attempts'
const COORDINATED = { deaths: 2, coordinateFinalAttempts: true }
const never = (): Promise<void> => new Promise(() => undefined)

/** Puts a job, with the delivery records of earlier crashes. */
async function put(zk: Session, queue: string, job: string, ...records: string[]): Promise<void> {
  const path = await new Queue(zk, queue).put(job)
  for (const [id, data] of records.entries())
    await zk.createPath(`${path!.replace('temporary', 'begun')}@${id}`, data)
}

function work(
  zk: Session,
  queue: string,
  job: (name: string) => unknown,
  options: ConsumeOptions,
): void {
  new Queue(zk, queue)
    .consume(async (data) => void (await job(String(data))), {
      attempts: 1,
      onError: () => undefined,
      ...options,
    })
    .catch(() => undefined)
}

/** Starts a final attempt in `/a` that never ends. */
async function startEndless(world: Ensemble, zk: Session): Promise<void> {
  await put(zk, '/a', 'endless', '')
  work(zk, '/a', never, { deaths: 2 })
  await world.advance(500)
}

async function deadIn(zk: Session, ...queues: string[]): Promise<string[]> {
  const letters = await Promise.all(queues.map((queue) => new Queue(zk, queue).deadLetters()))
  return letters.flat().map(({ data }) => String(data))
}

/**
 * Starts process 1 again and again, with a worker for `/a` and `/b`, until `/b` is empty. The job
 * `killer` kills it, and no other job ends. Returns the number of crashes.
 */
async function crashesOf(
  world: Ensemble,
  [first, other]: readonly [Session, Session, Session],
  options: ConsumeOptions,
): Promise<number> {
  const isOver = (): boolean => itemNamesIn(other, '/b').length === 0
  for (let [session, crashes] = [first, 0]; ; session = await world.join(1), crashes += 1) {
    let isDoomed = false
    const job = async (name: string): Promise<void> => {
      await world.advance(300)
      isDoomed ||= name === 'killer'
      await never()
    }
    for (const queue of ['/a', '/b']) {
      work(session, queue, job, options)
      await world.advance(20)
    }
    await world.until(() => isDoomed || isOver())
    if (isOver()) return crashes
    await world.kill(1)
    await world.restart(1)
  }
}

test('a job that never ends is not buried with a killer of another queue, and does not shield it', async (t) => {
  const { world, sessions } = await scene(t)
  const [, two] = sessions
  await put(two, '/a', 'endless')
  await put(two, '/b', 'killer')
  t.is(await crashesOf(world, sessions, { deaths: 5 }), 6)
  t.deepEqual(await deadIn(two, '/a', '/b'), ['killer'])
})

test('with deaths: 1, a serial worker repeats no job after a crash, whatever other queues have run', async (t) => {
  const { world, sessions } = await scene(t)
  const [, two] = sessions
  await put(two, '/a', 'payment')
  await put(two, '/b', 'killer')
  t.is(await crashesOf(world, sessions, { deaths: 1 }), 1)
  t.deepEqual(await deadIn(two, '/a', '/b'), ['payment', 'killer'])
})

test('later jobs do not overtake a final attempt that waits for a short one', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const runs: string[] = []
  await put(one, '/a', 'short', '')
  await put(one, '/b', 'first', '')
  await put(one, '/b', 'second')
  work(one, '/a', () => world.advance(1500), { deaths: 2 })
  await world.advance(100)
  work(one, '/b', (name) => runs.push(name), { deaths: 2 })
  await world.advance(5000)
  t.deepEqual(runs, ['first', 'second'])
})

test('a coordinated final attempt does not starve behind long jobs while an endless one runs elsewhere', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const runs: string[] = []
  await put(one, '/a', 'endless', '')
  work(one, '/a', never, COORDINATED)
  await world.advance(15_000)
  await put(two, '/b', 'suspect', '')
  for (const name of ['b1', 'b2', 'b3']) await put(two, '/b', name)
  work(two, '/b', (name) => (runs.push(name), world.advance(25_000)), COORDINATED)
  await world.advance(60_000)
  t.deepEqual(runs, ['b1', 'suspect', 'b2'])
})

test('a coordinated final attempt whose worker is full leaves the queue to another worker of its session', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const runs: string[] = []
  await put(one, '/a', 'short', '')
  work(one, '/a', () => world.advance(5000), COORDINATED)
  await world.advance(200)
  await put(two, '/b', 'suspect', '')
  await put(two, '/b', 'endless')
  const job = (name: string): unknown => (name === 'endless' ? never() : runs.push(name))
  work(two, '/b', job, COORDINATED)
  await world.advance(3000)
  work(two, '/b', job, COORDINATED)
  await world.advance(30_000)
  await put(two, '/b', 'fresh')
  await world.advance(1000)
  t.deepEqual(runs, ['suspect', 'fresh'])
})

test('the final attempts of a full worker do not keep the turn from an idle one', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const runs: string[] = []
  await put(one, '/c', 'short', '')
  work(one, '/c', () => world.advance(5000), COORDINATED)
  for (let count = 0; count < 10; count += 1) await put(one, '/a', 'endless', '')
  work(one, '/a', never, COORDINATED)
  await world.advance(30_000)
  await put(one, '/b', 'suspect', '')
  work(one, '/b', (name) => runs.push(name), COORDINATED)
  await world.advance(25_000)
  t.deepEqual(runs, ['suspect'])
})

test('under a full quota, a final attempt that cedes leaves the record that raises its limit', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await put(one, '/a', 'slow', '')
  await put(one, '/a', 'fresh')
  await one.setQuota('/a', { hardCount: 1, reserve: true })
  work(one, '/a', never, { ...COORDINATED, concurrency: 2 })
  await world.advance(3000)
  const { data, stat } = one.getDataSync(`/a/begun/${namesIn(one, '/a/begun').at(-1)}`)
  t.deepEqual([String(data), stat.version], ['ceded', 0])
})

test('processes hand the turn over without a pause of their own for each job', async (t) => {
  const { world, sessions } = await scene(t)
  let done = 0
  for (let count = 0; count < 100; count += 1) await put(sessions[0], '/a', 'suspect', '')
  for (const session of sessions) work(session, '/a', () => (done += 1), COORDINATED)
  await world.advance(4000)
  t.is(done, 100)
})

test('of several records of attempts that ran alone, only the latest decides', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const runs: string[] = []
  await put(one, '/a', 'guilty', 'alone', 'alone')
  await put(one, '/a', 'excused', 'alone', 'ceded')
  work(one, '/a', (name) => runs.push(name), { deaths: 2 })
  await world.advance(3000)
  t.deepEqual([runs, await deadIn(one, '/a')], [['excused'], ['guilty']])
})

test('a coordinated final attempt that waits for its turn leaves its worker to other jobs, and names no queue', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const runs: string[] = []
  await put(one, '/a', 'long', '')
  work(one, '/a', never, COORDINATED)
  await world.advance(100)
  for (let count = 0; count < 3; count += 1) await put(two, '/b', 'suspect', '')
  await put(two, '/b', 'fresh')
  work(two, '/b', (name) => runs.push(name), COORDINATED)
  await world.advance(5000)
  t.deepEqual(runs, ['fresh'])
  t.regex(namesIn(one, TURNS).join(), /^\d+-turn-\d+,\d+-turn-\d+$/)
  await world.advance(10_000)
  t.deepEqual(runs, ['fresh', 'suspect', 'suspect', 'suspect'])
  t.regex(namesIn(one, TURNS).join(), /^\d+-running-\d+$/)
})

test('a job that waits for the turn in two processes does not make its own attempt cede', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await put(one, '/a', 'slow', '')
  for (const session of sessions) work(session, '/a', never, { ...COORDINATED, concurrency: 2 })
  await world.advance(30_000)
  const records = namesIn(one, '/a/begun').map((name) => one.getDataSync(`/a/begun/${name}`))
  t.deepEqual(
    records.map(({ data }) => String(data)),
    ['', 'alone'],
  )
})

test('a coordinated final attempt starts beside a job of its queue that never ends', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const runs: string[] = []
  const job = (name: string): unknown => (name === 'endless' ? never() : runs.push(name))
  await put(one, '/a', 'endless')
  await put(one, '/a', 'suspect', '')
  await put(one, '/a', 'fresh')
  work(one, '/a', job, { ...COORDINATED, concurrency: 2 })
  await world.advance(12_000)
  t.deepEqual([runs, namesIn(one, TURNS)], [['suspect', 'fresh'], []])
})

test('a worker that stops gives up its place in the wait for the turn', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const stopping = new AbortController()
  await put(one, '/a', 'long', '')
  work(one, '/a', never, COORDINATED)
  await put(two, '/b', 'suspect', '')
  const options = { attempts: 1, ...COORDINATED, signal: stopping.signal }
  const working = new Queue(two, '/b').consume(() => t.fail(), options)
  await world.advance(1000)
  stopping.abort(new Error('enough'))
  await t.throwsAsync(working, { message: 'enough' })
  await world.advance(1000)
  t.is(namesIn(one, TURNS).length, 1)
})

/** Returns a job that takes the ms at the end of its name, and the log of its starts and ends. */
function timedJob(world: Ensemble): { log: string[]; job: (name: string) => Promise<void> } {
  const log: string[] = []
  const job = async (text: string): Promise<void> => {
    const [name, durationMs = 0] = text.split(' ')
    log.push(`+${name}`)
    await world.advance(Number(durationMs))
    log.push(`-${name}`)
  }
  return { log, job }
}

test('no job of its queue runs beside a final attempt, however long either takes', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await put(one, '/a', 'earlier 30000')
  await put(one, '/a', 'first 30000', '')
  await put(one, '/a', 'second 30000', '')
  await put(one, '/a', 'later')
  work(one, '/a', job, { deaths: 2, concurrency: 4 })
  await world.advance(95_000)
  t.is(log.join(' '), '+earlier -earlier +first -first +second -second +later -later')
})

test('a slow poison job in a busy queue is a dead letter after exactly `deaths` crashes', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await put(two, '/b', 'killer')
  await put(two, '/b', 'healthy')
  let crashes = 0
  for (let session = one; ; session = await world.join(1), crashes += 1) {
    let isRunning = false
    const job = (name: string): unknown => ((isRunning ||= name === 'killer'), never())
    work(session, '/b', job, { deaths: 3, concurrency: 4 })
    await world.advance(30_000)
    if (!isRunning) break
    await world.kill(1)
    await world.restart(1)
  }
  t.deepEqual([crashes, await deadIn(two, '/b')], [3, ['killer']])
})

test('a final attempt that passes the turn on, or starts beside another, still holds its queue', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await put(one, '/a', 'a 60000', '')
  await put(one, '/b', 'b 30000', '')
  work(one, '/a', job, { deaths: 2, concurrency: 2 })
  await world.advance(500)
  work(one, '/b', job, { deaths: 2, concurrency: 2 })
  await world.advance(15_000)
  await put(one, '/a', 'afterA')
  await put(one, '/b', 'afterB')
  await world.advance(50_000)
  t.is(log.join(' '), '+a +b -b +afterB -afterB -a +afterA -afterA')
})

test('a final attempt that waits for the running jobs of its queue leaves the turn to others', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await put(one, '/a', 'parent 20000')
  for (let count = 0; count < 2; count += 1) await put(one, '/a', 'suspect', '')
  work(one, '/a', job, { deaths: 2, concurrency: 4 })
  await world.advance(1000)
  await put(one, '/b', 'child', '')
  work(one, '/b', job, { deaths: 2 })
  await world.advance(1000)
  t.is(log.join(' '), '+parent +child -child')
})

test('no later job overtakes a final attempt, so it may wait for that job', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await startEndless(world, one)
  for (const name of ['first', 'second']) await put(one, '/b', name, '')
  await put(one, '/b', 'later')
  work(one, '/b', job, { deaths: 2, concurrency: 4 })
  await world.advance(30_000)
  t.is(log.join(' '), '+first -first +second -second +later -later')
})

test('no later job overtakes a final attempt that follows the burial of another job', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await put(one, '/a', 'long 30000')
  await put(one, '/a', 'guilty', '', 'alone')
  await put(one, '/a', 'suspect', '')
  await put(one, '/a', 'later')
  work(one, '/a', job, { deaths: 2, concurrency: 4 })
  await world.advance(35_000)
  t.is(log.join(' '), '+long -long +suspect -suspect +later -later')
})

test('the queues of a process take turns, however many final attempts one of them has', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  for (let count = 0; count < 5; count += 1) await put(one, '/a', 'a 3000', '')
  work(one, '/a', job, { ...COORDINATED, concurrency: 5 })
  await world.advance(500)
  await put(one, '/b', 'b', '')
  work(one, '/b', job, COORDINATED)
  await world.advance(20_000)
  t.regex(log.join(' '), /^(\+a -a ){1,2}\+b -b/)
})

test('a final attempt of a busy worker does not starve behind an endless one of its process', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await startEndless(world, one)
  await put(one, '/b', 'suspect', '')
  for (let count = 0; count < 20; count += 1) await put(one, '/b', 'later 2000')
  work(one, '/b', job, COORDINATED)
  await world.advance(25_000)
  t.true(log.includes('+suspect'))
})

test('a job that overtakes a coordinated final attempt can wait for that attempt', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await put(one, '/a', 'other', '')
  work(one, '/a', () => world.advance(5000), COORDINATED)
  await world.advance(200)
  await put(two, '/b', 'suspect', '', '')
  await put(two, '/b', 'later')
  const runs: string[] = []
  const job = async (name: string): Promise<void> => {
    runs.push(name)
    while (!runs.includes('suspect')) await world.advance(1000)
  }
  work(two, '/b', job, { ...COORDINATED, concurrency: 2 })
  await world.advance(60_000)
  t.deepEqual([runs, itemNamesIn(two, '/b')], [['later', 'suspect'], []])
})

for (const [name, earlier, later, runningMs] of [
  ['a first final attempt before a repeated one', [''], ['', ''], 60_000],
  ['a repeated final attempt before a first one', ['', 'ceded'], [''], 0],
] as const)
  test(`${name} starts first, so the later job can wait for it`, async (t) => {
    const { world, sessions } = await scene(t)
    const [one] = sessions
    const { log, job } = timedJob(world)
    await put(one, '/a', `running ${runningMs}`)
    await put(one, '/a', 'earlier', ...earlier)
    await put(one, '/a', 'later', ...later)
    work(one, '/a', job, { deaths: 2, concurrency: 4 })
    await world.advance(70_000)
    t.regex(log.join(' '), /\+earlier .*\+later/)
  })

test('a coordinated final attempt whose worker stays full does not take the turn again and again', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await put(two, '/c', 'other', '')
  work(two, '/c', () => world.advance(5000), COORDINATED)
  await world.advance(200)
  await put(one, '/a', 'suspect', '')
  await put(one, '/a', 'endless')
  work(one, '/a', never, COORDINATED)
  await world.advance(10_000)
  for (let count = 0; count < 8; count += 1) await put(two, '/b', 'quick', '')
  work(two, '/b', () => undefined, COORDINATED)
  await world.advance(15_000)
  t.deepEqual(itemNamesIn(two, '/b'), [])
})

test('the option of the worker that makes a final attempt applies to all workers of its session', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const logs: string[] = []
  for (const coordinateFinalAttempts of [false, true]) {
    const queue = `/${coordinateFinalAttempts}`
    const { log, job } = timedJob(world)
    await put(one, queue, 'suspect 30000', '')
    work(one, queue, job, { deaths: 2, coordinateFinalAttempts })
    await world.advance(500)
    await put(one, queue, 'fresh')
    work(one, queue, job, { deaths: 2, coordinateFinalAttempts: !coordinateFinalAttempts })
    await world.advance(35_000)
    logs.push(log.join(' '))
  }
  t.deepEqual(logs, ['+suspect -suspect +fresh -fresh', '+suspect +fresh -fresh -suspect'])
})

test('only with the option does a final attempt wait for another process, or create a znode', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const runs: string[] = []
  for (const queue of ['/a', '/b', '/c', '/d']) await put(one, queue, queue, '')
  work(one, '/a', () => world.advance(2000), { deaths: 2 })
  await world.advance(3000)
  t.is(one.existsSync(TURNS), null)
  work(one, '/b', never, COORDINATED)
  await world.advance(500)
  work(two, '/c', (name) => runs.push(name), COORDINATED)
  work(three, '/d', (name) => runs.push(name), { deaths: 2 })
  await world.advance(1000)
  t.deepEqual(runs, ['/d'])
})

test('a poison job has exactly `deaths` crashes beside a long final attempt of another process', async (t) => {
  const { world, sessions } = await scene(t)
  const [, two] = sessions
  await put(two, '/c', 'endless', '')
  work(two, '/c', never, { deaths: 2 })
  await put(two, '/b', 'killer')
  t.is(await crashesOf(world, sessions, { deaths: 2 }), 2)
  t.deepEqual(await deadIn(two, '/b', '/c'), ['killer'])
})

test('a queue goes on when its waiting final attempt is removed, although the turn is still taken', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  await startEndless(world, one)
  await put(one, '/b', 'suspect', '')
  work(one, '/b', job, { deaths: 2 })
  await world.advance(1000)
  await new Queue(one, '/b').clear('waiting')
  await put(one, '/b', 'fresh')
  await world.advance(1000)
  t.deepEqual(log, ['+fresh', '-fresh'])
})

for (const pauseMs of [0, 50, 3000])
  test(`no later job overtakes a waiting final attempt after a pause of ${pauseMs} ms`, async (t) => {
    const { world, sessions } = await scene(t)
    const [one] = sessions
    const { log, job } = timedJob(world)
    await put(one, '/a', 'other', '')
    work(one, '/a', () => world.advance(8000), { deaths: 2 })
    await world.advance(500)
    await put(one, '/b', 'suspect', '')
    await put(one, '/b', 'later')
    work(one, '/b', job, { deaths: 2, concurrency: 4 })
    await world.advance(1500)
    const queue = new Queue(one, '/b')
    await queue.pause()
    await world.advance(pauseMs)
    await queue.resume()
    await world.advance(10_000)
    t.is(log.join(' '), '+suspect -suspect +later -later')
  })

test('final attempts keep their order when the rate is used up', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const { log, job } = timedJob(world)
  const queue = new Queue(one, '/a')
  for (let count = 0; count < 60; count += 1) await queue.put('early')
  work(one, '/a', job, { deaths: 2, concurrency: 4, rate: { limit: 60, interval: 10_000 } })
  await world.advance(2000)
  await queue.pause()
  for (const name of ['first', 'second']) await put(one, '/a', name, '')
  log.length = 0
  await queue.resume()
  await world.advance(30_000)
  t.is(log.join(' '), '+first -first +second -second')
})

test('the final attempts of a queue wait only once for the same long one of another queue', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await startEndless(world, one)
  for (let count = 0; count < 10; count += 1) await put(one, '/b', 'suspect', '')
  work(one, '/b', () => undefined, { deaths: 2, concurrency: 10 })
  await world.advance(15_000)
  t.deepEqual(itemNamesIn(one, '/b'), [])
})

for (const kind of ['replica', 'client'])
  test(`a ${kind} can close while a final attempt waits for a running job`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const session = kind === 'client' ? await clientOf(world) : await zk.replica.openSession()
    await put(zk, '/a', 'running')
    await put(zk, '/a', 'suspect', '')
    const options = { attempts: 1, deaths: 2, concurrency: 2, onError: () => undefined }
    const working = new Queue(session, '/a').consume(() => world.advance(5000), options)
    const ended = t.throwsAsync(working, { code: 'SESSION_CLOSED' })
    await world.advance(1000)
    await session.close()
    await ended
  })
