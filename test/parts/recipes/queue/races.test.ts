// `Queue`: calls with ids and keys that meet other calls, and what `cancel` leaves behind.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { simulated } from '../../client/simulated.js'
import { queueOfKind } from './item-kinds.js'

for (const kind of ['replica', 'client']) {
  test(`persistent and temporary puts of one ${kind} keep their order without await`, async (t) => {
    const { client, other } = await simulated(t)
    const session: Coordinator = kind === 'client' ? client : other
    for (const order of ['lt', 'tl', 'tlt', 'ltl', 'Tlt', 'Ltl']) {
      const path = `/${order}`
      const puts = []
      for (const [index, letter] of order.split('').entries()) {
        const queue = queueOfKind(session, path, { temporary: letter.toLowerCase() === 't' })
        puts.push(queue.put(String(index), { key: 'k' }))
        // After a capital letter, one of the two folders is known.
        if (letter < 'a') await puts.at(-1)
      }
      await Promise.all(puts)
      for (const index of puts.keys())
        t.is(String(await new Queue(other, path).take()), String(index), order)
    }
  })
}

test('an item that has failed is not held any more when cancel removes it', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  const queue = new Queue(other, '/jobs')
  await queue.put('a', { id: 'a' })
  let failed: QueueItem<Coordinator> | undefined
  const consumer = (_: Buffer, item: QueueItem<Coordinator>): never => {
    failed = item
    machine.delayMs = { up: 0, down: 1000 }
    throw new Error('bad luck')
  }
  new Queue(client, '/jobs').consume(consumer, { attempts: 2 }).catch(() => undefined)
  await world.until(() => failed !== undefined)
  await world.advance(100)
  t.deepEqual([await queue.cancel('a'), failed?.held], [true, false])
})

test('after a cancel, close leaves no watch', async (t) => {
  const { world, other } = await simulated(t)
  const queue = new Queue(other, '/jobs')
  await queue.put('a', { id: 'a' })
  await queue.cancel('a')
  queue.close()
  await world.advance(100)
  t.is(other.replica.status().watches, 0)
})

test('a producer forgets a delayed item that it has cancelled', async (t) => {
  const { world, machine, client } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  await queue.put('a', { id: 'a', delay: 20_000 })
  await queue.cancel('a')
  await world.advance(10_000)
  let sent = ''
  machine.beforeWrite = (bytes) => (sent += Buffer.from(bytes).toString('latin1'))
  await world.advance(20_000)
  t.false(sent.includes('/jobs'))
})

test('the cancels of a client share round trips, also if the queue has had no consumer', async (t) => {
  const { machine, client } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  const ids = Array.from({ length: 100 }, (_, index) => String(index))
  await Promise.all(ids.map((id) => queue.put('', { id })))
  let chunks = 0
  machine.onWrite = () => (chunks += 1)
  t.true((await Promise.all(ids.map((id) => queue.cancel(id)))).every(Boolean))
  t.true(chunks < ids.length, `${chunks} chunks`)
})

test('cancel removes the delivery record of a process that has died on the item', async (t) => {
  const { world, client, other } = await simulated(t)
  const queue = new Queue(client, '/jobs')
  const name = (await queue.put('a', { id: 'a' }))!.split('/').at(-1)!
  await other.createPath(`/jobs/begun/${name}@1`, '')
  t.true(await queue.cancel('a'))
  await world.advance(100)
  t.deepEqual((await other.getChildren('/jobs/begun')).children, [])
})

test('a distant client takes a job beside urgent puts that cannot run', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  machine.distanceMs = 50
  const queue = new Queue(other, '/jobs')
  await queue.put('head', { key: 'k', delay: 3_600_000 })
  const runs: string[] = []
  void new Queue(client, '/jobs').consume((data) => void runs.push(String(data)))
  for (let round = 0; round < 140; round++) {
    await queue.put('urgent', { key: 'k', priority: 1 })
    if (round === 40) await queue.put('ordinary')
    await world.advance(30)
  }
  t.deepEqual(runs, ['ordinary'])
})
