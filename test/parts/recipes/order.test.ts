// On a replica, a recipe's write keeps its place among the other calls of its session.
import test from 'ava'
import { Barrier, Config, Counter, LeaderElection, Queue } from '../../../lib/recipes/index.js'
import { scene } from './support.js'

test('the parent that one config creates does not take the initial value from another', async (t) => {
  const [zk] = (await scene(t)).sessions
  const configs = [['/app/db', 1] as const, ['/app', 5] as const].map(
    ([path, initial]) => new Config(zk, path, { validate: () => true, initial }),
  )
  t.deepEqual(await Promise.all(configs.map((config) => config.ready())), [1, 5])
})

test('an addition is sent before the writes that follow the next await', async (t) => {
  const [zk] = (await scene(t)).sessions
  const counter = new Counter(zk, '/count')
  await counter.set(0)
  const adding = counter.add(1)
  await zk.exists('/count')
  await zk.setData('/count', '10')
  t.deepEqual([await adding, counter.value], [1, 10])
})

test('of a retry and a deletion of one dead letter, the first call wins', async (t) => {
  const queue = new Queue((await scene(t)).sessions[0], '/jobs')
  await queue.put('item')
  await (await queue.takeLocked()).bury('failed')
  const [letter] = await queue.deadLetters()
  const outcomes = await Promise.allSettled([letter!.retry(), letter!.delete()])
  t.like(outcomes, [{ status: 'fulfilled' }, { status: 'rejected' }])
})

test('two closes of an ephemeral barrier replace its znode only once', async (t) => {
  const [zk] = (await scene(t)).sessions
  const barrier = new Barrier(zk, '/barrier')
  await barrier.close({ ephemeral: true })
  let creations = 0
  await zk.addWatch('/barrier', 'persistent', ({ type }) => {
    if (type === 'NodeCreated') creations += 1
  })
  await Promise.all([barrier.close(), barrier.close()])
  t.is(creations, 1)
})

test('an iterator of leaders that a listener of the session aborts leaves no watch', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const stop = new AbortController()
  zk.on('state', () => stop.abort())
  new LeaderElection(zk, '/election').observe({ signal: stop.signal })
  await world.partition([1], [2, 3])
  await world.until(() => stop.signal.aborted)
  await world.heal()
  await zk.sync()
  t.is(zk.replica.status().watches, 0)
})
