// Keys stay right after an import, a step of the clocks or a change of access, and if untrusted
// users choose them.
import test from 'ava'
import { acl, join } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../../support.js'
import { codeOf, namesIn, scene, stepClock } from '../support.js'

test('a store takes writes after an import that has not kept its sequence number', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const head = `"format":1,"time":${zk.clock.wall()},"shiftMs":0,"parts":0,"keys":1`
  await zk.createPath('/s/store-keys-20000000', `{${head},"items":[["n",10,"0-a",null]]}`)
  await Promise.all(sessions.map((session) => session.sync()))
  const stores = sessions.map((session) => new Store(session, '/s'))
  const adding = stores.map((store) => store.add('n'))
  await zk.sync()
  const sums = (await Promise.all(adding)).sort((left, right) => left - right)
  t.deepEqual(sums, [11, 12, 13])
  await world.advance(8000)
  t.is(namesIn(zk, '/s').length, 1)
  t.is(new Store(await zk.replica.openSession(), '/s').get('n'), 13)
})

test('a process that only reads sees young keys, although its clock is ahead', async (t) => {
  const { world, sessions } = await scene(t)
  const reader = sessions.find(({ replica }) => replica.status().role === 'following')!
  const writer = new Store(
    sessions.find((session) => session !== reader)!,
    '/s',
    { ttl: 60_000 },
  )
  stepClock(reader, 3_600_000)
  await world.advance(2000)
  const store = new Store(reader, '/s')
  for (let n = 0; n < 10; n++) await Promise.all([writer.set('k', n), world.advance(400)])
  t.is(store.get('k'), 9)
})

test('a step back of the clocks does not keep a key over its limit', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/l', { limit: 1, interval: 12_000 })
  await limiter.consume('k')
  await world.advance(8000)
  for (const session of sessions) stepClock(session, -3_600_000)
  await world.advance(9000)
  t.true((await limiter.consume('k')).allowed)
})

test.serial('keys and values count with the bytes that they take in the state', async (t) => {
  await using zk = await join({ dir: temporaryDirectory(t), maxStateBytes: 3_000_000 })
  for (const [key, value] of [
    ['\u0001'.repeat(1000), 1],
    ['', '語'.repeat(2000)],
    ['', '"'.repeat(1500)],
  ] as const) {
    const store = new Store(zk, '/s')
    const fill = (_: unknown, n: number): Promise<boolean> => store.set(key + n, value)
    await Promise.all(Array.from({ length: 110 }, fill))
    t.is(await codeOf(fill(0, 110)), 'QUOTA_EXCEEDED')
    await store.clear()
  }
})

test('a session that could not read some writes is told, and reads them when it may', async (t) => {
  const { sessions } = await scene(t)
  const [owner, late] = sessions
  const store = new Store(late, '/s')
  t.is(store.size, 0)
  await owner.addAuth('digest', 'web:secret')
  await owner.create('/s', '', { acl: acl.creatorAll })
  await new Store(owner, '/s').add('n')
  await store.ready()
  t.throws(() => store.get('n'), { code: 'NO_AUTH' })
  await late.addAuth('digest', 'web:secret')
  t.is(await store.add('n'), 2)
})
