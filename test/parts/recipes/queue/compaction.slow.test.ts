// What a queue keeps in its znodes, and jobs that run while its log is compacted.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { namesIn, watchesOf } from '../support.js'
import { PATH, UNUSED_MS, holdUp, inBoth, queueOf, segmentsIn, valuesIn, work } from './support.js'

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

inBoth('the values of jobs that were put one at a time share a segment', async (t, scene) => {
  const { world, queue } = scene
  const values = Array.from({ length: 20 }, (_, at) => `value ${at}`)
  for (const value of values) await queue.put(value)
  await world.advance(10_000)
  await queue.pause()
  work(queue)
  await world.advance(10_000)
  t.is(segmentsIn(scene).length, 1)
  t.deepEqual(await valuesIn(queue, 'waiting'), values)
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

inBoth('an emptied queue leaves no znode and no watch', async (t, { world, queue, other }) => {
  const watches = watchesOf(other)
  await queue.put('a')
  const worker = work(queue)
  await world.until(() => worker.runs.length === 1)
  await worker.stop()
  await world.advance(120_000)
  t.deepEqual(namesIn(other, PATH), [])
  t.is(watchesOf(other), watches)
})

test('many queues that were used once leave no znode and no watch', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  const use = async (at: number): Promise<void> => {
    await new Queue(client, `/users/${at}`).put('', { id: 'a', key: 'k' })
    await new Queue(other, `/users/${at}`).take()
  }
  await Promise.all(Array.from({ length: 20 }, (_, at) => use(at)))
  await world.advance(UNUSED_MS)
  t.deepEqual([namesIn(other, '/users'), watchesOf(other)], [[], 0])
})

inBoth('a queue at the root deletes no znode of others', async (t, { world, session, zk }) => {
  const names = ['segment-1', 'segment-of-users']
  for (const name of names) await zk.create(`/${name}`)
  const queue = new Queue(session, '/')
  await queue.put('mine')
  t.is(String(await queue.take()), 'mine')
  await world.advance(20_000)
  t.deepEqual(
    namesIn(zk, '/').filter((name) => name.startsWith('segment-')),
    names,
  )
})
