// A write that nobody awaits is stored, or its failure is reported.
import test from 'ava'
import { inBoth } from './support.js'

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
  await world.advance(100)
  t.is(errors.length, 3)
})
