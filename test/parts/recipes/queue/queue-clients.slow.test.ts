// What a queue costs its clients, and what they do without the data and the stats of its znodes.
import test from 'ava'
import type { Client } from '../../../../lib/client/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { indexOf } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { PersistentQueue, queueOfKind } from './item-kinds.js'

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

test('a producer watches nothing, and a consumer downloads only the items that it takes', async (t) => {
  const { gateways, machine, client, other } = await simulated(t)
  const data = Buffer.alloc(ITEM_BYTES)
  for (const temporary of [false, true]) {
    const queue = queueOfKind(other, '/jobs', { temporary })
    await Promise.all([0, 0, 0, 0, 0, 0, 60_000, 60_000].map((delay) => queue.put(data, { delay })))
  }
  const received = downloads(machine)
  const queue = new PersistentQueue(client, '/jobs')
  await Promise.all([queue.put(data), queue.put(data, { delay: 60_000 })])
  t.true(received() < 1500)
  for (const replica of gateways.inside.replicas.values()) t.is(replica.status().watches, 0)
  await queue.take()
  await (await queue.takeLocked()).done()
  t.true(received() > 2 * ITEM_BYTES && received() < 3 * ITEM_BYTES)
})

for (const bytes of [10, 3000]) {
  test(`a client reads the stats of many items of up to ${bytes} bytes ${bytes > 10 ? 'without their data' : 'in shared requests'}`, async (t) => {
    const { client, other } = await simulated(t)
    const paths = Array.from({ length: 540 }, (_, at) => `/item-${at}`)
    await Promise.all(
      paths.map((path, at) => other.create(path, Buffer.alloc(at < 520 ? 0 : bytes))),
    )
    await other.delete(paths[510]!)
    await client.sync()
    const { patient } = client
    const multiRead = patient.multiRead.bind(patient)
    let requests = 0
    patient.multiRead = ((reads: []) =>
      ++requests === 2
        ? Promise.reject(new Error('refused'))
        : multiRead(reads)) as typeof multiRead
    const reader = client.access.bulkReader()
    const czxids = new Map<string, number | undefined>()
    const read = async (path: string) =>
      reader.withStat(path, (stat) => void czxids.set(path, stat?.czxid))
    for (const slice of [paths.slice(0, 500), paths.slice(500)]) await Promise.all(slice.map(read))
    t.is(czxids.size, paths.length)
    t.true(paths.every((path) => czxids.get(path) === other.existsSync(path)?.czxid))
    t.is(requests, bytes > 10 ? 0 : 3)
  })
}

test('a client that is loading a long queue counts it without a second listing', async (t) => {
  const { client, other, machine } = await simulated(t, { size: 1 })
  const producer = new PersistentQueue(other, '/jobs')
  await Promise.all(Array.from({ length: 3100 }, () => producer.put('')))
  await producer.put('', { delay: 60_000 })
  await (await producer.takeLocked()).bury('bad')
  await producer.takeLocked()
  const index = indexOf(client, '/jobs')
  index.use()
  Object.defineProperty(index, 'hasLoaded', { get: () => false, set() {} })
  await client.patient.sync()
  const received = downloads(machine)
  const counts = await new PersistentQueue(client, '/jobs').counts({ timeout: 5000 })
  t.deepEqual(counts, { waiting: 3098, running: 1, delayed: 1, dead: 1 })
  t.true(received() < 5000)
})

test('a client counts the failed items of a long queue also if a quota leaves them no error records', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  const queue = new Queue(other, '/jobs')
  await Promise.all(
    Array.from({ length: 1010 }, (_, at) => queue.put('', { id: `${at}`, key: `${at % 7}` })),
  )
  await other.setQuota('/jobs', { hardCount: 100_000 })
  const fail = () => world.advance(10).then(() => Promise.reject(new Error('down')))
  queue.consume(fail, { attempts: 2, retryDelay: 60_000 }).catch(() => undefined)
  await world.advance(1000)
  t.like(await new PersistentQueue(client, '/jobs').counts(), { waiting: 1003, delayed: 7 })
})

test('the first failures of many jobs at once need no request for each', async (t) => {
  const { world, client, other } = await simulated(t)
  const queue = new PersistentQueue(client, '/jobs')
  await Promise.all(Array.from({ length: 40 }, () => queue.put('')))
  const failing = world.advance(2000).then(() => other.scope.state.lastZxid)
  const fail = () => failing.then(() => Promise.reject(new Error('down')))
  queue.consume(fail, { attempts: 2, retryDelay: 60_000, concurrency: 40 }).catch(() => undefined)
  const before = await failing
  await world.advance(2000)
  t.like(await queue.counts(), { delayed: 40 })
  t.true(other.scope.state.lastZxid - before < 20)
})

for (const call of ['clear', 'retryAll']) {
  test(`${call} begins no write after its timeout, and does not claim to have written nothing`, async (t) => {
    const { world, client, other, machine } = await simulated(t, { size: 1 })
    const [queue, far] = [new PersistentQueue(other, '/jobs'), new PersistentQueue(client, '/jobs')]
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
  const queue = new PersistentQueue((await simulated(t, { size: 1 })).other, '/jobs')
  await Promise.all(Array.from({ length: 210 }, () => queue.put('')))
  const stop = new AbortController()
  const clearing = queue.clear('waiting', { signal: stop.signal, onProgress: () => stop.abort() })
  await t.throwsAsync(clearing, { code: 'OUTCOME_UNKNOWN' })
  t.like(await queue.counts(), { waiting: 10 })
})

test('puts keep their order if another process creates the folder between them', async (t) => {
  const { world, client, other } = await simulated(t)
  await client.patient.create('/jobs')
  const { patient } = client
  const create = patient.create.bind(patient)
  // The first put misses the folder, and each later request finds it.
  patient.create = (async (path: string, data: string, options: object) => {
    if (data !== 'first' || other.existsSync('/jobs/items') !== null) {
      await world.until(() => other.existsSync('/jobs/items') !== null)
      return create(path, data, options)
    }
    const missed: unknown = await create(path, data, options).catch((error: unknown) => error)
    await other.create('/jobs/items')
    throw missed
  }) as typeof create
  const queue = new PersistentQueue(client, '/jobs')
  const paths = await Promise.all(['first', 'second', 'third'].map((data) => queue.put(data)))
  t.deepEqual(paths, paths.toSorted())
})

test('temporary items are taken after the others, in the order of their puts', async (t) => {
  const { client, other } = await simulated(t)
  // The names have the zxids of the producers' keep-alive nodes.
  for (const [name, data] of Object.entries({ '7.1': 'a', '9.1': 'b', '7.2': 'c', '8.1': 'd' }))
    await other.createPath(`/jobs/temporary/item-0100-${name}`, data)
  for (const data of ['x', 'y']) await new PersistentQueue(other, '/jobs').put(data)
  await client.sync()
  const queue = new PersistentQueue(client, '/jobs')
  const taken = await Promise.all(Array.from({ length: 6 }, () => queue.take()))
  t.deepEqual(taken.map(String), ['x', 'y', 'a', 'b', 'c', 'd'])
})

test('idle clients do not all try to lock each new item', async (t) => {
  const [consumers, items] = [10, 20]
  const scene = await simulated(t)
  const { world, other } = scene
  let [attempts, processed] = [0, 0]
  for (let number = 0; number < consumers; number++) {
    const client = await further(scene, `consumer ${number}`)
    const multi = client.patient.multi.bind(client.patient)
    client.patient.multi = (ops) => {
      if (ops[0]?.kind === 'check') attempts += 1
      return multi(ops)
    }
    void new PersistentQueue(client, '/jobs').consume(() => void (processed += 1))
  }
  for (let number = 1; number <= items; number++) {
    await new PersistentQueue(other, '/jobs').put('')
    await world.until(() => processed === number)
  }
  t.true(attempts < (consumers * items) / 2, `${attempts} attempts`)
})

test('a client buries an item on which processes have died, and sweeps the delivery records', async (t) => {
  const { world, client, other } = await simulated(t)
  const path = await new PersistentQueue(other, '/jobs').put('poison')
  const delivery = path.replace('items', 'begun')
  await other.createPath(`${delivery}@1`)
  await other.createPath(`${delivery}@-72057594037927937`, 'alone')
  await other.createPath('/jobs/begun/item-0100-0000000099@1')
  const queue = new PersistentQueue(client, '/jobs')
  void queue.consume(() => t.fail('the item was processed'), { attempts: 3, deaths: 2 })
  await world.until(() => other.existsSync('/jobs/begun')?.numChildren === 0)
  t.like(await queue.deadLetters(), [{ error: '2 processes have died while processing this item' }])
})

test("near the end of Apache's sequence numbers, a client puts temporary items", async (t) => {
  const { client, other } = await simulated(t, { size: 1 })
  await other.createPath('/jobs/items')
  const { patient } = client
  const create = patient.create.bind(patient)
  Object.defineProperty(patient, 'origin', { value: { ...client.origin, isZooKeeper: () => true } })
  patient.create = (async (path: string, data: string, options: object) =>
    (await create(path, data, options)).replace(/\d{10}$/, '2100000000')) as typeof create
  const queue = new PersistentQueue(client, '/jobs')
  t.regex(await queue.put('a'), /^\/jobs\/items\//)
  t.regex(await queue.put('b'), /^\/jobs\/temporary\//)
  t.deepEqual([await queue.take(), await queue.take()].map(String), ['a', 'b'])
})
