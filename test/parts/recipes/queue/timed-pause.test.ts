// `Queue.pause({ duration })`: a pause that ends by itself.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, scene, stepClock } from '../support.js'
import { HOUR_MS, PATH, inBoth, leftoversIn } from './support.js'

inBoth(
  'a job that pauses its queue for a while runs again first',
  async (t, { world, worker, queue, zk }) => {
    for (const data of ['a', 'b']) await queue.put(data)
    const runs: string[] = []
    void worker.consume(async (data, item) => {
      if (runs.push(String(data)) > 1) return
      await worker.pause({ duration: 8000 })
      await item.requeue()
    })
    await world.until(() => runs.length === 1)
    await world.advance(7900)
    t.deepEqual([runs, await queue.isPaused()], [['a'], true])
    await world.advance(500)
    t.deepEqual([runs, await queue.isPaused()], [['a', 'a', 'b'], false])
    await world.advance(20_000)
    t.deepEqual(leftoversIn(zk), [])
  },
)

for (const offsetMs of [-HOUR_MS, HOUR_MS]) {
  test(`a pause ends in time after its process has died, for a clock that is off by ${offsetMs} ms`, async (t) => {
    const { world, sessions } = await scene(t)
    const [asking, taking] = sessions.filter((one) => one.replica.status().role !== 'leading')
    stepClock(taking!, offsetMs)
    const queue = new Queue(taking!, '/jobs')
    await queue.put('a')
    await new Queue(asking!, '/jobs').pause({ duration: 20_000 })
    const pausedAt = world.now
    await asking!.close()
    t.true(await queue.isPaused())
    let isTaken = false
    void queue.take().then(() => (isTaken = true))
    await world.until(() => isTaken)
    t.true(Math.abs(world.now - pausedAt - 20_000) < 200)
  })
}

test('a pause ends without any process', async (t) => {
  const { world, sessions } = await scene(t)
  await new Queue(sessions[1], '/jobs').pause({ duration: 5000 })
  await sessions[1].close()
  await world.advance(5100)
  t.false(await new Queue(sessions[0], '/jobs').isPaused())
})

inBoth(
  'a pause never shortens another, and resume ends all',
  async (t, { world, queue, worker }) => {
    const isPausedAfter = (ms: number) => world.advance(ms).then(() => worker.isPaused())
    await Promise.all([queue.pause({ duration: 10_000 }), worker.pause({ duration: 1000 })])
    t.true(await isPausedAfter(9000))
    await worker.pause({ duration: 3000 })
    t.deepEqual([await isPausedAfter(2500), await isPausedAfter(1000)], [true, false])

    await Promise.all([
      queue.pause({ duration: 1000 }),
      queue.pause(),
      queue.pause({ duration: 1000 }),
    ])
    t.true(await isPausedAfter(5000))
    await Promise.all([queue.pause({ duration: HOUR_MS }), queue.resume()])
    t.false(await worker.isPaused())
    await Promise.all([
      queue.pause({ duration: HOUR_MS }),
      queue.resume(),
      queue.pause({ duration: 900 }),
    ])
    t.deepEqual([await isPausedAfter(0), await isPausedAfter(1000)], [true, false])
  },
)

inBoth('a thousand jobs that ask for a pause share a few writes', async (t, { queue, zk }) => {
  const before = zk.replica.status().lastZxid
  await Promise.all(Array.from({ length: 1000 }, () => queue.pause({ duration: 8000 })))
  t.true(zk.replica.status().lastZxid - before < 30)
})

inBoth(
  'a duration that has passed pauses nothing, and an invalid one is refused',
  async (t, { queue }) => {
    await queue.pause({ duration: -5 })
    t.false(await queue.isPaused())
    for (const duration of [Number.NaN, '8', null])
      t.is(await codeOf(queue.pause({ duration: duration as number })), 'BAD_ARGUMENTS')
  },
)

test('a client ends a pause that has replaced another while it was cut off', async (t) => {
  const { world, client, machine, other } = await simulated(t)
  machine.distanceMs = 25
  const pauseAndLeave = async () => {
    await using session = await other.replica.openSession()
    await new Queue(session, '/jobs').pause({ duration: 3000 })
  }
  await pauseAndLeave()
  await new Queue(other, '/jobs').put('a')
  let runs = 0
  void new Queue(client, '/jobs').consume(() => void runs++)
  await world.advance(2950)
  machine.cut()
  await pauseAndLeave()
  await world.advance(5000)
  t.is(runs, 1)
})

test('a client ends a short pause in time that has replaced a long one while it was cut off', async (t) => {
  const { world, client, machine, other } = await simulated(t)
  const asking = await other.replica.openSession()
  const queue = new Queue(asking, '/jobs')
  await queue.put('a')
  await queue.pause({ duration: HOUR_MS })
  let runs = 0
  void new Queue(client, '/jobs').consume(() => void runs++)
  await world.advance(1000)
  machine.isolate()
  await Promise.all([queue.resume(), queue.pause({ duration: 4000 })])
  await asking.close()
  machine.heal()
  await world.advance(3500)
  t.is(runs, 0)
  await world.advance(1000)
  t.is(runs, 1)
})

test('a pause below a missing chroot rejects', async (t) => {
  const queue = new Queue((await simulated(t, { chroot: '/missing/root' })).client, '/jobs')
  for (const options of [{}, { duration: 1000 }])
    t.is(await codeOf(queue.pause(options)), 'NO_NODE')
})

inBoth('an empty queue leaves no znode after its pause has ended', async (t, scene) => {
  await scene.queue.pause({ duration: 15_000 })
  await scene.world.advance(120_000)
  t.deepEqual(namesIn(scene.other, PATH), [])
})
