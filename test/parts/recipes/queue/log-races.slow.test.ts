// The queue on the log in races, after crashes, and on a slow or broken link.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { stepServers } from './support.js'
import { codeOf, namesIn, reasonOf, scene as replicas, watchesOf } from '../support.js'
import { HOUR_MS, PATH, fail, ignore, inBoth, never, queueOf, segmentsIn } from './log-support.js'
import { spyOn, work } from './log-support.js'

const keepCompleted = { count: 1000 }

/** Resolves when the client has sent a chunk with that text, which then takes `delayMs`. */
async function holdUp({ world, machine }: Scene, text: string, delayMs: number): Promise<void> {
  let isSent = false
  machine.beforeWrite = (bytes) => {
    const isHit = !isSent && Buffer.from(bytes).includes(text)
    machine.delayMs = { up: isHit ? delayMs : 0, down: 0 }
    isSent ||= isHit
  }
  await world.until(() => isSent)
}

/** Lets each tick of the client take 1 ms, so that a busy loop ends. Counts those ticks. */
function countTicks({ machine }: Scene): { count: number } {
  const ticks = { count: 0 }
  machine.afterTurn = (run) => void ((ticks.count += 1), machine.setTimer(1, run))
  return ticks
}

for (const [what, jobMs] of [
  ['runs', 1000],
  ['ends', 0],
] as const)
  test(`a job that ${what} while an empty queue is compacted runs once`, async (t) => {
    const scene = await simulated(t, { size: 1 })
    const { world, client, other } = scene
    await queueOf(client).put('earlier', { id: 'earlier' })
    await queueOf(client).cancel('earlier')
    await holdUp(scene, 'queue-keys-', 500)
    await queueOf(other).put('a', { id: 'a' })
    const { runs } = work(queueOf(other), () => world.advance(jobMs))
    await world.advance(10_000)
    t.deepEqual(runs, ['a'])
  })

test('result stays with a job that is put while replicas compact an empty queue', async (t) => {
  const outcomes = []
  for (const [one, two] of ['01', '02', '10', '12', '20', '21']) {
    const { world, sessions } = await replicas(t)
    const [compactor, session] = [queueOf(sessions[Number(one)]!), sessions[Number(two)]!]
    await compactor.put('earlier', { id: 'earlier' })
    await compactor.cancel('earlier')
    await world.until(() => namesIn(session, `${PATH}/log`).includes('queue-compacting'))
    const queue = queueOf(session)
    void queue.put('a', { id: 'a' })
    const outcome = queue.result('a').catch((error: { code: string }) => error.code)
    await world.advance(1000)
    work(queue, () => 7, { keepCompleted })
    outcomes.push(await outcome)
  }
  t.deepEqual(outcomes, [7, 7, 7, 7, 7, 7])
})

test('a client that waits for the data of a batch does not spin', async (t) => {
  const scene = await simulated(t, { size: 1 })
  const { world, machine, client, other } = scene
  const ticks = countTicks(scene)
  machine.distanceMs = 50
  await Promise.all(Array.from({ length: 200 }, () => queueOf(other).put('a')))
  work(queueOf(other), () => world.advance(30))
  const { runs } = work(queueOf(client), () => world.advance(30))
  await world.advance(6000)
  t.true(ticks.count < 500, `${ticks.count} ticks for ${runs.length} jobs`)
})

test('a worker survives the cuts of its connection, and runs each job once', async (t) => {
  const scene = await simulated(t, { size: 1 })
  const { world, machine, client, other } = scene
  const ticks = countTicks(scene)
  for (let at = 0; at < 40; at++) await queueOf(other).put(String(at))
  let chunks = 0
  machine.onWrite = () => void (++chunks % 23 === 0 && machine.setTimer(0, () => machine.cut()))
  const { runs, ended } = work(queueOf(client))
  t.is(await Promise.race([ended, world.advance(120_000)]), undefined)
  t.is(new Set(runs).size, 40)
  t.is(runs.length, 40)
  t.true(ticks.count < 500, `${ticks.count} ticks`)
})

test('a resuming worker survives an expiry while it reads a value', async (t) => {
  const scene = await simulated(t, { size: 1, resume: true })
  const { world, machine, client, other } = scene
  countTicks(scene)
  await queueOf(other).put('a')
  const { runs, ended } = work(queueOf(client))
  await holdUp(scene, 'segment-', 100)
  machine.isolate()
  await world.advance(20_000)
  machine.heal()
  t.is(await Promise.race([ended, world.advance(30_000)]), undefined)
  t.deepEqual(runs, ['a'])
})

test('a job whose worker has died can be cancelled and cleared', async (t) => {
  const { world, sessions } = await replicas(t)
  const queue = queueOf(sessions[0])
  for (const id of 'ab') await queue.put(id, { id })
  const { runs } = work(queueOf(sessions[1]), never, { concurrency: 2 })
  await world.until(() => runs.length === 2)
  await world.expire(sessions[1])
  await world.advance(5000)
  t.like(await queue.counts(), { waiting: 2, running: 0 })
  t.deepEqual([await queue.cancel('a'), await queue.clear('waiting')], [true, 1])
})

test('with deaths: 1, a crashed job is not repeated, although a live process runs another', async (t) => {
  const { world, sessions } = await replicas(t)
  const queue = queueOf(sessions[0])
  await queue.put('long')
  const live = work(queue, () => world.advance(20_000), { deaths: 1 })
  await world.until(() => live.runs.length === 1)
  await queue.put('poison', { id: 'poison' })
  const { runs } = work(queueOf(sessions[1]), never, { deaths: 1 })
  await world.until(() => runs.length === 1)
  await world.expire(sessions[1])
  await world.advance(30_000)
  t.deepEqual(live.runs, ['long'])
})

test('a first crash buries no job of a worker with a higher concurrency', async (t) => {
  const { world, sessions } = await replicas(t)
  const [queue, options] = [queueOf(sessions[0]), { deaths: 1, concurrency: 2 }]
  await queue.put('a')
  const first = work(queueOf(sessions[1]), never, options)
  await world.until(() => first.runs.length === 1)
  await world.expire(sessions[1])
  const { runs } = work(queue, ignore, options)
  await world.advance(5000)
  t.deepEqual(runs, ['a'])
})

for (const call of ['runNow', 'replace'])
  test(`${call} ends a backoff also in the process in which the job has failed`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const queue = queueOf(other)
    await queue.put('long')
    await queueOf(client).takeLocked()
    await queue.put('a', { id: 'a' })
    const { runs } = work(queue, (_, item) => item.attempt > 1 || fail(), { retryDelay: HOUR_MS })
    await world.advance(1000)
    await (call === 'runNow' ? queue.runNow('a') : queue.put('b', { id: 'a', replace: true }))
    await world.advance(60_000)
    t.is(runs.length, 2)
  })

inBoth('a busy worker runs each job once after its queue was deleted', async (t, scene) => {
  const { world, queue, other } = scene
  const { runs } = work(queue, () => world.advance(50))
  await queue.put('earlier')
  await world.until(() => runs.length === 1)
  await world.advance(100)
  await other.deleteRecursive(PATH)
  await Promise.all(Array.from({ length: 100 }, (_, at) => queue.put(String(at))))
  await world.advance(20_000)
  t.is(runs.length, 101)
})

inBoth('an aborted result keeps no watch', async (t, { world, queue, other }) => {
  const watches = watchesOf(other)
  await queue.put('a', { id: 'a' })
  await world.advance(100)
  const aborting = new AbortController()
  const calls = [reasonOf(queue.result('a', { signal: aborting.signal })), queue.counts()]
  void other.exists('/')
  await Promise.resolve().then(ignore).then(ignore)
  aborting.abort()
  await Promise.all(calls)
  await world.advance(120_000)
  t.is(watchesOf(other), watches)
})

for (const call of ['get', 'list'])
  test(`the timeout of ${call} covers the download of a value`, async (t) => {
    const scene = await simulated(t, { size: 1 })
    await queueOf(scene.other).put('a', { id: 'a' })
    const [queue, options] = [queueOf(scene.client), { timeout: 500 }]
    const reading = call === 'get' ? queue.get('a', options) : queue.list('waiting', options).next()
    const outcome = reasonOf(reading).catch(() => 'resolved')
    await holdUp(scene, 'segment-', 2000)
    t.like(await outcome, { name: 'TimeoutError' })
  })

test('a client that keeps putting downloads no value', async (t) => {
  const scene = await simulated(t, { size: 1 })
  const { world, client } = scene
  const hasDownloaded = spyOn(scene, 'backlog')
  for (let count = 0; count < 20; count++) {
    await queueOf(client).put('backlog')
    await world.advance(1000)
  }
  t.false(hasDownloaded())
})

test('an idle queue of tiny values comes to rest', async (t) => {
  const scene = await simulated(t, { size: 1 })
  const { world, other } = scene
  const queue = queueOf(other)
  await queue.pause()
  work(queue)
  await Promise.all(Array.from({ length: 1000 }, () => queue.put('a')))
  await world.advance(10_000)
  await queue.pause()
  await world.advance(60_000)
  const segments = segmentsIn(scene)
  await world.advance(30_000)
  t.deepEqual(segmentsIn(scene), segments)
})

inBoth('an empty queue leaves no znode after its pause has ended', async (t, scene) => {
  await scene.queue.pause({ duration: 15_000 })
  await scene.world.advance(120_000)
  t.deepEqual(namesIn(scene.other, PATH), [])
})

test('a failure does not list the batches of the log', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  for (let count = 0; count < 200; count++) await queue.put('a')
  const { local } = other as Coordinator
  const list = local.getChildrenSync.bind(local)
  let names = 0
  local.getChildrenSync = (path) => ((names += list(path).children.length), list(path))
  const { errors } = work(queue, fail, { retryDelay: HOUR_MS })
  await world.until(() => errors.length === 200)
  t.true(names < 5000, `${names} names`)
})

for (const stepMs of [-HOUR_MS, HOUR_MS])
  inBoth(`a delayed job starts after a step of the clock by ${stepMs} ms`, async (t, scene) => {
    const { world, queue } = scene
    const { runs } = work(queue)
    await queue.put('a', { delay: 60_000 })
    await world.advance(5000)
    stepServers(world, stepMs)
    await world.advance(stepMs > 0 ? 31_000 : 90_000)
    t.deepEqual(runs, ['a'])
  })

inBoth('calls reject with NO_AUTH if the ACL forbids them', async (t, { queue, other }) => {
  await other.create(PATH, '', { acl: [{ scheme: 'world', id: 'anyone', perms: 1 }] })
  t.is(await codeOf(queue.put('a')), 'NO_AUTH')
  t.like(await queue.counts(), { waiting: 0 })
})

test('a worker empties a queue under a full quota, or says why not', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  await Promise.all(Array.from({ length: 500 }, () => queue.put('a')))
  await world.advance(10_000)
  await other.setQuota(PATH, { hardCount: 2 })
  t.is(await codeOf(queue.put('a')), 'QUOTA_EXCEEDED')
  const { runs, ended } = work(queue)
  const error = await Promise.race([ended, world.advance(60_000)])
  t.true(runs.length === 500 || error !== undefined, `${runs.length} runs`)
})
