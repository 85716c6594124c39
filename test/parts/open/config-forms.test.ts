// A Config stores a form of its value from which `validate` makes the same result for each reader.
import test from 'ava'
import { Config } from '../../../lib/recipes/index.js'
import { inBoth, schema } from './support.js'

inBoth(test, 'a config converts a written value once', async (t, { one }) => {
  const cents = new Config(one.zk, '/cents', {
    validate: schema((n) => 100 * Number(n)),
    initial: 1,
  })
  t.is(await cents.ready(), 100)
  await cents.set(2)
  t.is(cents.value, 200)
  await t.throwsAsync(
    cents.update((n) => n + 1),
    { code: 'BAD_ARGUMENTS', message: /Use set$/ },
  )
})

inBoth(test, 'the validate of a config may return an instance of a class', async (t, { one }) => {
  const validate = (text: unknown): unknown => new URL(String(text))
  const config = new Config(one.zk, '/url', { validate: schema(validate), initial: 'file:///a' })
  t.deepEqual(await config.ready(), new URL('file:///a'))
  await config.set('file:///b')
  t.deepEqual(await config.update((url) => `${String(url)}c`), new URL('file:///bc'))
})

inBoth(test, 'readers share no part of the initial value of a config', async (t, { one }) => {
  const initial = Object.create(null) as Record<string, number>
  const validate = (value: unknown): typeof initial => value as typeof initial
  const config = new Config(one.zk, '/c', { validate: schema(validate), initial })
  const first = await config.update((value) => ((value['n'] = 1), value))
  t.deepEqual([Object.keys(first), Object.keys(initial)], [['n'], []])
})

inBoth(test, 'initial fills the fields that a stored config lacks', async (t, { one, two }) => {
  const initial = { banner: '', limits: { order: 0, refund: 100 } }
  const expected = { banner: '', limits: { order: 1, refund: 100 } }
  await two.zk.create('/c', '{"limits":{"order":1}}')
  const config = new Config<object>(one.zk, '/c', { validate: () => true, initial })
  t.deepEqual(await config.ready(), expected)
  const refusal = { code: 'BAD_ARGUMENTS', message: /lacks the field "limits"/ }
  await t.throwsAsync(config.set({ banner: '' }), refusal)
  await t.throwsAsync(
    config.update(() => ({ banner: '' })),
    refusal,
  )
  t.deepEqual(await config.update((value) => value), expected)
})

inBoth(test, 'the version of an absent config overwrites nothing', async (t, { one, two }) => {
  const absent = new Config(two.zk, '/c', { validate: () => true, initial: 0 })
  await two.zk.sync()
  const { version } = absent
  await one.zk.create('/c', '1')
  await t.throwsAsync(absent.set(2, { version: version! }), { code: 'BAD_ARGUMENTS' })
  t.is(await absent.ready(), 1)
})
