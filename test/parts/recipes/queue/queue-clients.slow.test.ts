// What a queue costs its clients, also on a slow or broken link.
import test from 'ava'
import type { Client } from '../../../../lib/client/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { reasonOf } from '../support.js'
import { HOUR_MS, NONE, holdUp, putMany, queueOf, spyOn, valuesIn, work } from './support.js'

const ITEM_BYTES = 20_000

/** Returns a function that tells how many bytes the machine has received since. */
function downloads(machine: ClientMachine): () => number {
  let bytes = 0
  machine.onWrite = (direction, { length }) => void (bytes += direction === 'down' ? length : 0)
  return () => bytes
}

function further({ gateways }: Scene, name: string): Promise<Client> {
  return connectFrom(new ClientMachine(gateways, name), gateways.connectString)
}

test('a producer downloads no value, and a consumer only those that it takes', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  const data = Buffer.alloc(ITEM_BYTES)
  for (const delay of [0, 0, 0, 0, 0, 0, 60_000, 60_000]) await queueOf(other).put(data, { delay })
  const received = downloads(machine)
  const queue = queueOf(client)
  await Promise.all([queue.put(data), queue.put(data, { delay: 60_000 })])
  await world.advance(20_000)
  t.true(received() < ITEM_BYTES, `${received()} bytes`)
  const taken = downloads(machine)
  await queue.take()
  await (await queue.takeLocked()).done()
  t.true(taken() > 2 * ITEM_BYTES && taken() < 3 * ITEM_BYTES, `${taken()} bytes`)
})

test('the first failures of many jobs at once need no request for each', async (t) => {
  const { world, client, other } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  await Promise.all(Array.from({ length: 40 }, () => queue.put('')))
  const failing = world.advance(2000).then(() => other.scope.state.lastZxid)
  const failAtOnce = () => failing.then(() => Promise.reject(new Error('down')))
  work(queue, failAtOnce, { retryDelay: 60_000, concurrency: 40 })
  const before = await failing
  await world.advance(2000)
  t.like(await queue.counts(), { delayed: 40 })
  t.true(other.scope.state.lastZxid - before < 20)
})

for (const call of ['clear', 'retryAll']) {
  test(`${call} begins no write after its timeout, and does not claim to have written nothing`, async (t) => {
    const { world, client, other, machine } = await simulated(t, { size: 1 })
    const [queue, far] = [new Queue(other, '/jobs'), new Queue(client, '/jobs')]
    await Promise.all(Array.from({ length: 210 }, () => queue.put('')))
    for (let count = 0; count < 210; count++) await (await queue.takeLocked()).bury('bad')
    const options = { timeout: 1000, onProgress: () => machine.isolate() }
    const changing = call === 'clear' ? far.clear('dead', options) : far.retryAll(options)
    await t.throwsAsync(changing, { code: 'OUTCOME_UNKNOWN' })
    machine.heal()
    machine.cut()
    await world.advance(5000)
    t.like(await far.counts(), { dead: 10 })
  })
}

test('an abort between two batches of clear says that the call has written', async (t) => {
  const queue = new Queue((await simulated(t, { size: 1 })).other, '/jobs')
  await Promise.all(Array.from({ length: 210 }, () => queue.put('')))
  const stop = new AbortController()
  const clearing = queue.clear('waiting', { signal: stop.signal, onProgress: () => stop.abort() })
  await t.throwsAsync(clearing, { code: 'OUTCOME_UNKNOWN' })
  t.like(await queue.counts(), { waiting: 10 })
})

test('idle clients do not all try to take each new item', async (t) => {
  const [consumers, items] = [10, 20]
  const scene = await simulated(t)
  const { world, other } = scene
  let [attempts, processed] = [0, 0]
  for (let number = 0; number < consumers; number++) {
    const client = await further(scene, `consumer ${number}`)
    const multi = client.patient.multi.bind(client.patient)
    client.patient.multi = (ops) => {
      if (ops.some((one) => 'data' in one && String(one.data).includes('"take"'))) attempts += 1
      return multi(ops)
    }
    void new Queue(client, '/jobs').consume(() => void (processed += 1))
  }
  for (let number = 1; number <= items; number++) {
    await new Queue(other, '/jobs').put('')
    await world.until(() => processed === number)
  }
  t.true(attempts < (consumers * items) / 2, `${attempts} attempts`)
})

/** Lets each tick of the client take 1 ms, so that a busy loop ends. Counts those ticks. */
function countTicks({ machine }: Scene): { count: number } {
  const ticks = { count: 0 }
  machine.afterTurn = (run) => void ((ticks.count += 1), machine.setTimer(1, run))
  return ticks
}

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

test('a distant worker starts no job after a pause that has followed its take', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  machine.distanceMs = 100
  await queue.put('a')
  const { runs } = work(queueOf(client))
  while ((await queue.counts()).running === 0) await world.advance(10)
  await queue.pause()
  await world.advance(5000)
  t.deepEqual([runs, await queue.counts()], [[], { ...NONE, waiting: 1 }])
})

test('a client lists a long queue in few requests', async (t) => {
  const { machine, client, other } = await simulated(t, { size: 1 })
  await putMany(queueOf(other), 5000)
  const queue = queueOf(client)
  await queue.counts()
  let requests = 0
  machine.onWrite = (direction) => void (requests += Number(direction === 'up'))
  t.is((await valuesIn(queue, 'waiting')).length, 5000)
  t.true(requests < 40, `${requests} requests`)
})

test('a client downloads at most 16 MiB ahead of the item that it lists', async (t) => {
  const { machine, client, other } = await simulated(t, { size: 1 })
  // Each listed job shares its segment with the large value of a delayed one.
  const [near, large] = [queueOf(other), Buffer.alloc(100_000)]
  for (let at = 0; at < 350; at++)
    await Promise.all([near.put(String(at)), near.put(large, { delay: HOUR_MS })])
  const queue = queueOf(client)
  await queue.counts()
  let [bytes, bytesMax] = [0, 0]
  machine.onWrite = (direction, { length }) => void (bytes += direction === 'down' ? length : 0)
  for await (const _ of queue.list('waiting')) [bytes, bytesMax] = [0, Math.max(bytes, bytesMax)]
  t.true(bytesMax > 1_000_000 && bytesMax < 17_500_000, `${bytesMax} bytes`)
})
