// `Locks`: the Web Locks standard, and what only locks across processes have.
import test from 'ava'
import { Locks, ReadWriteLock } from '../../../../lib/recipes/index.js'
import type { GrantedLock } from '../../../../lib/recipes/index.js'
import { PROGRAMS } from './locks-programs.js'
import type { Manager } from './locks-programs.js'
import { codeOf, namesIn, reasonOf, scene, watchesOf } from '../support.js'

const forever = (): Promise<never> => new Promise(() => undefined)

/** Resolves when the lock is granted. The function never ends. */
function take(locks: Locks, name: string): Promise<{ lock: GrantedLock; end: Promise<unknown> }> {
  return new Promise((resolve) => {
    const end: Promise<unknown> = codeOf(
      locks.request(name, (lock) => (resolve({ lock, end }), forever())),
    )
  })
}

test('programs for the standard get its results, and leave no znode and no watch', async (t) => {
  const { world, sessions } = await scene(t)
  for (const { title, run, result } of PROGRAMS)
    t.deepEqual(await run(new Locks(sessions[1], '/locks')), result, title)
  await world.advance(5000)
  t.deepEqual(namesIn(sessions[1], '/locks'), [])
  t.is(watchesOf(sessions[1]), 0)
})

const { navigator } = globalThis as { navigator?: { locks?: Manager } }
const withNavigator = navigator?.locks === undefined ? test.skip : test

withNavigator('`navigator.locks` gives the same programs the same results', async (t) => {
  for (const { title, run, result, differsInNode } of PROGRAMS)
    if (differsInNode !== true) t.deepEqual(await run(navigator?.locks as Manager), result, title)
})

test('any string up to the limit is a name; `steal` and unknown options are refused', async (t) => {
  const { sessions } = await scene(t)
  const locks = new Locks(sessions[0], '/locks')
  const names = ['\ud800', '\udc00', '\ufffd', '\ud800'.repeat(512)]
  await Promise.all(names.map((name) => take(locks, name)))
  await sessions[0].create('/locks/100%')
  const { held } = await new Locks(sessions[1], '/locks').query()
  t.deepEqual(
    held,
    names.map((name) => ({ name, mode: 'exclusive', clientId: String(sessions[0].id) })),
  )
  t.is(await codeOf(locks.request('a'.repeat(513), forever)), 'BAD_ARGUMENTS')
  t.is(await codeOf(locks.request('a', { ifAvailible: true } as never, forever)), 'BAD_ARGUMENTS')
  const stolen = await reasonOf(locks.request('a', { steal: true } as never, forever))
  t.is((stolen as Error).name, 'NotSupportedError')
})

test('a name excludes other processes and a `ReadWriteLock` of its path, and passes on when its holder dies', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const { lock, end } = await take(new Locks(one, '/locks'), 'a/b')
  t.is(await new Locks(two, '/locks').request('a/b', { ifAvailable: true }, (got) => got), null)
  t.is(await new ReadWriteLock(two, '/locks/a%2Fb').read.tryAcquire(), undefined)
  const next = new Locks(two, '/locks').request('a/b', ({ token }) => token)
  await world.kill(1)
  t.true((await next) > lock.token)
  t.is(await end, 'REPLICA_FAILED')
})

test('a request rejects as soon as its lock is lost, and also if no event has told of the loss', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const { lock, end } = await take(new Locks(two, '/locks'), 'a')
  await two.deleteRecursive('/locks/a')
  t.is(await end, 'NO_NODE')
  t.true(lock.lost.aborted && !lock.held)
  const blocked = new Locks(one, '/locks').request('b', () => world.blockMainThread(1, 9000))
  t.is(await codeOf(blocked), 'CONNECTION_LOSS')
})

test('with `resume`, waiting requests keep their order in the next session, and a lost function does not run again', async (t) => {
  const { world, sessions } = await scene(t)
  const zk = await sessions[0].replica.openSession({ timeout: 4000, resume: true })
  const locks = new Locks(zk, '/locks')
  const { lock, end } = await take(locks, 'a')
  const order: number[] = []
  const waiting = [1, 2, 3].map((number) => locks.request('a', () => order.push(number)))
  await locks.query()
  await world.blockMainThread(1, 9000)
  await Promise.all(waiting)
  t.deepEqual(order, [1, 2, 3])
  t.true(['CONNECTION_LOSS', 'SESSION_EXPIRED'].includes(String(await end)))
  t.is(await codeOf(lock.session.create('/late')), 'SESSION_EXPIRED')
  t.deepEqual(await locks.query(), { held: [], pending: [] })
})

test('a drain waits for running and waiting requests; a close rejects them without an unhandled rejection', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const done: number[] = []
  for (const number of [1, 2])
    void new Locks(one, '/locks').request('a', () =>
      world.advance(500).then(() => done.push(number)),
    )
  t.true(await one.drain())
  t.deepEqual(done, [1, 2])
  const locks = new Locks(two, '/locks')
  for (const name of ['b', 'b']) void locks.request(name, forever)
  await world.advance(100)
  await two.close()
  t.is(await codeOf(locks.request('b', forever)), 'SESSION_CLOSED')
  t.is(await codeOf(locks.query()), 'SESSION_CLOSED')
})

test('a query that waits for one name delays no request for another', async (t) => {
  const { sessions } = await scene(t)
  const locks = new Locks(sessions[1], '/locks')
  await locks.request('first', () => undefined)
  const granted: string[] = []
  await Promise.all([
    locks.request('a', { ifAvailable: true }, () => granted.push('a')),
    locks.query(),
    locks.request('b', () => granted.push('b')),
  ])
  t.deepEqual(granted, ['b', 'a'])
})
