// An update may change its argument, and its function runs once for each attempt.
import { runInThisContext } from 'node:vm'
import test from 'ava'
import { DELETE } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { Config, Store } from '../../../lib/recipes/index.js'
import { schema, withVoters } from './support.js'

const inBoth = withVoters(1)

interface User {
  credits: number
  tags: { name: string }[]
}

const user = (): User => ({ credits: 10, tags: [{ name: 'new' }] })
const CHANGED = { credits: 9, tags: [{ name: 'old' }, { name: 'paid' }] }
const same = (value: unknown): User => value as User

function change(given: User | undefined): User {
  given!.credits -= 1
  given!.tags[0]!.name = 'old'
  given!.tags.push({ name: 'paid' })
  return given!
}

/** Calls a method from code that is not in strict mode. */
const callSloppy = runInThisContext('(object, method, ...args) => object[method](...args)') as (
  object: object,
  method: string,
  ...args: unknown[]
) => Promise<unknown>

inBoth(test, 'update stores the changes to its argument', async (t, { one }) => {
  const stores = [one.store<User>('plain'), one.store('checked', { validate: schema(same) })]
  for (const store of [...stores, new Store<User>(one.zk, '/store')]) {
    await store.set('ann', user())
    const before = await store.get('ann')
    t.deepEqual(await store.update('ann', change), CHANGED)
    t.deepEqual([before, await store.get('ann')], [user(), CHANGED])
  }
  const initial = user()
  const config = new Config(one.zk, '/config', { initial: user(), validate: schema(same) })
  for (const each of [await one.settings('s', { initial }), config]) {
    t.deepEqual(await each.update(change), CHANGED)
    t.like(await each.update(change), { credits: 8 })
  }
  t.deepEqual(initial, user())
})

inBoth(test, 'a getter from `validate` follows a change in an update', async (t, { one }) => {
  const validate = (value: unknown) => ({
    net: (value as { net: number }).net,
    get gross(): number {
      return 2 * this.net
    },
  })
  const store = new Store(one.zk, '/store', { validate: schema(validate) })
  await store.set('k', validate({ net: 1 }))
  await store.update('k', (value) => Object.assign(value!, { net: 2 }))
  t.deepEqual(new Store(one.zk, '/store').get('k'), { net: 2, gross: 4 })
})

inBoth(test, 'a repeated or failed update leaves no change behind', async (t, { one, two }) => {
  const validate = (value: unknown): User => structuredClone(value) as User
  const store = one.store('s', { validate: schema(validate) })
  await store.set('ann', user())
  await t.throwsAsync(
    store.update('ann', (value) => Promise.reject(new Error(`${change(value).credits}`))),
  )
  t.deepEqual(await store.get('ann'), user())
  let runs = 0
  await store.update('ann', async (value) => {
    if (++runs === 1) await two.store('s').set('ann', user())
    return change(value)
  })
  t.deepEqual(await store.get('ann'), CHANGED)
})

inBoth(test, 'an update that returns its unchanged argument writes it', async (t, { one }) => {
  const store = one.store<unknown>('s')
  await store.set('k', JSON.parse('{"__proto__":{"a":null},"list":[[],0]}'))
  const before = await store.entry('k')
  t.deepEqual(await store.update('k', (value) => value), before?.value)
  const after = await store.entry('k')
  t.is(JSON.stringify(after?.value), JSON.stringify(before?.value))
  t.not(after?.version, before?.version)
})

inBoth(
  test,
  'a change to the argument keeps the fields that `validate` hides',
  async (t, { one, two }) => {
    const validate = (value: unknown): { n: number } => ({ n: (value as { n: number }).n })
    await two.store('s').set('k', { n: 1, newer: true })
    await one
      .store('s', { validate: schema(validate) })
      .update('k', (value) => Object.assign(value!, { n: 2 }))
    t.deepEqual(await two.store('s').get('k'), { n: 2, newer: true })
  },
)

/** The four classes that have `update`, each with the value of `user()`. */
async function updaters(one: Shared) {
  const [shared, store] = [one.store<User>('s'), new Store<User>(one.zk, '/store')]
  const settings = await one.settings('s', { initial: user() })
  const config = new Config(one.zk, '/config', { validate: schema(same) })
  await Promise.all([shared.set('k', user()), store.set('k', user()), config.set(user())])
  return [
    { object: shared, args: ['k'], read: async () => (await shared.get('k'))! },
    { object: store, args: ['k'], read: async () => store.get('k')! },
    { object: settings, args: [], read: async () => settings.value },
    { object: config, args: [], read: () => config.ready() },
  ]
}

const callStrict: typeof callSloppy = (object, method, ...args) =>
  Reflect.apply(Reflect.get(object, method), object, args)

for (const [mode, call] of [
  ['strict', callStrict],
  ['sloppy', callSloppy],
] as const) {
  inBoth(test, `an update in ${mode} mode runs once`, async (t, { one }) => {
    for (const { object, args, read } of await updaters(one)) {
      let runs = 0
      for (const each of [same, change])
        await call(object, 'update', ...args, (value: User) => (runs++, each(value)))
      t.deepEqual([runs, await read()], [2, CHANGED])
    }
  })
}

inBoth(test, 'an update stores assignments in sloppy mode', async (t, { one }) => {
  const changes = runInThisContext(`[
    (user) => (user.credits--, user),
    async (user) => (await null, user.credits--, { ...user }),
    (user) => (user.credits--, user.tags.push({ name: 'paid' }), user),
  ]`) as unknown[]
  for (const { object, args, read } of await updaters(one)) {
    for (const each of changes) await callSloppy(object, 'update', ...args, each)
    t.deepEqual(await read(), { credits: 7, tags: [{ name: 'new' }, { name: 'paid' }] })
  }
})

inBoth(test, 'a TypeError does not repeat an update', async (t, { one }) => {
  for (const { object, args } of await updaters(one)) {
    let runs = 0
    const failing = (value: User) => (runs++, value.tags[1]!.name)
    await t.throwsAsync(callStrict(object, 'update', ...args, failing), { name: 'TypeError' })
    t.is(runs, 1)
  }
})

inBoth(test, 'an update without a result is refused, and changes nothing', async (t, { one }) => {
  const refusal = { code: 'BAD_ARGUMENTS', message: /its function has returned undefined/ }
  for (const { object, args, read } of await updaters(one)) {
    for (const forget of [(value: User) => void change(value), async () => undefined])
      await t.throwsAsync(callStrict(object, 'update', ...args, forget), refusal)
    t.deepEqual(await read(), user())
  }
})

inBoth(test, 'DELETE deletes a key, and is refused where there are no keys', async (t, { one }) => {
  for (const { object, args, read } of await updaters(one)) {
    const deleting = callStrict(object, 'update', ...args, () => DELETE)
    await (args.length > 0 ? deleting : t.throwsAsync(deleting, { code: 'BAD_ARGUMENTS' }))
    t.deepEqual<unknown, unknown>(await read(), args.length > 0 ? undefined : user())
  }
  const store = one.store<number>('n', { validate: (value) => typeof value === 'number' })
  await store.set('k', 2)
  const take = (): Promise<number | undefined> =>
    store.update('k', async (left = 0) => (left > 1 ? left - 1 : DELETE))
  t.deepEqual([await take(), await take(), await take()], [1, undefined, undefined])
  t.is<undefined, undefined>(await store.update('k', () => DELETE), undefined)
})
