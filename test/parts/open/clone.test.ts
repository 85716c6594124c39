// The option `clone` gives each read, listener and update its own mutable copy of a value.
import { runInThisContext } from 'node:vm'
import test from 'ava'
import { open } from '../../../lib/index.js'
import { Store } from '../../../lib/recipes/index.js'
import { inBoth, services } from './support.js'

interface Cart {
  items: string[]
}

const cart = (): Cart => ({ items: ['tea'] })

inBoth(test, 'with `clone`, a change to a read value reaches nobody else', async (t, { one }) => {
  const defaults = cart()
  for (const validate of [undefined, (): Cart => ({ ...defaults })]) {
    const name = validate ? 'checked' : 'plain'
    const store = one.store<Cart>(name, { clone: true, validate })
    const recipe = new Store<Cart>(one.zk, store.path, { clone: true, validate })
    const settings = await one.settings<Cart>(name, { initial: cart(), clone: true, validate })
    await store.set('k', cart())
    t.true(Object.isFrozen(new Store(one.zk, store.path).get('k')))
    const reads = [
      () => store.get('k'),
      async () => (await store.entry('k'))?.value,
      async () => (await store.entries())[0]?.[1],
      () => recipe.get('k'),
      () => settings.value,
      () => settings.update((value) => value),
    ]
    for (const read of [...reads, ...reads]) t.is((await read())?.items.push('milk'), 2)
  }
})

inBoth(test, 'with `clone`, each listener gets its own copy', async (t, { one, world }) => {
  const store = one.store<Cart>('s', { clone: true })
  const settings = await one.settings('s', { initial: { items: [''] }, clone: true })
  const lengths: number[] = []
  const add = (value?: Cart): unknown => lengths.push(value!.items.push('milk'))
  for (const key of [undefined, undefined, 'k', 'k']) {
    store.onChange(({ value }) => add(value), { key })
    settings.onChange(add)
  }
  await Promise.all([store.set('k', cart()), settings.set(cart())])
  await world.advance(100)
  t.is(lengths.join(''), '22222222')
})

inBoth(test, 'with `clone`, a sloppy update runs once and loses nothing', async (t, { one }) => {
  const updateTwice = runInThisContext(`async (object, ...args) => {
    let runs = 0
    await object.update(...args, (value) => (runs++, value))
    const result = await object.update(...args, (value) => (value.n++, { ...value, runs: ++runs }))
    return result
  }`) as (object: object, ...args: string[]) => Promise<unknown>
  for (const store of [one.store('s', { clone: true }), new Store(one.zk, '/s', { clone: true })]) {
    await store.set('k', { n: 1 })
    await updateTwice(store, 'k')
    t.deepEqual(await store.get('k'), { n: 2, runs: 2 })
  }
  const settings = await one.settings('s', { initial: { n: 1 }, clone: true })
  t.deepEqual(await updateTwice(settings), { n: 2, runs: 2 })
})

inBoth(
  test,
  'with `clone`, `preserve` and invalid values work alike',
  async (t, { one, two, errors }) => {
    const validate = (value: unknown): Cart => ({ items: (value as Cart).items })
    const store = one.store('s', { validate, preserve: true, clone: true })
    await two.store('s').set('k', { ...cart(), newer: true })
    await store.update('k', (value) => (value!.items.push('milk'), value))
    t.deepEqual(await two.store('s').get('k'), { items: ['tea', 'milk'], newer: true })
    await two.store('s').set('k', null)
    t.deepEqual([await store.get('k'), await store.has('k'), errors.length], [undefined, false, 1])
  },
)

test('cloned settings have their own class instances, and keep a value that was valid', async (t) => {
  const { one } = await services(t, 'replicas')
  let isValid = true
  const validate = (value: unknown): Date | false => isValid && new Date(value as number)
  const settings = await one.settings<unknown>('s', { initial: 5, validate, clone: true })
  t.not(settings.value, settings.value)
  isValid = false
  t.deepEqual(settings.value, new Date(5))
})

test('`clone` of open is a default, and must be a boolean', async (t) => {
  const { one } = await services(t, 'replicas', { clone: true })
  await one.store('s').set('k', cart())
  for (const clone of [undefined, false]) {
    const { value } = await one.settings('s', { initial: cart(), clone })
    for (const each of [value, await one.store('s', { clone }).get('k')])
      t.is(Object.isFrozen(each), clone === false)
  }
  const [clone, refusal] = ['yes' as never, { code: 'BAD_ARGUMENTS', message: /'clone'/ }]
  t.throws(() => one.store('s', { clone }), refusal)
  await t.throwsAsync(one.settings('t', { initial: 0, clone }), refusal)
  await t.throwsAsync(open({ session: one.zk, clone }), refusal)
})
