/** What all recipes do with their arguments: they refuse bad ones by name, and obey a signal. */
import { getEventListeners } from 'node:events'
import test from 'ava'
import type { Session } from '../../../../lib/index.js'
import { namedPath } from '../../../../lib/recipes/common/named-paths.js'
import { Barrier } from '../../../../lib/recipes/groups/barrier.js'
import { DoubleBarrier } from '../../../../lib/recipes/groups/double-barrier.js'
import { GroupMembership } from '../../../../lib/recipes/groups/group-membership.js'
import { PersistentEphemeral } from '../../../../lib/recipes/groups/persistent-ephemeral.js'
import { Rendezvous } from '../../../../lib/recipes/groups/rendezvous.js'
import { requestRun } from '../../../../lib/recipes/jobs/schedule-state.js'
import { schedule } from '../../../../lib/recipes/jobs/schedule.js'
import { checkShards, shards } from '../../../../lib/recipes/jobs/shards.js'
import { singleton } from '../../../../lib/recipes/jobs/singleton.js'
import { RateLimiter } from '../../../../lib/recipes/limits/rate-limiter.js'
import { LeaderElection } from '../../../../lib/recipes/locks/leader-election.js'
import { Lock } from '../../../../lib/recipes/locks/lock.js'
import { Locks } from '../../../../lib/recipes/locks/locks.js'
import { Semaphore } from '../../../../lib/recipes/locks/semaphore.js'
import { Topic } from '../../../../lib/recipes/topic/topic.js'
import { oneVoter } from '../one-voter.js'
import { outcomeOf } from '../scripted-session.js'
import { namesIn } from '../support.js'

const BAD = 1.5 as never
const job = (): void => undefined

/** Each call that takes a signal. */
async function callsOf(zk: Session): Promise<((options: object) => Promise<unknown>)[]> {
  const [group, lock, election] = [
    new GroupMembership(zk, '/g'),
    new Lock(zk, '/l'),
    new LeaderElection(zk, '/e'),
  ]
  const limiter = new RateLimiter(zk, '/r', { limit: 1, interval: 1 })
  const [member, ephemeral] = [await group.join(1), new PersistentEphemeral(zk, '/p', '')]
  const entered = new DoubleBarrier(zk, '/entered', 1)
  await Promise.all([entered.enter(), ephemeral.ready()])
  return [
    (options) => lock.acquire(options),
    (options) => lock.tryAcquire(options),
    (options) => lock.with(job, options),
    (options) => new Locks(zk, '/a').request('a', options, job),
    (options) => new Locks(zk, '/a').query(options),
    (options) => election.campaign(options),
    (options) => election.ready(options),
    async (options) => election.observe(options).next(),
    (options) => new Barrier(zk, '/a').close(options),
    (options) => new Barrier(zk, '/a').open(options),
    (options) => new Barrier(zk, '/a').wait(options),
    (options) => new DoubleBarrier(zk, '/a', 1).enter(options),
    (options) => entered.leave(options),
    (options) => new Rendezvous(zk, '/a').offer('x', options),
    (options) => new Rendezvous(zk, '/a').wait(options),
    (options) => group.join(1, options),
    (options) => group.ready(options),
    (options) => member.update(1, options),
    (options) => ephemeral.ready(options),
    (options) => limiter.acquire(options),
    (options) => limiter.tryAcquire(options),
    (options) => limiter.consume('a', 0, options),
    (options) => limiter.refund('a', 1, options),
    (options) => limiter.reset('a', options),
    (options) => limiter.ready(options),
    (options) => new Topic(zk, '/a').publish(1, options),
    async (options) => new Topic(zk, '/a').subscribe(options).next(),
    (options) => new Topic(zk, '/a').subscribe().ready(options),
    (options) => singleton(zk, 'a', job, options),
    (options) => shards(zk, 'a', 1, job, options),
    (options) => schedule(zk, 'a', '* * * * *', job, options),
    (options) => requestRun(zk, '/a', options),
  ]
}

test('each call of a recipe refuses an unknown option, and creates nothing after an abort', async (t) => {
  const { world, zk } = await oneVoter(t)
  const calls = await callsOf(zk)
  // An aborted `leave` still leaves, and its barrier is then deleted.
  const names = namesIn(zk, '/').filter((name) => name !== 'entered')
  for (const call of calls) {
    await t.throwsAsync(
      call({ wrong: 1 }),
      { code: 'BAD_ARGUMENTS', message: /wrong/ },
      String(call),
    )
    t.is(await outcomeOf(call({ signal: AbortSignal.abort('stop') })), 'stop', String(call))
  }
  await world.advance(50)
  t.deepEqual([namesIn(zk, '/'), zk.jobs.names], [names, []])
})

test('a bad argument of a recipe is refused with its name, what was expected and what came', async (t) => {
  const { zk } = await oneVoter(t)
  const [group, locks, topic] = [
    new GroupMembership(zk, '/g'),
    new Locks(zk, '/a'),
    new Topic(zk, '/a'),
  ]
  const limiter = (options = {}): RateLimiter =>
    new RateLimiter(zk, '/a', { limit: 1, interval: 1, ...options })
  const every = (options: object): Promise<never> => schedule(zk, 'a', '* * * * *', job, options)
  const rows: [() => unknown, RegExp][] = [
    [() => new Lock<Session>(undefined as never, '/a'), /must be a session, not undefined$/],
    [
      () => new Lock<Session>(Promise.resolve() as never, '/a'),
      /not a promise: await join\(\) or connect/,
    ],
    [() => new PersistentEphemeral<Session>(undefined as never, '/a', ''), /must be a session/],
    [() => new Lock(zk, '/a').with(BAD), /^'with' expects a function, not 1.5$/],
    [() => new Semaphore(zk, '/a', 0), /^permits must be a positive integer, not 0$/],
    [() => locks.request(Symbol('a') as never, job), /must not be a symbol$/],
    [() => locks.request('a', BAD), /'request' must be a function, not 1.5$/],
    [
      () => locks.request('a', { mode: BAD }, job),
      /'mode' must be 'exclusive' or 'shared', not 1.5$/,
    ],
    [() => locks.request('a'.repeat(513), job), /at most 512 UTF-16 code units, not 513$/],
    [() => new LeaderElection(zk, '/a').campaign({ resume: BAD }), /'resume' must be a boolean/],
    [() => new DoubleBarrier(zk, '/a', 501), /integer from 1 to 500, not 501$/],
    [() => new DoubleBarrier(zk, '/a', 0), /not 0$/],
    [() => new DoubleBarrier(zk, '/a', BAD), /not 1.5$/],
    [() => new DoubleBarrier(zk, '/a', 500).leave(), /barrier \/a: await enter\(\) first$/],
    [() => Reflect.construct(DoubleBarrier, [zk, '/a', 1, {}]), /barrier has no options$/],
    [() => Reflect.construct(GroupMembership, [zk, '/a', {}]), /a group has no options$/],
    [() => group.join(1, { name: 'a/b' }), /^option 'name' must be/],
    [() => new Rendezvous(zk, '/a').offer(''), /offer must not be empty$/],
    [() => limiter({ evict: BAD }), /'evict' must be a boolean/],
    [() => limiter({ limit: BAD }), /'limit' must be a positive integer, not 1.5$/],
    [() => limiter({ interval: 0 }), /'interval' .* from 1 to 31622400000, not 0$/],
    [() => limiter().consume('a', -1), /^points must be an integer of at least 0, not -1$/],
    [() => limiter().refund('a', BAD), /^points .* not 1.5$/],
    [() => topic.subscribe({ onMissed: BAD }), /'onMissed' must be a function, not 1.5$/],
    [() => topic.subscribe({ maxBufferBytes: 0 }), /'maxBufferBytes' must be an integer/],
    [() => singleton(zk, '', job), /^a singleton's name must be/],
    [() => singleton(zk, 'a', BAD), /^a job must be a function, not 1.5$/],
    [() => singleton(zk, 'a', job, { resume: BAD }), /'resume' must be a boolean/],
    [() => singleton(zk, 'a', job, { onError: BAD }), /^option 'onError' must be a function/],
    [() => shards(zk, 'a', 1, job, { onError: BAD }), /^option 'onError' must be a function/],
    [() => shards(zk, '', 1, job), /^the name of shards must be/],
    [() => checkShards('a', 10_001, job), /an integer from 1 to 10000, not 10001$/],
    [() => checkShards('a', BAD, job), /not 1.5$/],
    [() => schedule(zk, '', '* * * * *', job), /^a schedule's name must be/],
    [() => schedule(zk, 'a', BAD, job), /expression must be a string, not 1.5$/],
    [() => every({ timeZone: ['UTC'] }), /such as 'Europe\/Berlin', not an array$/],
    [() => every({ onError: BAD }), /^option 'onError' must be a function/],
    [() => every({ timeout: 2 ** 31 }), /'timeout' .* from 1 to 2147483647, not/],
    [() => namedPath('locks', BAD), /^a name must be/],
  ]
  for (const [call, message] of rows)
    await t.throwsAsync(async () => call(), { code: 'BAD_ARGUMENTS', message })
  t.notThrows(() => checkShards('a', 10_000, job))
  for (const [name, options, message] of [
    ['-a', {}, /begin with '-', such as "-a"$/],
    ['a', { steal: BAD }, /'steal' is refused/],
    ['a', { ifAvailable: true, signal: AbortSignal.abort() }, /cannot be combined$/],
  ] as const)
    t.regex(String(await locks.request(name, options, job).catch(String)), message)
})

test('a drain can name each call that it waits for, and an ended call keeps no listener', async (t) => {
  const { zk } = await oneVoter(t)
  const options = { signal: new AbortController().signal }
  const calls = [
    new Barrier(zk, '/b').close(options),
    new Topic(zk, '/t').publish(1, options),
    new Locks(zk, '/l').request('a', options, job),
    singleton(zk, 'a', () => Promise.reject(new Error('enough')), {
      ...options,
      onError: (error) => {
        throw error
      },
    }).catch(String),
  ]
  const busy = ['a write to /b', 'a message to /t', 'the lock /l/a', 'the wait for the lock /l/a']
  t.deepEqual(zk.jobs.busyNames, busy)
  t.deepEqual(zk.jobs.names, [...busy, 'the singleton "a"', 'the campaign at /singletons/a'])
  await Promise.all(calls)
  t.deepEqual(await new Lock(zk, '/a').with(() => zk.jobs.names), ['the lock /a'])
  t.deepEqual([zk.jobs.names, getEventListeners(options.signal, 'abort')], [[], []])
})
