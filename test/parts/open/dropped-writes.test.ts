// A write that nobody awaits is stored, or its failure is reported.
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import type { Session } from '../../../lib/index.js'
import {
  Barrier,
  Config,
  Counter,
  Queue,
  RateLimiter,
  Store,
  Topic,
  requestRun,
} from '../../../lib/recipes/index.js'
import { warningsLike } from '../../support.js'
import { inBoth, services } from './support.js'

inBoth(test, 'close first finishes the writes that were called', async (t, scene) => {
  const { one, two, errors } = scene
  const settings = await one.settings('flags', { initial: 0 })
  for (const to of ['ann', 'bob', 'eve']) void one.queue('mails').put(to)
  void one.store('s').set('a', 1)
  void one.store('s').update('b', async () => 2)
  void settings.update((value) => value + 3)
  await one.close()
  await two.zk.sync()
  const stored = [
    (await two.queue('mails').counts()).waiting,
    await two.store('s').get('a'),
    await two.store('s').get('b'),
    (await two.settings('flags', { initial: 0 })).value,
  ]
  t.deepEqual([stored, errors], [[3, 1, 2, 3], []])
})

inBoth(test, 'a write that never ends does not block close', async (t, { world, one }) => {
  void one.store('s').update('a', () => new Promise<number>(() => undefined))
  await world.advance(100)
  await one.close()
  t.is(one.zk.state, 'closed')
})

inBoth(test, 'onError gets the failure of a write only if nobody awaits it', async (t, scene) => {
  const { world, one, errors } = scene
  await one.close()
  await t.throwsAsync(async () => one.queue('mails').put(1), { code: 'SESSION_CLOSED' })
  t.is(errors.length, 0)
  void one.queue('mails').put(1)
  void one.store('s').set('a', 1)
  void one.topic('news').publish(1)
  void one.limit('api', { limit: 1, interval: 1000 }).reset('ann')
  void one.requestRun('report')
  await world.advance(100)
  t.deepEqual(errors.map((error) => error.split(':')[0]!).sort(), [
    'limit api',
    'queue mails',
    'schedule report',
    'store s',
    'topic news',
  ])
})

inBoth(
  test.serial,
  'a recipe warns of a failed write only if nobody awaits it',
  async (t, scene) => {
    const {
      world,
      one: { zk },
    } = scene
    const config = new Config(zk, '/config', { validate: () => true })
    await zk.close()
    const warnings = warningsLike(t, /nobody awaits/)
    const writes: Record<string, () => Promise<unknown>> = {
      '/barrier': () => new Barrier(zk, '/barrier').close(),
      '/config': () => config.set(1),
      '/counter': () => new Counter(zk, '/counter').add(1),
      '/limit': () => new RateLimiter(zk, '/limit', { limit: 1, interval: 1000 }).consume('ann'),
      '/queue': () => new Queue(zk, '/queue').put('a', { timeout: 1000 }),
      '/schedules/report': () => requestRun(zk, '/schedules/report'),
      '/store': () => new Store(zk, '/store').set('a', 1),
      '/topic': () => new Topic(zk, '/topic').publish(1),
      '/update': () => new Store(zk, '/update').update('a', () => 1),
    }
    for (const write of Object.values(writes)) {
      await t.throwsAsync(async () => write(), { code: 'SESSION_CLOSED' })
      void write()
    }
    void new Queue(zk, '/aborted').put('a', { signal: AbortSignal.abort() })
    await world.advance(100)
    const paths = (await warnings()).map((warning) => /a write to (\S+)/.exec(warning)![1]!)
    t.deepEqual(paths.sort(), Object.keys(writes))
  },
)

inBoth(test, 'close first finishes the writes of adapters', async (t, { one, two }) => {
  const writes = [
    new KeyvStore(one, 'cache').set('a', 'text'),
    new RateLimitStore(one, 'hits').resetAll(),
  ]
  await one.close()
  await Promise.all(writes)
  t.is(await new KeyvStore(two, 'cache').get('a'), 'text')
})

test('closing a replica first finishes the writes of its sessions', async (t) => {
  const { world, one, two } = await services(t, 'replicas')
  void one.store('s').update('a', () => world.advance(100).then(() => 1))
  await (one.zk as Session).replica.close()
  t.is(await two.store('s').get('a'), 1)
})

inBoth(test, 'no job starts while close waits for writes', async (t, { world, one, two }) => {
  const started: unknown[] = []
  one.queue('mails').work((to) => started.push(to))
  await world.advance(100)
  void one.store('s').update('a', () => world.advance(500).then(() => 1))
  await Promise.all([one.close(), two.queue('mails').put('ann')])
  t.deepEqual([started, await two.store('s').get('a')], [[], 1])
})
