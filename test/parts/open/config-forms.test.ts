// A Config stores a form of its value from which `validate` makes the same result for each reader.
import test from 'ava'
import { Config } from '../../../lib/recipes/index.js'
import { inBoth } from './support.js'

inBoth(test, 'a config converts a written value once', async (t, { one }) => {
  const cents = new Config(one.zk, '/cents', { validate: (n) => 100 * Number(n), initial: 1 })
  t.is(await cents.ready(), 100)
  await cents.set(2)
  t.is(cents.value, 200)
  t.deepEqual([await cents.update(() => 3), cents.value], [300, 300])
})

inBoth(test, 'the validate of a config may return an instance of a class', async (t, { one }) => {
  const validate = (text: unknown): unknown => new URL(String(text))
  const config = new Config(one.zk, '/url', { validate, initial: 'file:///a' })
  t.deepEqual(await config.ready(), new URL('file:///a'))
  await config.set('file:///b')
  t.deepEqual(await config.update((url) => `${String(url)}c`), new URL('file:///bc'))
})

inBoth(test, 'readers share no part of the initial value of a config', async (t, { one }) => {
  const initial = Object.create(null) as Record<string, number>
  const validate = (value: unknown): typeof initial => value as typeof initial
  const config = new Config(one.zk, '/c', { validate, initial })
  const first = await config.update((value) => ((value['n'] = 1), value))
  t.deepEqual([Object.keys(first), Object.keys(initial)], [['n'], []])
})
