// A store's `onChange` with the option `key`.
import test from 'ava'
import { inBoth, services } from './support.js'

inBoth(
  test,
  'a listener of one key gets its changes until it stops',
  async (t, { one, two, world }) => {
    const [store, writer] = [one.store<number>('s'), two.store('s')]
    const seen: string[] = []
    const listen = (name: string, key?: string) =>
      store.onChange(({ previous, value }) => seen.push(`${name}: ${previous} ${value}`), { key })
    const [first, second] = [listen('first', ''), listen('second', '')]
    await Promise.all([listen('all').stop(), listen('other', 'other').stop(), store.keys()])
    await Promise.all([writer.set('', 1), writer.set('other', 1)])
    await world.advance(100)
    await first.stop()
    await writer.set('', 2, { ttl: 500 })
    await world.advance(5000)
    await second.stop()
    await store.set('', 3)
    t.deepEqual(seen, [
      'first: undefined 1',
      'second: undefined 1',
      'second: 1 2',
      'second: 2 undefined',
    ])
  },
)

inBoth(test, 'a listener of one key decodes no other key', async (t, { one, two, world }) => {
  const decoded: unknown[] = []
  const store = one.store('s', { validate: (value) => decoded.push(value) > 0 })
  store.onChange(() => undefined, { key: 'mine' })
  await store.keys()
  for (const key of ['other', 'mine']) await two.store('s').set(key, key)
  await world.advance(100)
  t.deepEqual(decoded, ['mine'])
})

test('onChange refuses an invalid key and an unknown option', async (t) => {
  const { one } = await services(t, 'replicas')
  for (const options of ['k', { key: 1 }, { key: 'k'.repeat(1025) }, { keys: ['k'] }])
    t.throws(() => one.store('s').onChange(() => undefined, options as never), {
      code: 'BAD_ARGUMENTS',
    })
})
