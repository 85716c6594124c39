// The debug log of locks, elections, rate limiters, schedules, singletons and shards.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import {
  LeaderElection,
  Lock,
  RateLimiter,
  Semaphore,
  SimpleLock,
  schedule,
  shards,
  singleton,
} from '../../../lib/recipes/index.js'
import { simulated } from '../client/simulated.js'
import { reasonOf, scene } from '../recipes/support.js'
import { logged } from './support.js'

/** Checks that each pattern matches exactly one line, and that no line has a secret. */
function hasOnce(t: ExecutionContext, lines: readonly string[], ...patterns: string[]): void {
  const text = lines.join('\n')
  for (const pattern of patterns)
    t.is(text.match(new RegExp(pattern, 'gm'))?.length, 1, `${pattern} in\n${text}`)
  t.notRegex(text, /secret/)
}

function znodeOf({ id }: { readonly id: number | bigint }): string {
  return `\\S+ \\(session ${id}\\)`
}

test.serial('a lock logs each holder that a call waits for, and how each call ends', async (t) => {
  const lines = logged(t, 'vivarium:lock')
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const first = await new Lock(one, '/l').acquire()
  void new Lock(two, '/l').acquire()
  await world.advance(100)
  const stop = new AbortController()
  void new Lock(three, '/l').acquire({ signal: stop.signal })
  await world.advance(100)
  await first.release()
  await new Lock(one, '/l').tryAcquire()
  await world.advance(100)
  stop.abort(new RangeError('secret'))
  await one.deleteRecursive('/l')
  await world.advance(100)
  hasOnce(
    t,
    lines,
    `/l: ${znodeOf(one)} has acquired the lock`,
    `${znodeOf(three)} waits for the holder ${znodeOf(one)}`,
    `/l/${one.id}-lock-0+ is released`,
    `${znodeOf(three)} waits for the holder ${znodeOf(two)}`,
    `tryAcquire does not wait for the holder ${znodeOf(two)}`,
    'gives up waiting: RangeError',
    `/l/${two.id}-lock-0+1 is lost: the znode was deleted`,
  )
})

test.serial('a client and a replica log each other as holders', async (t) => {
  const lines = logged(t, 'vivarium:lock')
  const { world, client, other } = await simulated(t)
  for (const session of [other, other, client]) {
    void new LeaderElection(session, '/e').campaign({ data: 'secret' })
    void new Semaphore(session, '/p', 2).acquire()
    void new SimpleLock(session, '/s').acquire()
    await world.advance(200)
  }
  await new Lock(client, '/l').acquire()
  void new Lock(other, '/l').acquire()
  await world.advance(200)
  const [ofClient, ofReplica] = [znodeOf(client), znodeOf(other)]
  hasOnce(
    t,
    lines,
    `/e: ${ofReplica} has acquired the leadership`,
    `/e: ${ofClient} waits for the holder ${ofReplica}, and then .* ${ofReplica}`,
    `/p: ${ofClient} waits for the holders ${ofReplica}, ${ofReplica}$`,
    `/s: session ${client.id} waits for the holder ${ofReplica}`,
    `/l: ${ofReplica} waits for the holder ${ofClient}`,
  )
})

test.serial('a rate limiter logs once that its permits are exhausted', async (t) => {
  const lines = logged(t, 'vivarium:limit')
  const { sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/r', { limit: 1, interval: 60_000 })
  for (let call = 0; call < 4; call++) await limiter.tryAcquire()
  hasOnce(t, lines, '/r: the limit of 1 in 60000 ms is exhausted')
})

test.serial('a schedule logs its runs, and the times that get none', async (t) => {
  const lines = logged(t, 'vivarium:schedule')
  const { world, sessions } = await scene(t)
  let fail: ((error: Error) => void) | undefined
  const job = (): unknown => fail ?? new Promise((_resolve, reject) => (fail = reject))
  void schedule(sessions[0], 'job', '* * * * * *', job, { missed: 'skip', onError: () => {} })
  await world.advance(5000)
  hasOnce(t, lines, '/schedules/job: the next run is at', 'starts the scheduled run')
  fail?.(new RangeError('secret'))
  await world.advance(200)
  hasOnce(t, lines, 'failed with RangeError', 'has missed the times', 'skips the late run')
})

test.serial('singletons and shards log their owners, and a job that does not stop', async (t) => {
  const lines = logged(t, 'vivarium:schedule')
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const stop = new AbortController()
  const options = { signal: stop.signal, onError: () => stop.abort() }
  await reasonOf(singleton(one, 'job', () => Promise.reject(new RangeError('secret')), options))
  for (const session of [one, two]) {
    void shards(session, 'job', 2, () => new Promise(() => {}))
    await world.advance(200)
  }
  hasOnce(
    t,
    lines,
    `/singletons/job: session ${one.id} is elected`,
    'the job has ended with RangeError',
    `/shards/job: session ${one.id} owns shard 1`,
    'shard 1 must move; waits for its job to stop',
    `session ${two.id} is to own 1 of 2 shards in a group of 2, and waits`,
  )
})
