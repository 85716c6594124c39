// A queue's stored schedules with bad input, wrong clocks and refused writes.
import test from 'ava'
import { acl, op } from '../../../../lib/index.js'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, scene, stepClock } from '../support.js'
import { HOUR_MS, stepServers, valuesIn, withVoters, work as startWorker } from './support.js'

const inBoth = withVoters(1)

const SECONDLY = { every: 1000 }

/** Returns a function that counts the txns since this call. */
async function countTxns(zk: Session): Promise<() => Promise<number>> {
  const mark = async (): Promise<number> => (await zk.setData('/', '')).mzxid
  const before = await mark()
  return async () => (await mark()) - before - 1
}

/** Starts a worker, and returns the growing list of its jobs' data. */
function work(queue: Queue<Coordinator>): string[] {
  const jobs: string[] = []
  void queue.consume((data) => void jobs.push(String(data)))
  return jobs
}

inBoth(
  'bad input, the same call and an idle worker write nothing',
  async (t, { world, zk, queue, worker }) => {
    work(worker)
    await queue.schedule('a', { every: HOUR_MS }, '')
    await world.advance(5000)
    const txns = await countTxns(zk)
    const refused = [
      queue.schedule('a', '0 0 30 2 *', ''),
      queue.schedule('a', '* * * * *', '', { timeZone: 'Mars' }),
      queue.schedule('a', SECONDLY, '', { timeZone: 'UTC' }),
      queue.schedule('a', SECONDLY, '', { priority: -1 }),
      queue.schedule('a', SECONDLY, '', { overlap: 'false' as never }),
      queue.schedule('a', { every: 999 }, ''),
      queue.schedule('a', null as never, ''),
      queue.schedule('a'.repeat(1000), SECONDLY, ''),
    ]
    for (const code of await Promise.all(refused.map(codeOf))) t.is(code, 'BAD_ARGUMENTS')
    t.is(await codeOf(queue.schedule('a', SECONDLY, Buffer.alloc(2 ** 18 + 1))), 'DATA_TOO_LARGE')
    t.false(await queue.schedule('a', { every: HOUR_MS }, ''))
    await world.advance(35_000)
    t.is(await txns(), 0)
  },
)

inBoth('the longest id, key and value reach the job', async (t, { queue, worker }) => {
  const [id, key, data] = ['@/\n'.repeat(333), ','.repeat(1024), Buffer.alloc(2 ** 18, 10)]
  await queue.schedule(id, SECONDLY, data, { key })
  const time = (await queue.schedules())[0]!.nextAt.toISOString()
  const job = await new Promise(
    (resolve) => void worker.consume((got, item) => resolve([item.id, item.key, got.equals(data)])),
  )
  t.deepEqual(job, [`${id}@${time}`, key, true])
})

test('a paused queue gets no job, and afterwards follows the option missed', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue<Coordinator>(sessions[0], '/jobs')
  await queue.pause()
  for (const missed of ['once', 'skip'] as const)
    await queue.schedule(missed, { every: HOUR_MS }, missed, { missed })
  const date = new Date(sessions[0].clock.wall() + HOUR_MS).toISOString()
  await queue.schedule('ending', date, 'ending')
  for (const session of sessions) stepClock(session, 3.5 * HOUR_MS)
  const jobs = work(queue)
  await world.advance(2000)
  t.deepEqual(await valuesIn(queue, 'waiting'), [])
  await queue.resume()
  await world.advance(2000)
  t.deepEqual(jobs.sort(), ['ending', 'once'])
  t.deepEqual(namesIn(sessions[0], '/jobs/schedules'), ['once', 'skip'])
})

for (const offsetMs of [-HOUR_MS, HOUR_MS]) {
  test(`a worker whose clock is off by ${offsetMs} ms is neither early nor late`, async (t) => {
    const { world, client, other } = await simulated(t)
    stepClock(client, offsetMs)
    const jobs = work(new Queue<Coordinator>(client, '/jobs'))
    await new Queue(other, '/jobs').schedule('a', { every: 3000 }, '')
    await world.advance(2900)
    t.is(jobs.length, 0)
    await world.advance(500)
    t.is(jobs.length, 1)
  })
}

test('a late put fails after unschedule and schedule, at a server that compares only versions', async (t) => {
  const { world, client, other } = await simulated(t)
  const queue = new Queue(other, '/jobs')
  await queue.schedule('a', SECONDLY, 'old')
  const multi = client.patient.multi.bind(client.patient)
  let isLate = false
  client.patient.multi = async (ops, options) => {
    if (isLate || !ops.some(({ path }) => path.includes('/timers/'))) return multi(ops, options)
    isLate = true
    await Promise.all([queue.unschedule('a'), queue.schedule('a', SECONDLY, 'new')])
    return multi(ops.map((one) => (one.kind === 'check' ? op.check(one.path, one.version) : one)))
  }
  const jobs = work(new Queue<Coordinator>(client, '/jobs'))
  await world.until(() => jobs.length === 1)
  t.deepEqual([jobs, isLate], [['new'], true])
})

test('a distant worker puts many due jobs in a few round trips, and ends its own meanwhile', async (t) => {
  const { world, client, other, machine } = await simulated(t, { size: 1 })
  const queue = new Queue(other, '/jobs')
  const ids = Array.from({ length: 128 }, (_, at) => String(at))
  await Promise.all(ids.map((id) => queue.schedule(id, { every: HOUR_MS }, '')))
  stepServers(world, HOUR_MS)
  machine.delayMs = { up: 25, down: 25 }
  const endsMs: number[] = []
  const job = async (_: string, item: QueueItem<Coordinator>): Promise<void> => {
    const begunAt = world.now
    await item.done()
    endsMs.push(world.now - begunAt)
  }
  startWorker(new Queue<Coordinator>(client, '/jobs'), job, { concurrency: 100 })
  await world.advance(4000)
  t.is(endsMs.length, ids.length)
  t.true(Math.max(...endsMs) < 1000)
})

inBoth('a job that has the id of a time counts as its job', async (t, { world, queue, worker }) => {
  await queue.schedule('a', SECONDLY, 'scheduled')
  const id = `a@${(await queue.schedules())[0]!.nextAt.toISOString()}`
  await queue.put('by hand', { id, delay: 1500 })
  const jobs = work(worker)
  await world.advance(2500)
  t.deepEqual(jobs, ['by hand', 'scheduled'])
})

/** Each resolves with its repair. */
const OBSTACLES: Record<string, (zk: Session, path: string) => Promise<() => Promise<unknown>>> = {
  'a quota': async (zk, path) => {
    await zk.setQuota(path, { hardBytes: 1500 })
    return () => zk.setQuota(path, { hardBytes: 1e6 })
  },
  'a read-only record': async (zk, path) => restrict(zk, `${path}/schedules/a`, 17),
  'a read-only folder': async (zk, path) => restrict(zk, `${path}/schedules`, 17),
  'hidden timers': async (zk, path) => restrict(zk, `${path}/timers`, 16),
  'a corrupt record': async (zk, path) => {
    await zk.setData(`${path}/schedules/a`, '{')
    return () => new Queue(zk, path).schedule('a', SECONDLY, '')
  },
}

/** @param perms 1 is READ, and 16 is ADMIN. */
async function restrict(zk: Session, path: string, perms: number): Promise<() => Promise<unknown>> {
  await zk.setACL(path, [{ scheme: 'world', id: 'anyone', perms }])
  return () => zk.setACL(path, acl.open)
}

for (const [name, obstruct] of Object.entries(OBSTACLES)) {
  for (const kind of ['other', 'client'] as const) {
    test(`a worker warns once of ${name}, keeps working and recovers (${kind === 'client' ? kind : 'replica'})`, async (t) => {
      const { world, ...sessions } = await simulated(t, { size: 1 })
      const queue = new Queue<Coordinator>(sessions[kind], `/${name} ${kind}`)
      await queue.schedule('a', SECONDLY, 'x'.repeat(1000))
      const warnings = warningsLike(t, new RegExp(`a worker of ${queue.path}`))
      const repair = await obstruct(sessions.other, queue.path)
      const jobs = work(queue)
      const txns = await countTxns(sessions.other)
      await world.advance(8000)
      t.true((await txns()) < 25)
      await queue.put('plain')
      await world.advance(500)
      t.deepEqual(jobs, ['plain'])
      await repair()
      await world.advance(6000)
      t.true(jobs.length > 4)
      t.is(namesIn(sessions.other, `${queue.path}/timers`).length, 1)
      // A client's schedule keeps virtual time running, so the event loop would never get a turn.
      await queue.unschedule('a')
      t.is((await warnings()).length, 1)
    })
  }
}

test('a new expression repeats no time after the clock was set back', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue<Coordinator>(sessions[0], '/jobs')
  const jobs = work(queue)
  await queue.schedule('a', '*/2 * * * * *', '')
  await world.until(() => jobs.length === 1)
  for (const session of sessions) stepClock(session, -5000)
  await queue.schedule('a', '* * * * * *', '')
  const { nextAt, lastAt } = (await queue.schedules())[0]!
  t.is(Number(nextAt) - Number(lastAt), 1000)
})
