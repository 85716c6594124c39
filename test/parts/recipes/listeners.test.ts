/** The ways to stop listening to a recipe, and to stop waiting for one. */
import test from 'ava'
import { Cache, Config, ConfigSet, GroupMembership, Store } from '../../../lib/recipes/index.js'
import { codeOf, scene } from './support.js'
import { schema } from '../../schema.js'

test('a listener that was removed hears nothing more, and the others go on', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const store = new Store(zk, '/store')
  const cache = new Cache(zk, '/cache')
  const config = new Config(zk, '/config', { validate: schema(Number), initial: 0 })
  const set = new ConfigSet(zk, '/set')
  const group = new GroupMembership(zk, '/group')
  const heard: string[] = []
  const removed = (): number => heard.push('removed')
  store
    .on('change', removed)
    .on('change', () => heard.push('store'))
    .off('change', removed)
  cache
    .on('change', removed)
    .on('change', () => heard.push('cache'))
    .off('change', removed)
  config
    .on('change', removed)
    .on('change', () => heard.push('config'))
    .off('change', removed)
  set
    .on('change', removed)
    .on('change', () => heard.push('set'))
    .off('change', removed)
  group
    .on('join', removed)
    .on('join', () => heard.push('group'))
    .off('join', removed)
  await Promise.all([
    store.set('a', 1),
    zk.create('/cache'),
    config.set(1),
    set.change({ a: 1 }),
    group.join({}),
  ])
  await world.advance(100)
  t.deepEqual([...new Set(heard)].toSorted(), ['cache', 'config', 'group', 'set', 'store'])
  const visited: string[] = []
  cache.forEach((_, path) => visited.push(path))
  t.deepEqual(visited, ['/cache'])
})

test('a loop over a configuration can be left while it waits', async (t) => {
  const { sessions } = await scene(t)
  const config = new Config(sessions[0], '/config', { validate: schema(Number), initial: 7 })
  const values = config[Symbol.asyncIterator]()
  t.like(await values.next(), { value: 7 })
  const waiting = values.next()
  await values.return?.()
  t.like(await waiting, { done: true })
})

test('a write to a store that is aborted after it was sent has an unknown outcome', async (t) => {
  const { world, sessions } = await scene(t)
  const store = await new Store(sessions[0], '/store').ready()
  await store.set('a', 1)
  await world.partition([1], [2, 3])
  const stop = new AbortController()
  const writing = codeOf(store.set('a', 2, { signal: stop.signal }))
  await world.advance(1)
  stop.abort()
  t.is(await writing, 'OUTCOME_UNKNOWN')
})
