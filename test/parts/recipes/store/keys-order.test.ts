// The writes of a `Store` have their place among the other writes of their session.
import test from 'ava'
import { join } from '../../../../lib/index.js'
import { Store, Topic } from '../../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../../support.js'
import { namesIn, scene } from '../support.js'

test('no message and no znode write overtakes an unawaited set', async (t) => {
  const { world, sessions } = await scene(t)
  const [writer, reader] = sessions
  const [store, topic] = [new Store(writer, '/s'), new Topic(writer, '/t')]
  await Promise.all([writer.create('/z'), topic.publish(0)])
  await reader.sync()
  const seen: string[] = []
  new Store(reader, '/s').on('change', () => seen.push('set'))
  for (const path of ['/z', '/t/topic-messages'])
    await reader.addWatch(path, 'persistent', () => seen.push(path.slice(1, 2)))
  for (let round = 0; round < 3; round++) {
    void topic.publish(1)
    void store.set('k', 2 * round)
    void topic.publish(2)
    void store.set('k', 2 * round + 1)
    void writer.setData('/z', '')
    await Promise.resolve()
  }
  await store.clear()
  await reader.sync()
  t.is(seen.join(' '), `${'t set t set z '.repeat(3)}set`)
  await world.advance(15_000)
  t.deepEqual(namesIn(reader, '/s'), [])
})

test('batches that find their path deleted keep their order', async (t) => {
  const { sessions } = await scene(t)
  const [zk] = sessions
  const store = new Store(zk, '/s')
  await zk.create('/s')
  void zk.delete('/s')
  const first = store.set('k', 1).catch(() => false)
  void zk.create('/s')
  await Promise.all([first, store.set('k', 2), zk.sync()])
  t.is(store.get('k'), 2)
})

test.serial('batches that are in flight count towards the share of a store', async (t) => {
  await using zk = await join({ dir: temporaryDirectory(t), maxStateBytes: 3_000_000 })
  const store = new Store(zk, '/s')
  const calls = Array.from({ length: 10 }, (_, n) => [
    store.set(`k${n}`, 'x'.repeat(200_000)),
    zk.sync(),
  ])
  await Promise.allSettled(calls.flat())
  t.is(store.size, 3)
})
