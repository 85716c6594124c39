// Calls see the earlier writes of all processes, keep their order, and lose no data that `validate`
// hides.
import test from 'ava'
import { Config, ConfigSet, Store } from '../../../lib/recipes/index.js'
import { codeOf } from '../recipes/support.js'
import { inBoth, schema, services } from './support.js'

interface Cart {
  readonly n: number
  readonly items: readonly { readonly id: string }[]
}

/** The schema of an older version of the program. It knows no notes, and no negative `n`. */
function older(value: unknown): Cart {
  const { n, items } = value as Cart
  if (n < 0) throw Object.assign(new Error('negative'), { code: 'BAD_DATA' })
  return { n, items: items.map(({ id }) => ({ id })) }
}

const [A, B] = [
  { id: 'a', note: 'first' },
  { id: 'b', note: 'second' },
]
const NEWER = { n: 1, note: 'gift', items: [A, B] }
const EMPTY: Cart = { n: 0, items: [] }

inBoth(test, 'update sees the resolved write of another process', async (t, { one, two }) => {
  for (let n = 0; n < 20; n++) {
    const [writer, reader] = n % 2 === 0 ? [one, two] : [two, one]
    await writer.store('s').set('k', n)
    await reader.store('s').update('k', (value) => t.is(value, n))
  }
})

inBoth(test, 'the first writes to a name keep their order', async (t, { world, one }) => {
  for (let pauseMs = 0; pauseMs < 10; pauseMs++) {
    const inRow = async <T>(write: (n: number) => Promise<T>): Promise<T[]> => {
      const writes = [write(0), write(1)]
      for (let n = 2; n < 6; n++) {
        await world.advance(pauseMs)
        writes.push(write(n))
      }
      return Promise.all(writes)
    }
    const config = new Config(one.zk, `/${pauseMs}/config`, { validate: schema(Number) })
    t.deepEqual(await inRow((n) => config.set(n)), [0, 1, 2, 3, 4, 5])
    const settings = await one.settings(`${pauseMs}`, { initial: '' })
    await inRow((n) => settings.update((text) => text + n))
    t.is(settings.value, '012345')
    for (const ready of [false, true]) {
      const set = new ConfigSet(one.zk, `/${pauseMs}/${ready}`, { ready })
      await inRow((n) => (ready && n % 2 === 1 ? set.replace({ n }) : set.change({ n })))
      t.deepEqual(await set.ready(), { n: 5 })
    }
  }
})

inBoth(test, 'a repeated set does not undo a later one', async (t, { world, one, zk }) => {
  for (let pauseMs = 0; pauseMs < 5; pauseMs++) {
    const config = new Config(one.zk, `/${pauseMs}/c`, { validate: schema(Number) })
    const writes = [
      config.set(1),
      one.zk.create(`/${pauseMs}`),
      one.zk.create(config.path, '0'),
      config.set(2),
    ]
    await world.advance(pauseMs)
    await Promise.all([...writes, config.update((n) => n * 10)])
    await zk.sync()
    t.is(String(zk.getDataSync(config.path).data), '20')
  }
})

inBoth(test, 'the first set of settings comes before the next request', async (t, { one }) => {
  const settings = await one.settings('s', { initial: 0 })
  await Promise.all([settings.set(1), one.zk.setData(settings.path, '2')])
  t.is(await settings.update((n) => n), 2)
})

inBoth(test, 'update keeps hidden data or rejects', async (t, { one, two }) => {
  const options = { validate: schema(older) }
  const store = one.store('s', options)
  const settings = await one.settings('s', { ...options, initial: EMPTY })
  const config = new Config(one.zk, settings.path, { validate: schema(older) })
  const whole = new Config(two.zk, settings.path, { validate: () => true })
  const rows: [stored: object, change: (cart: Cart) => Cart, result?: object][] = [
    [NEWER, ({ items }) => ({ n: 2, items }), { ...NEWER, n: 2 }],
    [NEWER, ({ n, items }) => ({ n, items: items.slice(1) }), { ...NEWER, items: [B] }],
    [
      NEWER,
      ({ n, items }) => ({ n, items: [{ id: 'c' }, ...items.toReversed()] }),
      { ...NEWER, items: [{ id: 'c' }, B, A] },
    ],
    [NEWER, ({ n }) => ({ n, items: [{ id: 'c' }, { id: 'b' }] })],
    [{ n: 1, items: [A, { ...B, id: 'a' }] }, ({ n, items }) => ({ n, items: items.slice(1) })],
    [{ ...NEWER, n: -1 }, () => EMPTY],
  ]
  for (const [stored, change, result] of rows) {
    const ended = async (updating: Promise<unknown>): Promise<unknown> =>
      result === undefined ? t.is(await codeOf(updating), 'BAD_DATA') : updating
    await two.store('s').set('k', stored)
    await ended(store.update('k', (cart = EMPTY) => change(cart)))
    t.deepEqual(await two.store('s').get('k'), result ?? stored)
    for (const each of [settings, config.on('invalid', () => undefined)]) {
      await whole.set(stored)
      await ended(each.update(change))
      t.deepEqual(await whole.ready(), result ?? stored)
    }
  }
})

test('a preserved field does not undo the update, and a replaced value stays', async (t) => {
  const { one, two } = await services(t, 'replicas')
  const validate = (value: unknown): object => {
    const { old, name } = value as Record<string, string>
    return { name: old ?? name, theme: 'light' }
  }
  const store = one.store('s', { validate: schema(validate) })
  const rename = (): Promise<object> => store.update('k', (user) => ({ ...user, name: 'bo' }))
  await two.store('s').set('k', { old: 'ann' })
  t.is(await codeOf(rename()), 'BAD_DATA')
  await two.store('s').set('k', { name: 'ann', theme: 'neon' })
  await rename()
  t.deepEqual(await two.store('s').get('k'), { name: 'bo', theme: 'neon' })
})

test('a refinement of zod that throws gives BAD_DATA, unlike an asynchronous one', async (t) => {
  const { one } = await services(t, 'replicas')
  let cause = new Error('Invalid URL')
  const fail = (): never => {
    throw cause
  }
  const likeZod = { '~standard': { validate: async () => fail() }, safeParse: fail }
  await t.throwsAsync(
    one.store('s', { validate: { '~standard': { validate: fail } } }).set('k', 1),
    { is: cause },
  )
  t.like(await t.throwsAsync(one.store('s', { validate: likeZod }).set('k', 1)), {
    code: 'BAD_DATA',
    cause,
  })
  cause = new Error('Encountered Promise during synchronous parse. Use .parseAsync() instead.')
  const store = one.store('s', { validate: likeZod })
  await t.throwsAsync(store.set('k', 1), { message: /must be synchronous/ })
})

inBoth(test, 'changes of a ConfigSet keep their order, and travel together', async (t, { one }) => {
  const { zk } = one
  for (const ready of [false, true]) {
    const set = new ConfigSet(zk, `/${ready}`, { ready })
    const zxidOf = async (name: string): Promise<number> =>
      (await zk.exists(`${set.path}/${name}`))!.mzxid
    for (const a of [0, 0, undefined]) {
      await Promise.all([set.change({ a }), set.change({ a: 1 }), set.change({ b: 1 })])
      t.true((await zxidOf('a')) < (await zxidOf('b')))
    }
    const begunAt = zk.clock.mono()
    await Promise.all(Array.from({ length: 100 }, (_, a) => set.change({ a, [`n${a}`]: a })))
    t.true(zk.clock.mono() - begunAt < 100)
  }
})

test('hidden data is neither lost nor misplaced by a move', async (t) => {
  const { one, two } = await services(t, 'replicas')
  const validate = (value: unknown): object =>
    JSON.parse(JSON.stringify(value).replace('neon', 'light'), (name, field: unknown) =>
      name === 'note' ? undefined : field,
    ) as object
  const store = one.store('s', { validate: schema(validate) })
  type Value = Record<'x' | 'y', object> & { list: object[] }
  const rows: [stored: object, change: (value: Value) => object, result?: object][] = [
    [{ list: [A], x: [] }, ({ list }) => ({ list: [], x: list })],
    [{ list: [A], x: [] }, ({ list }) => ({ list: [], x: [{ ...list[0], n: 1 }] })],
    [{ x: A, y: B }, ({ x, y }) => ({ x: y, y: x })],
    [{ x: A, y: B }, ({ x, y }) => ({ x: { ...y }, y: { ...x } })],
    [{ x: A, y: { id: 'b' } }, ({ y }) => ({ x: y, y })],
    [{ x: A }, ({ x }) => ({ y: x })],
    [{ list: [{ theme: 'neon' }] }, ({ list }) => ({ list: [{ ...list[0], n: 1 }] })],
    [{ x: A, y: B }, ({ y }) => ({ x: { id: 'b' }, y }), { x: { ...A, id: 'b' }, y: B }],
    [{ x: A }, () => ({ y: { id: 'c' } }), { y: { id: 'c' } }],
    [{ x: { n: 1 }, note: 1 }, ({ x }) => ({ y: x }), { y: { n: 1 }, note: 1 }],
  ]
  for (const [stored, change, result] of rows) {
    await two.store('s').set('k', stored)
    const updating = store.update('k', (value) => change(value as Value))
    await (result ? updating : t.throwsAsync(updating, { code: 'BAD_DATA' }))
    t.deepEqual(await two.store('s').get('k'), result ?? stored)
  }
})

inBoth(test, 'later writes of a key stay behind its update', async (t, { world, one }) => {
  const store = one.store<number>('s')
  const double = (): Promise<number> => store.update('k', (n = 1) => 2 * n)
  const rows: [() => Promise<unknown>, number?][] = [
    [() => store.set('k', 5), 5],
    [() => Promise.all([store.add('k'), double(), store.add('k')]), 23],
    [() => store.delete('k')],
    [() => store.clear()],
  ]
  for (let pauseMs = 0; pauseMs < 4; pauseMs++) {
    for (const [write, result] of rows) {
      const updating = double()
      if (pauseMs > 0) await world.advance(pauseMs)
      const [, , value] = await Promise.all([updating, write(), store.get('k')])
      t.deepEqual([value, await store.get('k')], [result, result])
    }
  }
})

inBoth(test, 'the function of an update can wait for a write of its key', async (t, { one }) => {
  const store = one.store<number>('s')
  const first = store.update(
    'k',
    async (n) => {
      if (n === undefined) await Promise.all([store.clear(), store.set('k', 1)])
      return (n ?? 0) + 1
    },
    { timeout: 1000 },
  )
  const begunAt = one.zk.clock.mono()
  t.deepEqual(await Promise.all([first, store.update('k', (n = 0) => 10 * n)]), [2, 20])
  t.true(one.zk.clock.mono() - begunAt < 400)
})

inBoth(test, 'other requests do not make a write overtake an update', async (t, { one }) => {
  for (const store of [one.store<number>('s'), new Store<number>(one.zk, '/s')]) {
    await store.set('k', 1)
    const double = (): Promise<number> => store.update('k', (n = 0) => 2 * n)
    const calls = Promise.all([double(), store.add('k'), double(), store.add('k')])
    await one.topic('t').publish(1)
    t.deepEqual(await calls, [2, 3, 6, 7])
  }
})

inBoth(test, 'a listing shows the updates before it, and none after it', async (t, { one }) => {
  const store = one.store<number>('s')
  const put = (key: string): Promise<number> => store.update(key, () => 1)
  const [, keys] = await Promise.all([
    put('a'),
    store.keys(),
    put('b'),
    store.delete('a'),
    one.zk.sync(),
  ])
  t.deepEqual([keys, await store.keys()], [['a'], ['b']])
})

inBoth(test, 'a set of settings stays behind an update', async (t, { one }) => {
  const settings = await one.settings('s', { initial: 1 })
  for (const change of [(n: number) => 2 * n, async (n: number) => 2 * n]) {
    await settings.set(1)
    const calls = [
      settings.update(change),
      settings.set(5),
      settings.update(change),
      settings.set(7),
    ]
    await one.zk.sync()
    t.deepEqual([...(await Promise.all(calls)), settings.value], [2, undefined, 10, undefined, 7])
  }
})

inBoth(test, 'the function of an update can wait for a set of its settings', async (t, { one }) => {
  const settings = await one.settings('s', { initial: 0 })
  const change = async (n: number): Promise<number> => {
    if (n === 0) await settings.set(5)
    return n + 1
  }
  t.is(await settings.update(change), 6)
})

inBoth(test, 'a write behind an update takes effect at close', async (t, { one, two }) => {
  const store = one.store<number>('s')
  await store.set('k', 0)
  void store.update('k', (value) => value!)
  void store.add('k')
  await one.zk.close()
  t.is(await two.store('s').get('k'), 1)
})
