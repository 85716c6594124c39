// Recipes with a session that resumes: calls go on after an expiry, and ownership does not.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import {
  Barrier,
  Config,
  ConfigSet,
  Counter,
  DoubleBarrier,
  GroupMembership,
  Lock,
  Queue,
  Semaphore,
  SimpleLock,
  singleton,
} from '../../../lib/recipes/index.js'
import { codeOf, namesIn, scene } from './support.js'
import { schema } from '../../schema.js'

async function resuming(t: ExecutionContext) {
  const { world, sessions } = await scene(t)
  const zk = await sessions[0].replica.openSession({ timeout: 4000, resume: true })
  const pause = async (): Promise<void> => {
    const { id } = zk
    await world.blockMainThread(1, 9000)
    await world.until(() => zk.alive && zk.id !== id)
  }
  return { world, zk, other: sessions[1], pause }
}

test('waiting calls of every lock go on after an expiry, and a lost handle and its session stay lost', async (t) => {
  const { world, zk, other, pause } = await resuming(t)
  const kinds = [
    (session: typeof zk) => new Lock(session, '/lock'),
    (session: typeof zk) => new SimpleLock(session, '/simple'),
    (session: typeof zk) => new Semaphore(session, '/semaphore', 1),
  ]
  const held = await Promise.all(kinds.map((make) => make(other).acquire()))
  const lost = await new Lock(zk, '/own').acquire()
  const waiting = kinds.map((make) => make(zk).acquire())
  await world.advance(100)
  await pause()
  for (const handle of held) await handle.release()
  for (const handle of await Promise.all(waiting))
    t.true(handle.held && handle.session === zk.current)
  t.false(lost.held)
  t.is(await codeOf(lost.session.create('/late')), 'SESSION_EXPIRED')
})

test('live objects, iterators, barriers, jobs and members go on without an `end`', async (t) => {
  const { world, zk, other, pause } = await resuming(t)
  const config = new Config(zk, '/config', { validate: schema(Number), initial: 1 })
  const told: string[] = []
  config.on('end', () => told.push('end')).on('resume', () => told.push('resume'))
  const values = config[Symbol.asyncIterator]()
  await values.next()
  const group = new GroupMembership(zk, '/group')
  await group.join('first')
  await new Barrier(other, '/barrier').close()
  const waiting = [new Barrier(zk, '/barrier').wait(), new DoubleBarrier(zk, '/double', 2).enter()]
  let runs = 0
  void singleton(zk, 'job', (signal) => {
    runs += 1
    return new Promise((resolve) => signal.addEventListener('abort', resolve))
  })
  await world.until(() => runs === 1)
  await pause()
  await other.create('/config', '2')
  t.is((await values.next()).value, 2)
  await new Barrier(other, '/barrier').open()
  await Promise.all([...waiting, new DoubleBarrier(other, '/double', 2).enter()])
  await group.join('second')
  await world.until(() => runs === 2 && group.members.size === 2)
  t.deepEqual(told, ['resume'])
})

for (const isApplied of [true, false]) {
  test(`a queued addition that was ${isApplied ? '' : 'not '}applied before its session expired counts once`, async (t) => {
    const { world, zk, other, pause } = await resuming(t)
    await new Counter(zk, '/count').add(1)
    const queue = `/counters/${zk.existsSync('/count')!.czxid}`
    await other.createPath(queue)
    const ahead = await other.create(`${queue}/0-add-`, '0', { ephemeral: true, sequential: true })
    await zk.sync()
    const adding = new Counter(zk, '/count').add(10)
    await world.until(() => namesIn(other, queue).length === 2)
    const paused = pause()
    if (isApplied) t.is(await new Counter(other, '/count').add(100), 111)
    await other.delete(ahead)
    await paused
    t.is(await adding, 11)
    t.is(new Counter(zk, '/count').value, isApplied ? 111 : 11)
  })
}

test('a `replace` that an expiry interrupts begins again', async (t) => {
  const { world, zk, other, pause } = await resuming(t)
  const values = Object.fromEntries(
    Array.from({ length: 600 }, (_, index) => [`key${index}`, index]),
  )
  const replacing = new ConfigSet(zk, '/set', { ready: true }).replace(values)
  await world.until(() => namesIn(other, '/set').length > 1)
  await pause()
  await replacing
  t.deepEqual(await new ConfigSet(other, '/set', { ready: true }).ready(), values)
})

test('new members get a name after a member has returned to a group that was deleted meanwhile', async (t) => {
  const { world, zk, other, pause } = await resuming(t)
  const group = new GroupMembership(zk, '/rooms/1')
  await (await group.join('early')).leave()
  const { path } = await group.join('returns')
  await pause()
  await world.until(() => other.existsSync(path) !== null)
  await new GroupMembership(other, '/rooms/1').join('new')
  t.is(namesIn(other, '/rooms/1').length, 2)
})

test('a call that is aborted just after an expiry rejects with the reason of its signal', async (t) => {
  const { world, zk, other } = await resuming(t)
  await new Lock(other, '/lock').acquire()
  const aborts = Array.from({ length: 30 }, () => new AbortController())
  const calls = aborts.flatMap(({ signal }) => [
    codeOf(new Queue(zk, '/queue').consume(() => undefined, { signal })),
    codeOf(new Lock(zk, '/lock').acquire({ signal })),
  ])
  // Each abort comes one microtask later than the one before.
  const abortAll = async (): Promise<void> => {
    for (const abort of aborts) await Promise.resolve(abort.abort('enough'))
  }
  await zk.sync()
  zk.current.on('state', (state) => void (state === 'expired' && abortAll()))
  await world.blockMainThread(1, 9000)
  t.deepEqual([...new Set(await Promise.all(calls))], ['enough'])
})
