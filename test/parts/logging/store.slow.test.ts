// The debug log of stores, topics and `open`.
import test from 'ava'
import { inBoth } from '../open/support.js'
import { logged } from './support.js'

inBoth(test.serial, 'a store logs counts, but no keys or values', async (t, { world, one }) => {
  const lines = logged(t)
  const [cache, full] = [
    one.store('cache', { maxKeys: 1, evict: true }),
    one.store('full', { maxKeys: 1 }),
  ]
  await Promise.all([cache.set('secret 1', 'secret'), cache.set('secret 2', 'secret')])
  await full.set('secret 1', 'secret')
  await t.throwsAsync(full.set('secret 2', 'secret'))
  const limit = one.limit('logins', { limit: 1, interval: 1000 })
  for (let n = 0; n < 2; n++) await limit.consume('secret')
  await world.advance(7000)
  const text = lines.join('\n')
  t.regex(text, /cache: wrote store-batch-0+ \(calls: 2,/)
  t.regex(text, /cache: .*\(evicted: 1, left: 1\)/)
  t.regex(text, /cache: compacted .*keys: 1/)
  t.regex(text, /full: refuses a write: 'maxKeys' is 1/)
  t.regex(text, /logins: refuses a key for \d+ ms/)
  t.notRegex(text, /secret|vivarium:unexpected/)
})

inBoth(
  test.serial,
  'a store logs once who blocks its compaction',
  async (t, { world, one, zk }) => {
    const lines = logged(t, 'vivarium:store')
    await one.store('s').set('key', 1)
    await zk.create('/stores/s/store-compacting', '', { ephemeral: true })
    await world.advance(9000)
    t.is(lines.filter((line) => line.endsWith(`held by session ${zk.id}`)).length, 1)
  },
)

inBoth(test.serial, 'a store logs why its compaction is refused', async (t, { world, one, zk }) => {
  const lines = logged(t, 'vivarium:store')
  await one.store('s').set('key', 1)
  await zk.setQuota('/stores', { hardCount: 3 })
  await world.advance(7000)
  t.regex(lines.join('\n'), /stores\/s: compaction failed.*QUOTA_EXCEEDED.*quota/)
  if (one.zk.hasWholeTree) t.regex(lines.join('\n'), /quota of \/stores,/)
})

inBoth(
  test.serial,
  'a topic logs a gap, but no messages',
  async (t, { world, one, zk, errors }) => {
    const lines = logged(t)
    await one
      .topic('news')
      .subscribe(() => undefined)
      .ready()
    await one.topic('news').publish('secret')
    await zk.setData('/topics/news/topic-messages', 'secret')
    await world.until(() => errors.length > 0)
    const text = lines.join('\n')
    t.regex(text, /news: a subscriber may have missed messages, because a line was neither/)
    t.regex(text, /topic news: reports MESSAGES_MISSED/)
    t.notRegex(text, /secret|vivarium:unexpected/)
  },
)
