// `consume` removes an item and takes the next one in one round trip.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { codeOf, scene } from '../support.js'
import { NONE, putMany, queueOf, work } from './support.js'

for (const key of [undefined, 'k'])
  test(`an item ${key ? 'with' : 'without'} a key costs one round trip`, async (t) => {
    const { world, sessions } = await scene(t)
    const zk = sessions.find((_, index) => index + 1 !== world.leader)!
    const queue = new Queue(zk, '/queue')
    const items = Array.from({ length: 40 }, (_, index) => String(index))
    const putAt = world.now
    for (const item of items) await queue.put(item, { key })
    const consumeAt = world.now
    const seen: string[] = []
    const abort = new AbortController()
    const consumer = (data: Buffer): void => {
      if (seen.push(String(data)) === items.length) abort.abort('enough')
    }
    t.is(await codeOf(queue.consume(consumer, { signal: abort.signal })), 'enough')
    t.deepEqual(seen, items)
    t.true(world.now - consumeAt < 1.5 * (consumeAt - putAt))
  })

test('an item begins only when the one before it is gone', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = queueOf(sessions[0])
  await putMany(queue, 3)
  const seen: unknown[] = []
  work(queue, async () => seen.push(await queueOf(sessions[1]).counts()))
  await world.until(() => seen.length === 3)
  t.deepEqual(
    seen,
    [2, 1, 0].map((waiting) => ({ ...NONE, waiting, running: 1 })),
  )
})

for (const options of [{}, { attempts: 2 }]) {
  test(`an urgent item that a consumer puts without waiting comes next, with ${JSON.stringify(options)}`, async (t) => {
    const { world, sessions } = await scene(t)
    const [zk] = sessions
    const queue = new Queue(zk, '/queue')
    for (const item of ['a', 'b', 'c']) await queue.put(item)
    const seen: string[] = []
    const consuming = queue.consume((data, { attempt }) => {
      seen.push(`${String(data)}${attempt}`)
      if (String(data) === 'a') void queue.put('urgent', { priority: 0 })
    }, options)
    await world.advance(200)
    t.deepEqual(seen, ['a1', 'urgent1', 'b1', 'c1'])
    t.deepEqual(await queue.counts(), NONE)
    queue.close()
    t.is(await codeOf(consuming), 'SESSION_CLOSED')
  })
}

test('an item that a consumer requeues without waiting keeps its position', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = queueOf(sessions[0])
  for (const item of 'abc') await queue.put(item)
  const { runs } = work(queue, (_, item) => void (runs.length === 1 && item.requeue()))
  await world.advance(200)
  t.deepEqual(runs, ['a', 'a', 'b', 'c'])
})
