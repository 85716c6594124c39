/** The paths and keys that `open` and the adapters store. They must never change. */
import test from 'ava'
import { Hits } from '../../../lib/adapters/hits.js'
import { storedKeyOf } from '../../../lib/adapters/keyv-keys.js'
import { Store } from '../../../lib/recipes/index.js'
import { services } from './support.js'

test('each kind of name has its own top-level znode', async (t) => {
  const { world, one, zk } = await services(t, 'replicas', { size: 1 })
  const name = '日/x'
  await one.queue(name).put(1)
  await one.store(name).set('key', 1)
  await one.topic(name).publish(1)
  await one.limit(name, { limit: 1, interval: 60_000 }).consume('key')
  await (await one.settings(name, { initial: 0 })).set(1)
  await new Hits(one, name, undefined).add('key', 60_000)
  one.schedule(name, '0 0 1 1 *', () => undefined)
  one.singleton(name, () => undefined)
  one.shards(name, 1, () => undefined)
  await world.advance(500)
  const childrenOf = (path: string): string[] => zk.getChildrenSync(path).children.toSorted()
  const found = await one.lock(name, async () => {
    await zk.sync('/')
    return childrenOf('/')
      .filter((root) => root !== 'zookeeper')
      .map((root) => `/${root}/${childrenOf(`/${root}`).join()}`)
  })
  t.deepEqual(found, [
    '/adapters/日%2Fx',
    '/limits/日%2Fx',
    '/locks/日%2Fx',
    '/queues/日%2Fx',
    '/schedules/日%2Fx',
    '/settings/日%2Fx',
    '/shards/日%2Fx',
    '/singletons/日%2Fx',
    '/stores/日%2Fx',
    '/topics/日%2Fx',
  ])
})

test("a rate limit's key is cut and hashed above 200 code units", async (t) => {
  const { zk } = await services(t, 'replicas', { size: 1 })
  const [hits, store] = [new Hits(zk, '/hits', undefined), new Store(zk, '/hits')]
  for (const [key, stored] of [
    ['日'.repeat(200), '日'.repeat(200)],
    ['日'.repeat(201), `${'日'.repeat(200)}RkZZ6hlC2f1y49v9Dgzq7Vr6ZsoSM3JCiFaJBsIEbuQ`],
    ['😀'.repeat(100), '😀'.repeat(100)],
    ['😀'.repeat(101), `${'😀'.repeat(100)}m0-xE1BIeH7MlviXAg7ArBuUSqHQayGH8_gbeMneM6A`],
  ] as const) {
    await hits.add(key, 60_000)
    t.is(await store.get(stored), 1)
  }
})

test("Keyv's key is hashed above 1,024 code units", (t) => {
  for (const [key, stored] of [
    ['#a/b', '#a/b'],
    ['日'.repeat(1024), '日'.repeat(1024)],
    ['日'.repeat(1025), '#OwV7EVto_NQ65FGLeY3dLTcsGmuSgl9DEcobaC_jkeo'],
    ['😀'.repeat(512), '😀'.repeat(512)],
    ['😀'.repeat(513), '#0mF7tXk3F5pTd16bJ7wPHzU-bQFwSxtRAoyzgY5f37w'],
  ] as const)
    t.is(storedKeyOf(key), stored)
})
