// How recipes end: by a drain, by the caller's abort, and with a warning if nobody would know.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import {
  Barrier,
  Config,
  ConfigSet,
  Counter,
  DoubleBarrier,
  GroupMembership,
  LeaderElection,
  Lock,
  Queue,
  RateLimiter,
  Rendezvous,
  schedule,
  shards,
  singleton,
} from '../../../lib/recipes/index.js'
import { codeOf, namesIn, scene } from './support.js'
import { schema } from '../../schema.js'

/** Collects the warnings and the unhandled rejections during a serial test. */
function reportsOf(t: ExecutionContext): () => Promise<string[]> {
  const reports: string[] = []
  const record = (error: unknown): void => void reports.push(String(error))
  process.on('warning', record).on('unhandledRejection', record)
  t.teardown(() => void process.off('warning', record).off('unhandledRejection', record))
  return () => new Promise((resolve) => setImmediate(() => resolve(reports)))
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', resolve))
}

test('a drain takes no new work, lets running jobs finish with the session, and then closes', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, other] = sessions
  const done: string[] = []
  const work = async (name: string): Promise<void> => {
    await world.until(() => zk.draining)
    await world.advance(1500)
    await new Lock(zk, `/locks/${name}`).with(() => done.push(name))
  }
  const queue = new Queue(zk, '/queue')
  await Promise.all([queue.put('first'), queue.put('second')])
  const endless = [
    queue.consume((data) => work(String(data))),
    schedule(zk, 'run', '* * * * * *', (signal) => work('run').then(() => t.false(signal.aborted))),
    singleton(zk, 'one', (signal) => aborted(signal).then(() => work('singleton'))),
    shards(zk, 'all', 1, (signal) => aborted(signal).then(() => work('shard'))),
  ].map((call) => codeOf(call).then((code) => done.push(String(code))))
  const further = await zk.replica.openSession()
  void new Lock(further, '/lock').with(() => work('lock'))
  await world.advance(2000)
  t.true(await zk.drain())
  t.deepEqual(done.toSorted(), ['first', 'lock', 'run', 'shard', 'singleton'])
  await Promise.all(endless)
  t.deepEqual(new Set(done.slice(5)), new Set(['SESSION_CLOSED']))
  t.is(String(await new Queue(other, '/queue').take()), 'second')
})

test('a drain waits for writes in several steps and for calls that wait for a lock, but not for a campaign', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, other] = sessions
  const held = await new Lock(other, '/lock').acquire()
  await new LeaderElection(other, '/leader').campaign()
  const campaign = codeOf(new LeaderElection(zk, '/leader').campaign())
  for (let count = 0; count < 20; count += 1) void new Counter(zk, '/count').add(1)
  const drained = zk.drain()
  await world.advance(10)
  const waiting = new Lock(zk, '/lock').with(() => 'ran')
  await world.advance(1000)
  await held.release()
  t.deepEqual([await drained, await waiting, await campaign], [true, 'ran', 'SESSION_CLOSED'])
  t.is(new Counter(other, '/count').value, 20)
})

test.serial(
  'a drain that runs out of time names the jobs, aborts them and releases their locks',
  async (t) => {
    const { world, sessions } = await scene(t)
    const [zk, other] = sessions
    const reports = reportsOf(t)
    const running = codeOf(new Lock(zk, '/lock').with(({ lost }) => aborted(lost)))
    await world.advance(100)
    t.false(await zk.drain({ timeout: 3000 }))
    await running
    await other.sync()
    t.deepEqual(namesIn(other, '/lock'), [])
    t.deepEqual(await reports(), [
      'VivariumWarning: drain() ends the session while these still run: the lock /lock',
    ])
  },
)

test('a process that leaves gives up each shard when its job has ended, without waiting for the slowest', async (t) => {
  const { world, sessions } = await scene(t)
  const [leaving, staying] = sessions
  let slow: number | undefined
  void shards(leaving, 'all', 4, async (signal, { shard }) => {
    await aborted(signal)
    if (leaving.draining && (slow ??= shard) === shard) await world.advance(5000)
  })
  await world.advance(100)
  let taken = 0
  void shards(staying, 'all', 4, () => void (taken += 1))
  await world.until(() => taken === 2)
  const drained = leaving.drain()
  await world.advance(1000)
  t.is(taken, 3)
  await drained
  await world.until(() => taken === 4)
})

test.serial(
  'no dropped call causes an unhandled rejection when its caller aborts it',
  async (t) => {
    const { world, sessions } = await scene(t)
    const [zk] = sessions
    const reports = reportsOf(t)
    const membership = await new GroupMembership(zk, '/group').join(0)
    await world.partition([1])
    const abort = new AbortController()
    const options = { signal: abort.signal }
    const config = new Config(zk, '/config', { validate: schema(Number) })
    const set = new ConfigSet(zk, '/set', { ready: true })
    const queue = new Queue(zk, '/queue')
    const calls = (): Promise<unknown>[] => [
      zk.create('/a', '', options),
      zk.createPath('/a/b', '', options),
      zk.deleteRecursive('/group', options),
      zk.nextSession(options),
      schedule(zk, 'run', '* * * * *', () => undefined, options),
      singleton(zk, 'one', () => undefined, options),
      shards(zk, 'all', 1, () => undefined, options),
      queue.consume(() => undefined, options),
      queue.put('', options),
      queue.take(options),
      new Lock(zk, '/lock').with(() => undefined, options),
      new LeaderElection(zk, '/leader').campaign(options),
      new GroupMembership(zk, '/group').join(0, options),
      new GroupMembership(zk, '/group').ready(options),
      membership.update(1, options),
      config.set(1, options),
      config.update(Number, options),
      set.change({ a: 1 }, options),
      set.replace({ a: 1 }, options),
      new Counter(zk, '/count').add(1, options),
      new Barrier(zk, '/barrier').close(options),
      new Barrier(zk, '/barrier').open(options),
      new DoubleBarrier(zk, '/double', 2).enter(options),
      new Rendezvous(zk, '/meet').offer('x', options),
      new RateLimiter(zk, '/limit', { limit: 1, interval: 1000 }).acquire(options),
    ]
    const before = calls()
    await world.advance(10)
    abort.abort()
    const after = calls()
    await world.advance(10)
    t.deepEqual(await reports(), [])
    const outcomes = await Promise.allSettled([...before, ...after])
    t.true(outcomes.every(({ status }) => status === 'rejected'))
  },
)

test.serial(
  'an expiry causes a warning for an endless call that nobody listens to, and rejects `with`',
  async (t) => {
    const { world, sessions } = await scene(t)
    const [zk, other] = sessions
    const reports = reportsOf(t)
    void singleton(zk, 'dropped', aborted)
    void singleton(other, 'closed', aborted)
    const awaited = codeOf(singleton(zk, 'awaited', aborted))
    const running = codeOf(new Lock(zk, '/lock').with(({ lost }) => aborted(lost)))
    await world.advance(100)
    await world.expire(zk)
    await Promise.all([awaited, running, other.close()])
    const [job, ...others] = await reports()
    t.is(await running, 'LOCK_LOST')
    t.regex(String(job), /the singleton "dropped" has ended: .*resume: true/)
    t.deepEqual(others, [])
  },
)
