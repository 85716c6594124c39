// `consume` removes an item and locks the next one in one round trip.
import test from 'ava'
import { acl } from '../../../../lib/index.js'
import { codeOf, namesIn, scene } from '../support.js'
import { PersistentQueue } from './item-kinds.js'

test('an item costs one round trip, and begins only when the one before it is gone', async (t) => {
  const { world, sessions } = await scene(t)
  const zk = sessions.find((_, index) => index + 1 !== world.leader)!
  const queue = new PersistentQueue(zk, '/queue')
  const items = Array.from({ length: 40 }, (_, index) => String(index))
  const putAt = world.now
  for (const item of items) await queue.put(item)
  const consumeAt = world.now
  const seen: string[] = []
  const abort = new AbortController()
  const consumer = (data: Buffer): void => {
    t.is(namesIn(zk, '/queue/items').length, items.length - seen.length)
    if (seen.push(String(data)) === items.length) abort.abort('enough')
  }
  t.is(await codeOf(queue.consume(consumer, { signal: abort.signal })), 'enough')
  t.deepEqual(seen, items)
  t.true(world.now - consumeAt < 1.5 * (consumeAt - putAt))
})

test('if an item cannot be removed, `consume` rejects, and the next item neither begins nor stays locked', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const queue = new PersistentQueue(zk, '/queue')
  for (const item of ['a', 'b']) await queue.put(item)
  await zk.setACL('/queue/items', acl.readOnly)
  const seen: string[] = []
  const consuming = queue.consume((data) => void seen.push(String(data)), { attempts: 2 })
  t.is(await codeOf(consuming), 'NO_AUTH')
  await world.advance(100)
  t.deepEqual([seen, namesIn(zk, '/queue/locks'), namesIn(zk, '/queue/begun')], [['a'], [], []])
})

for (const options of [{}, { attempts: 2 }]) {
  test(`an urgent item that a consumer puts without waiting comes next, with ${JSON.stringify(options)}`, async (t) => {
    const { world, sessions } = await scene(t)
    const [zk] = sessions
    const queue = new PersistentQueue(zk, '/queue')
    for (const item of ['a', 'b', 'c']) await queue.put(item)
    const seen: string[] = []
    const consuming = queue.consume((data, { attempt }) => {
      seen.push(`${String(data)}${attempt}`)
      if (String(data) === 'a') void queue.put('urgent', { priority: 0 })
    }, options)
    await world.advance(200)
    t.deepEqual(seen, ['a1', 'urgent1', 'b1', 'c1'])
    t.deepEqual([namesIn(zk, '/queue/locks'), namesIn(zk, '/queue/begun')], [[], []])
    queue.close()
    t.is(await codeOf(consuming), 'SESSION_CLOSED')
  })
}

test('an item that a consumer requeues without waiting keeps its position', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new PersistentQueue(sessions[0], '/queue')
  for (const item of ['a', 'b', 'c']) await queue.put(item)
  const first = await queue.takeLocked()
  const seen: string[] = []
  void queue.consume((data) => {
    seen.push(String(data))
    void first.requeue()
  })
  await world.advance(200)
  t.deepEqual(seen, ['b', 'a', 'c'])
})
