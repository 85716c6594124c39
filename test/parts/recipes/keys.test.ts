// Paths with keys in them: any string can be a key, and a key that is no longer used leaves nothing
// behind.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { decodeName, encodeName } from '../../../lib/index.js'
import { validatePath } from '../../../lib/core/protocol/path.js'
import {
  Barrier,
  DoubleBarrier,
  GroupMembership,
  LeaderElection,
  Lock,
  PersistentEphemeral,
  ReadWriteLock,
  Semaphore,
  SimpleLock,
  shards,
  singleton,
} from '../../../lib/recipes/index.js'
import { namesIn, scene } from './support.js'

/** Long enough for the leader to delete what is unused. */
const IDLE_MS = 10_000

test('every string has its own valid name, from which it can be read again', (t) => {
  const dice = new Random(1)
  const units = [
    '.',
    '/',
    '%',
    '2',
    'F',
    'u',
    ' ',
    '\0',
    '\n',
    '\x85',
    'ä',
    '語',
    '\ud83d',
    '\ude00',
    '\uffff',
  ]
  const random = (): string =>
    Array.from({ length: dice.integer(5) }, () => units[dice.integer(units.length)]).join('')
  for (const key of [
    '',
    '.',
    '..',
    '%',
    'https://a.example/?b=%2F',
    '😀',
    ...Array.from({ length: 5000 }, random),
  ]) {
    const name = encodeName(key)
    if (name.includes('/') || validatePath(`/${name}`) !== undefined || decodeName(name) !== key)
      t.fail(JSON.stringify(key))
  }
  t.deepEqual(['order-1.pdf', 'ä 語', 'a/b', '😀', '', '..'].map(encodeName), [
    'order-1.pdf',
    'ä 語',
    'a%2Fb',
    '%uD83D%uDE00',
    '%',
    '%2E%2E',
  ])
  t.throws(() => decodeName('50%x'), { code: 'BAD_ARGUMENTS' })
  t.throws(() => encodeName(7 as never), { code: 'BAD_ARGUMENTS' })
})

test('the error for a key that is no name says how to make one, and stays short', async (t) => {
  const [zk] = (await scene(t)).sessions
  const advice = { code: 'BAD_ARGUMENTS', message: /encodeName/ }
  for (const key of ['https://a.example', '😀', '..', '']) {
    t.throws(() => new Lock(zk, `/locks/${key}`), advice)
    await t.throwsAsync(
      singleton(zk, key, () => undefined),
      advice,
    )
    await t.throwsAsync(new GroupMembership(zk, '/group').join(0, { name: key }), advice)
  }
  const { message } = t.throws(() => new Lock(zk, `/locks/${'x'.repeat(1e6)}`), { message: /hash/ })
  t.true(message.length < 400)
})

test('what recipes have created for a key is deleted after its last use', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const nothing = (): void => undefined
  await new Lock(zk, '/keys/1/a/lock').with(nothing)
  await new SimpleLock(zk, '/keys/2/lock').with(nothing)
  await new ReadWriteLock(zk, '/keys/3/lock').read.with(nothing)
  await new Semaphore(zk.namespace('/keys'), '/4/lock', 2).with(nothing)
  await (await new LeaderElection(zk, '/keys/5/leader').campaign()).resign()
  await (await new GroupMembership(zk, '/keys/6/group').join(0)).leave()
  await new Barrier(zk, '/keys/7/barrier').close()
  await new Barrier(zk, '/keys/7/barrier').open()
  const double = new DoubleBarrier(zk, '/keys/8/double', 1)
  await double.enter()
  await double.leave()
  const ephemeral = new PersistentEphemeral(zk.replica, '/keys/9/here', '')
  await ephemeral.ready()
  await ephemeral.close()
  const stop = new AbortController()
  await t.throwsAsync(
    shards(zk, 'key', 1, () => stop.abort(new Error('enough')), { signal: stop.signal }),
  )
  t.is(namesIn(zk, '/keys').length, 9)
  await world.advance(IDLE_MS)
  t.deepEqual([zk.getChildrenSync('/keys').children, namesIn(zk, '/shards')], [[], []])
})

test('a parent stays once the program has written to it, has created it too, or has had a child in it', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, other] = sessions
  const uses = {
    data: (path: string) => other.setData(path, 'paid'),
    createPath: (path: string) => other.createPath(path),
    create: (path: string) => other.create(path).catch(() => undefined),
    child: (path: string) => other.create(`${path}/a`).then((child) => other.delete(child)),
    multi: (path: string) => other.transaction().create(`${path}/a`).delete(`${path}/a`).commit(),
    unused: () => Promise.resolve(),
  }
  for (const [name, use] of Object.entries(uses)) {
    await new Lock(zk, `/keys/${name}/lock`).with<unknown>(() => use(`/keys/${name}`))
  }
  await world.advance(IDLE_MS)
  t.deepEqual(namesIn(zk, '/keys'), ['data', 'createPath', 'create', 'child', 'multi'])
})
