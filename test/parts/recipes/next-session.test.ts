// Recipes after all sessions of a process have expired: which objects continue by themselves, and
// which are lost permanently.
import test from 'ava'
import {
  Cache,
  Config,
  ConfigSet,
  GroupMembership,
  LeaderElection,
  singleton,
} from '../../../lib/recipes/index.js'
import type { Leadership, Membership, SingletonRun } from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { codeOf, reasonOf, scene, watchesOf } from './support.js'
import { schema } from '../../schema.js'

/** More than twice the timeout of a session. */
const PAUSE_MS = 9000

/** Blocks the application's threads of these processes until their sessions have expired. */
async function standStill(world: Ensemble, ...ids: number[]): Promise<void> {
  await Promise.all(ids.map((id) => world.blockMainThread(id, PAUSE_MS)))
}

test('configs, config sets and caches continue in the next session, and report that', async (t) => {
  const { world, sessions } = await scene(t)
  const made = sessions.map((session) => ({
    session,
    config: new Config(session, '/config', { validate: schema(Number), initial: 1 }),
    set: new ConfigSet(session, '/set'),
    cache: new Cache(session, '/set', { encoding: 'json' }),
  }))
  await Promise.all(made.map(({ config }) => config.ready()))
  const told: string[] = []
  for (const [index, { config, set, cache }] of made.entries()) {
    config.on('resume', () => told.push(`${index} config`))
    config.on('change', (value) => told.push(`${index} config ${value}`))
    set.on('resume', () => told.push(`${index} set`))
    set.on('change', ({ a }) => told.push(`${index} set ${String(a)}`))
    cache.on('resume', () => told.push(`${index} cache`))
    cache.on('change', ({ kind, path }) => told.push(`${index} ${kind} ${path}`))
  }
  await standStill(world, 1, 2, 3)
  const areLive = (): boolean =>
    made.every(({ config, set, cache }) => config.live && set.live && cache.live)
  await world.until(() => made.every(({ session }) => session.state === 'expired'))
  await world.until(areLive)
  t.deepEqual(
    told.toSorted(),
    [0, 1, 2].flatMap((index) => [`${index} cache`, `${index} config`, `${index} set`]),
  )
  told.length = 0
  await made[0]!.config.set(2)
  await made[1]!.set.change({ a: 3 })
  await Promise.all(made.map(({ cache }) => cache.ready()))
  t.deepEqual(
    made.map(({ config, set, cache }) => [config.value, set.values, cache.get('/set/a')?.data]),
    [0, 1, 2].map(() => [2, { a: 3 }, 3]),
  )
  t.deepEqual(told.filter((one) => one.startsWith('2')).toSorted(), [
    '2 config 2',
    '2 created /set',
    '2 created /set/a',
    '2 set 3',
  ])
  for (const { config, set, cache } of made) for (const one of [config, set, cache]) one.close()
  t.deepEqual(sessions.map(watchesOf), [0, 0, 0])
})

test('changes during a pause of the process are reported afterwards, once', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const cache = new Cache(one, '/app', { encoding: 'utf8' })
  await two.createPath('/app/a', '1')
  await cache.ready()
  const told: string[] = []
  cache.on('change', ({ kind, path }) => told.push(`${kind} ${path}`))
  const blocked = standStill(world, 1)
  await two.setData('/app/a', '2')
  await world.advance(PAUSE_MS / 2)
  await two.create('/app/b', '3')
  await blocked
  await world.until(() => one.state === 'expired' && cache.live)
  t.deepEqual(told, ['changed /app/a', 'created /app/b'])
})

test('after an expiry, each process is one member again with the same name, and its old membership stays lost', async (t) => {
  const { world, sessions } = await scene(t)
  const groups = sessions.map((session) => new GroupMembership(session, '/group'))
  const first = [
    await groups[0]!.join('a', { name: 'chair' }),
    await groups[1]!.join('b'),
    await groups[2]!.join('c'),
  ]
  await first[1]!.update('b, later')
  const again = new Map<number, Membership>()
  for (const [index, group] of groups.entries()) {
    group.on('resume', (_, membership) => membership && again.set(index, membership))
  }
  await standStill(world, 1, 2, 3)
  t.deepEqual(
    first.map(({ held }) => held),
    [false, false, false],
  )
  await world.until(() => again.size === 3)
  await Promise.all(groups.map((group) => group.ready()))
  for (const group of groups) {
    t.deepEqual(
      [...group.members.values()]
        .map(({ name, metadata }) => `${name} ${String(metadata)}`)
        .toSorted(),
      ['chair a', `${first[1]!.name} b, later`, `${first[2]!.name} c`],
    )
  }
  for (const [index, before] of first.entries()) {
    const membership = again.get(index)
    t.true(membership!.held && membership!.token > before.token)
    t.false(before.held)
  }
  await first[0]!.leave()
  await again.get(1)!.leave()
  await groups[2]!.ready()
  t.deepEqual([...groups[2]!.members.keys()], [first[2]!.name])
})

test('a member joins again after a lapse of its lease, but not after another client has deleted its znode', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const group = new GroupMembership(one, '/group')
  const membership = await group.join('one')
  const other = new GroupMembership(two, '/group')
  await other.join('two')
  // Without a quorum no session can be ended.
  await world.partition([1], [2], [3])
  await world.until(() => !membership.held)
  await world.advance(5000)
  await world.heal()
  const renewed = (): number => group.members.get(membership.name)?.token ?? 0
  await world.until(() => renewed() > membership.token)
  t.deepEqual(
    sessions.map(({ state }) => state),
    ['connected', 'connected', 'connected'],
  )
  await three.delete(`/group/${membership.name}`)
  await world.advance(10_000)
  t.deepEqual(
    [...other.members.values()].map(({ metadata }) => metadata),
    ['two'],
  )
})

/** Returns a job that records its runs and ends when its signal is aborted. */
function recorder(runs: SingletonRun[]) {
  return (signal: AbortSignal, run: SingletonRun): Promise<void> => {
    runs.push(run)
    return new Promise((resolve) => {
      signal.addEventListener('abort', () => resolve())
    })
  }
}

test('with `resume`, a job has one owner again after all sessions have expired, and never two', async (t) => {
  const { world, sessions } = await scene(t)
  const runs: SingletonRun[] = []
  for (const session of sessions) {
    singleton(session, 'job', recorder(runs), { resume: true }).catch(() => undefined)
  }
  const holders = (): SingletonRun[] => runs.filter(({ held }) => held)
  await world.until(() => runs.length === 1)
  for (const count of [2, 3]) {
    await standStill(world, 1, 2, 3)
    t.is(holders().length, 0)
    await world.until(() => {
      t.true(holders().length <= 1)
      return runs.length === count && holders().length === 1
    })
  }
  const [run] = holders()
  await run!.session.create('/done', 'by the job')
  t.true(run!.token > runs[0]!.token)
  await Promise.all(sessions.map((session) => session.close()))
  t.is(holders().length, 0)
})

test('after a pause, `held` of a lost job is false before its signal is aborted', async (t) => {
  const { world, sessions } = await scene(t)
  const seen: [boolean, boolean][] = []
  singleton(sessions[0], 'job', async (signal, run) => {
    seen.push([signal.aborted, run.held])
    await world.blockMainThread(1, PAUSE_MS)
    seen.push([signal.aborted, run.held])
  }).catch(() => undefined)
  await world.until(() => seen.length === 2)
  t.deepEqual(seen, [
    [false, true],
    [false, false],
  ])
})

test('with `resume` a campaign continues in the next session, and without it the campaign rejects', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const former = await new LeaderElection(one, '/leader').campaign()
  const options = { data: 'two', resume: true }
  const campaign = new LeaderElection(two, '/leader').campaign(options)
  const other = codeOf(new LeaderElection(three, '/leader').campaign())
  await standStill(world, 1, 2, 3)
  const next: Leadership = await campaign
  t.true(next.isLeader && next.term > former.term)
  t.false(former.isLeader)
  t.is(next.session, await two.nextSession())
  t.is(await other, 'SESSION_EXPIRED')
  const abort = new AbortController()
  const waiting = new LeaderElection(three, '/leader').campaign({
    resume: true,
    signal: abort.signal,
  })
  await world.advance(1000)
  abort.abort('enough')
  t.is(await reasonOf(waiting), 'enough')
  await next.session.sync()
  t.is((await next.session.getChildren('/leader')).children.length, 1)
})
