// The keys of a `Store` survive snapshots, expiries, crashes during a compaction, and a full state.
import test from 'ava'
import { acl, join } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { eventually, temporaryDirectory } from '../../../support.js'
import { codeOf, namesIn, scene, stepClock } from '../support.js'

const LARGE = 'x'.repeat(200_000)

test('a writer that catches up by a snapshot gets its result, although its batch is gone', async (t) => {
  const { world, sessions } = await scene(t, { sessionTimeout: 60_000, observers: 1 })
  const leader = sessions.find(({ replica }) => replica.status().role === 'leading')!
  const observer = await world.join(4)
  const [store, late] = [new Store(leader, '/s'), new Store(observer, '/s')]
  await Promise.all([late.add('n'), leader.create('/bulk')])
  const changes: unknown[] = []
  late.on('change', ({ value }) => changes.push(value))
  const adding = late.add('n')
  await world.until(() => store.get('n') === 2)
  await world.partition([4])
  await store.add('n')
  await world.advance(8000)
  t.false(namesIn(leader, '/s').some((name) => name.includes('batch')))
  for (let count = 0; count < 24; count++) await leader.setData('/bulk', new Uint8Array(1_000_000))
  await store.add('n')
  await world.heal()
  t.is(await adding, 2)
  t.deepEqual([late.get('n'), changes], [4, [4]])
})

test('a process that dies during a compaction loses no key, and another removes its parts', async (t) => {
  const { world, sessions } = await scene(t)
  const follower = sessions.find(({ replica }) => replica.status().role === 'following')!
  const other = sessions.find((session) => session !== follower)!
  const store = new Store(follower, '/s')
  for (let n = 0; n < 4; n++) await store.set(`k${n}`, LARGE)
  const hasPart = (): boolean => namesIn(other, '/s').some((name) => /keys-\d+-0$/.test(name))
  await world.until(hasPart)
  const [part] = namesIn(other, '/s').filter((name) => name.includes('keys'))
  await world.kill(follower.replica.status().id)
  t.is(new Store(other, '/s').size, 4)
  await world.until(() => namesIn(other, '/s').every((name) => name.includes('keys')))
  t.false(namesIn(other, '/s').includes(part!))
  t.is(new Store(await other.replica.openSession(), '/s').get('k3'), LARGE)
})

test('with resume, calls and listeners go on in the next session', async (t) => {
  const { world, sessions } = await scene(t)
  const session = await sessions[0].replica.openSession({ resume: true })
  const values: unknown[] = []
  const store = new Store(session.namespace('/app'), '/').on('change', ({ value }) =>
    values.push(value),
  )
  await store.add('n')
  await world.expire(session)
  t.is(store.get('n'), 1)
  t.is(await store.add('n'), 2)
  await new Store(sessions[1], '/app').add('n')
  await store.ready()
  t.deepEqual(values, [1, 2, 3])
})

test('a step back of the clocks does not lengthen a time to live', async (t) => {
  const { world, sessions } = await scene(t)
  const store = new Store(sessions[0], '/s', { ttl: 3000 })
  await store.set('a', 1)
  for (const session of sessions) stepClock(session, -3_600_000)
  await store.set('b', 1)
  await world.advance(3100)
  t.is(store.size, 0)
})

test('ready and close come after the calls that were made before them', async (t) => {
  const { sessions } = await scene(t)
  const session = await sessions[0].replica.openSession()
  const store = new Store(session, '/s')
  void store.set('a', 1)
  t.is((await store.ready()).get('a'), 1)
  for (let n = 0; n < 1500; n++) void store.add('a')
  await session.close()
  t.is((await new Store(sessions[1], '/s').ready()).get('a'), 1501)
})

test('keys get the ACL of their path', async (t) => {
  const { world, sessions } = await scene(t)
  const [owner, stranger] = sessions
  await owner.addAuth('digest', 'web:secret')
  await owner.create('/s', '', { acl: acl.creatorAll })
  await new Store(owner, '/s').set('k', 1)
  for (const ms of [100, 8000]) {
    await world.advance(ms)
    t.is(await codeOf(stranger.getData(`/s/${namesIn(owner, '/s')[0]}`)), 'NO_AUTH')
  }
  t.throws(() => new Store(stranger, '/s').get('k'), { code: 'NO_AUTH' })
})

// It runs in real time, and the simulations of other tests would block it for seconds.
test.serial(
  'a store stops growing before it fills the state, and can be emptied in a full state',
  async (t) => {
    await using zk = await join({ dir: temporaryDirectory(t), maxStateBytes: 3_000_000 })
    const store = new Store(zk, '/s')
    for (let n = 0; n < 3; n++) await store.set(`k${n}`, LARGE)
    t.is(await codeOf(store.set('k3', LARGE)), 'QUOTA_EXCEEDED')
    t.true(await store.set('k2', 'short'))
    // A later compaction would free space in the full state.
    await eventually('it is compacted', () => namesIn(zk, '/s').every((name) => /keys/.test(name)))
    for (const bytes of [500_000, 20_000, 0]) {
      const fill = (): Promise<string> => zk.create('/f', Buffer.alloc(bytes), { sequential: true })
      while (await fill().catch(() => false));
    }
    const calls = [codeOf(store.set('k2', 'a'.repeat(20_000))), store.delete('k0'), store.clear()]
    t.deepEqual(await Promise.all(calls), ['QUOTA_EXCEEDED', true, undefined])
    await eventually('no znode is left', () => namesIn(zk, '/s').length === 0)
  },
)

test('znodes of the first format are read', async (t) => {
  const { sessions } = await scene(t)
  const [zk] = sessions
  const time = zk.clock.wall()
  const rows = `["text","{\\"a\\":1}","0-a",null],["old",1,"0-a",${time - 1}],["n",1,"0-a",null]`
  await zk.createPath('/s/store-keys-0-0', '{"format":1,"items":[["bytes","bAP8=","0-a",null]]}')
  await zk.create(
    '/s/store-keys-0',
    `{"format":1,"time":${time - 5},"shiftMs":0,"parts":1,"keys":4,"items":[${rows}]}`,
  )
  const commands =
    '[["add","n",2,0,0],["set","text",5,0,0,null],["replace","new","true",0,0,0],["add",["n","m"],[4,5],0,0]]'
  const batch = `{"format":1,"session":1,"seen":1,"commands":${commands}}`
  await zk.create('/s/store-batch-', batch, { sequential: true })
  const expected = { bytes: Buffer.from([0, 255]), text: { a: 1 }, n: 7, new: true, m: 5 }
  t.deepEqual(Object.fromEntries(new Store(zk, '/s')), expected)
})

test('each call of a batch keeps its own value and options', async (t) => {
  const { sessions } = await scene(t)
  const store = new Store(sessions[0], '/s')
  const small = new Store(sessions[0], '/s', { maxKeys: 1 })
  const calls = [
    store.set('a', 1),
    store.set('b', 2),
    store.set('a', 3, { ifAbsent: true }),
    store.set('c', 4),
    codeOf(small.set('d', 5)),
    store.set('e', 6),
    store.set('f', 7, { ttl: 60_000 }),
    store.delete('e'),
    store.delete('c', { ifVersion: 'other' }),
  ]
  t.deepEqual(await Promise.all(calls), [
    true,
    true,
    false,
    true,
    'QUOTA_EXCEEDED',
    true,
    true,
    true,
    false,
  ])
  t.deepEqual(Object.fromEntries(store), { a: 1, b: 2, c: 4, f: 7 })
  t.deepEqual([store.entry('b')?.ttl, store.entry('f')!.ttl <= 60_000], [Infinity, true])
})

test('points that are consumed while a checkpoint is written count once', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk, other] = sessions
  const rate = { limit: 1000, interval: 3_600_000 }
  const limiter = new RateLimiter(zk, '/l', rate)
  // These keys fill several parts, so the last key is written some round trips after the
  // checkpoint's position.
  const keys = Array.from({ length: 1100 }, (_, index) => String(index).padEnd(1000))
  await Promise.all([...keys, 'last'].map((key) => limiter.consume(key)))
  const hasHead = (): boolean => namesIn(zk, '/l').some((name) => /keys-\d+$/.test(name))
  let remaining = 0
  do ({ remaining } = await limiter.consume('last'))
  while (!hasHead())
  await world.advance(100)
  t.is(new RateLimiter(other, '/l', rate).peek('last').remaining, remaining)
})
