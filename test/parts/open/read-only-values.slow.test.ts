// Values are frozen. An update may change its argument all the same, and a change that may be lost
// causes a warning.
import { runInThisContext } from 'node:vm'
import test from 'ava'
import { forgetWarnings } from '../../../lib/app/api/warning.js'
import type { Shared } from '../../../lib/index.js'
import { Config, ConfigSet, Store } from '../../../lib/recipes/index.js'
import { warningsLike } from '../../support.js'
import { services, withVoters } from './support.js'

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
  const stores = [one.store<User>('plain'), one.store('checked', { validate: same })]
  for (const store of [...stores, new Store<User>(one.zk, '/store')]) {
    await store.set('ann', user())
    const before = await store.get('ann')
    t.deepEqual(await store.update('ann', change), CHANGED)
    t.deepEqual([before, await store.get('ann')], [user(), CHANGED])
  }
  const initial = user()
  const config = new Config(one.zk, '/config', { initial: user(), validate: same })
  for (const each of [await one.settings('s', { initial }), config]) {
    t.deepEqual(await each.update(change), CHANGED)
    t.like(await each.update(change), { credits: 8 })
  }
  t.deepEqual(initial, user())
})

inBoth(test, 'the first update of a Config gets `initial` itself', async (t, { one }) => {
  const initial = user()
  const config = new Config(one.zk, '/config', { initial, validate: same })
  t.deepEqual(await config.update((value) => (value === initial ? CHANGED : value)), CHANGED)
})

inBoth(test, 'a getter from `validate` follows a change in an update', async (t, { one }) => {
  const validate = (value: unknown) => ({
    net: (value as { net: number }).net,
    get gross(): number {
      return 2 * this.net
    },
  })
  const store = new Store(one.zk, '/store', { validate })
  await store.set('k', validate({ net: 1 }))
  await store.update('k', (value) => Object.assign(value!, { net: 2 }))
  t.deepEqual(new Store(one.zk, '/store').get('k'), { net: 2, gross: 4 })
})

inBoth(
  test.serial,
  'the check of a write-back neither needs nor changes Error.stackTraceLimit',
  async (t, { one }) => {
    forgetWarnings()
    const warnings = warningsLike(t, /stores the same read-only object/)
    const store = new Store(one.zk, '/store')
    await store.set('k', user())
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    const writing = callSloppy(store, 'set', 'k', store.get('k'))
    const limit = Error.stackTraceLimit
    Error.stackTraceLimit = stackTraceLimit
    await writing
    t.deepEqual([limit, (await warnings()).length], [0, 1])
  },
)

inBoth(test, 'a repeated or failed update leaves no change behind', async (t, { one, two }) => {
  const validate = (value: unknown): User => structuredClone(value) as User
  const store = one.store('s', { validate })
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

inBoth(
  test,
  'an update that returns its unchanged argument writes it, and resolves with the frozen value',
  async (t, { one }) => {
    const store = one.store<unknown>('s')
    await store.set('k', JSON.parse('{"__proto__":{"a":null},"list":[[],0]}'))
    const before = await store.entry('k')
    t.is(await store.update('k', (value) => value), before?.value)
    const after = await store.entry('k')
    t.is(JSON.stringify(after?.value), JSON.stringify(before?.value))
    t.not(after?.version, before?.version)
  },
)

inBoth(
  test,
  'a change to the argument keeps the fields that `preserve` protects',
  async (t, { one, two }) => {
    const validate = (value: unknown): { n: number } => ({ n: (value as { n: number }).n })
    await two.store('s').set('k', { n: 1, newer: true })
    await one
      .store('s', { validate, preserve: true })
      .update('k', (value) => Object.assign(value!, { n: 2 }))
    t.deepEqual(await two.store('s').get('k'), { n: 2, newer: true })
  },
)

inBoth(test, 'an update that forgets to return its changes deletes nothing', async (t, { one }) => {
  const store = one.store<User>('s')
  await store.set('ann', user())
  await t.throwsAsync(
    store.update('ann', (value) => void change(value)),
    { name: 'TypeError' },
  )
  t.deepEqual(await store.get('ann'), user())
})

/** The four classes that have `update`, each with the value of `user()`. */
async function updaters(one: Shared) {
  const [shared, store] = [one.store<User>('s'), new Store<User>(one.zk, '/store')]
  const settings = await one.settings('s', { initial: user() })
  const config = new Config(one.zk, '/config', { validate: same })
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
  inBoth(
    test,
    `an update in ${mode} mode runs once, with the parts that were read`,
    async (t, { one }) => {
      for (const { object, args, read } of await updaters(one)) {
        const [tag] = (await read()).tags
        let runs = 0
        await call(object, 'update', ...args, (value: User) => {
          runs += 1
          return { ...value, tags: value.tags.filter((each) => each !== tag) }
        })
        t.deepEqual([runs, await read()], [1, { credits: 10, tags: [] }])
      }
    },
  )

  inBoth(
    test,
    `an update in ${mode} mode can keep the very value that was read`,
    async (t, { one }) => {
      for (const { object, args, read } of await updaters(one)) {
        const seen = await read()
        let runs = 0
        await call(
          object,
          'update',
          ...args,
          (value: User) => (runs++, value === seen ? value : CHANGED),
        )
        t.deepEqual([runs, await read()], [mode === 'strict' ? 1 : 3, user()])
      }
    },
  )
}

inBoth(test, 'an update stores assignments that sloppy mode has ignored', async (t, { one }) => {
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

inBoth(test, 'an ignored assignment in an async function deletes no key', async (t, { one }) => {
  await one.store('s').set('k', { n: 0 })
  const add = runInThisContext('async (v) => (v.n++, v.n ? v : undefined)')
  t.deepEqual(await callSloppy(one.store('s'), 'update', 'k', add), { n: 1 })
})

inBoth(
  test.serial,
  'an ignored assignment deletes no key, and a forgotten result warns',
  async (t, { one }) => {
    forgetWarnings()
    const warnings = warningsLike(t, /although it has changed its argument/)
    const store = one.store('s')
    await store.set('k', { n: 0 })
    await callSloppy(store, 'update', 'k', runInThisContext('(v) => (v.n++, v.n ? v : undefined)'))
    t.deepEqual([await store.get('k'), await warnings()], [{ n: 1 }, []])
    await callSloppy(store, 'update', 'k', runInThisContext('(v) => { v.n-- }'))
    t.deepEqual([(await warnings()).length, await store.keys()], [1, []])
  },
)

inBoth(
  test.serial,
  'with clone, only a deletion that changes its copy warns, and once',
  async (t, { one }) => {
    const store = one.store<{ items: string[] }>('s', { clone: true })
    const forget = (cart?: { items: string[] }): undefined => void cart!.items.push('secret')
    for (const [change, count] of [
      [() => undefined, 0],
      [forget, 1],
      [(cart?: { items: string[] }) => Promise.resolve(cart).then(forget), 1],
    ] as const) {
      forgetWarnings()
      const warnings = warningsLike(t, /although it has changed its argument/)
      for (const key of ['secret 1', 'secret 2']) {
        await store.set(key, { items: [] })
        await store.update<undefined>(key, change)
      }
      t.deepEqual([(await warnings()).length, await store.keys()], [count, []])
      t.notRegex((await warnings()).join(), /secret/)
    }
  },
)

inBoth(test, 'a function that can run only once may return an equal value', async (t, { one }) => {
  await one.store('s').set('k', [1])
  const bodies = ['[1]']
  t.deepEqual(await callSloppy(one.store('s'), 'update', 'k', () => JSON.parse(bodies.pop()!)), [1])
})

inBoth(test, 'a repeat that changes nothing does not undo a deletion', async (t, { one }) => {
  await one.store('s').set('k', [1])
  let runs = 0
  await callSloppy(one.store('s'), 'update', 'k', (value: unknown) => (runs++ ? value : undefined))
  t.false(await one.store('s').has('k'))
})

inBoth(test, 'a repeated update stores the result of its last run', async (t, { one }) => {
  for (const { object, args, read } of await updaters(one)) {
    let runs = 0
    const later = (value: User) => (++runs === 1 ? value : { ...value, credits: runs })
    await callSloppy(object, 'update', ...args, later)
    t.is((await read()).credits, runs)
  }
  const spend = runInThisContext('(user) => (user.credits = 0, user.credits ? user : undefined)')
  await callSloppy(one.store('s'), 'update', 'k', spend)
  t.false(await one.store('s').has('k'))
})

inBoth(test, 'an update may assign the value that a field already has', async (t, { one }) => {
  const assign = (value: User) => Object.assign(value, { credits: 10 })
  for (const { object, args } of await updaters(one))
    t.deepEqual(await callStrict(object, 'update', ...args, assign), user())
})

inBoth(test, 'a value that is frozen in parts is changed once', async (t, { one }) => {
  const store = new Store(one.zk, '/store', { validate: (value) => ({ ...same(value) }) })
  await store.set('k', user())
  t.deepEqual(await store.update('k', change), CHANGED)
})

inBoth(test, 'another TypeError does not repeat an update', async (t, { one }) => {
  for (const { object, args } of await updaters(one)) {
    let runs = 0
    const failing = (value: User) => (runs++, value.tags[1]!.name)
    await t.throwsAsync(callStrict(object, 'update', ...args, failing), { name: 'TypeError' })
    t.is(runs, 1)
  }
})

inBoth(
  test.serial,
  'only code outside strict mode is warned when it writes back what it has read',
  async (t, { one }) => {
    const warnings = warningsLike(t, /stores the same read-only object/)
    const [shared, store] = [one.store('s'), new Store(one.zk, '/store')]
    const settings = await one.settings('s', { initial: user() })
    const config = new Config(one.zk, '/config', { initial: user(), validate: same })
    const set = new ConfigSet(one.zk, '/set', { ready: true })
    await Promise.all([shared.set('k', user()), store.set('k', user()), set.change({ k: user() })])
    const calls: [object, string, () => Promise<unknown[]>][] = [
      [shared, 'set', async () => ['k', await shared.get('k')]],
      [store, 'set', async () => ['k', store.get('k'), { ttl: 86_400_000 }]],
      [settings, 'set', async () => [settings.value]],
      [config, 'set', async () => [await config.ready()]],
      [set, 'change', async () => [{ k: (await set.ready())['k'] }]],
      [set, 'replace', async () => [await set.ready()]],
    ]
    for (const [index, [object, method, read]] of calls.entries()) {
      forgetWarnings()
      await Reflect.apply(Reflect.get(object, method), object, await read())
      await callSloppy(object, method, ...structuredClone(await read()))
      t.is((await warnings()).length, index)
      for (let n = 0; n < 2; n++) await callSloppy(object, method, ...(await read()))
      t.is((await warnings()).length, index + 1)
    }
    forgetWarnings()
    await callSloppy(shared, 'set', 'another', await shared.get('k'))
    await callSloppy(shared, 'set', 'k', Object.freeze(user()))
    t.is((await warnings()).length, calls.length)
    t.is(typeof new Error('a stack').stack, 'string')
  },
)

test("an update recognizes each of the engine's errors for a frozen value", async (t) => {
  const { one } = await services(t, 'replicas', { size: 1 })
  const store = one.store<number[]>('s')
  const edits: ((list: number[]) => unknown)[] = [
    (list) => (list[0] = 3),
    (list) => list.push(3),
    (list) => list.pop(),
    (list) => Object.defineProperty(list, 0, { value: 3 }),
  ]
  for (const edit of edits) {
    const edited = (list: number[] | undefined): number[] => (edit(list!), list!)
    await store.set('k', [1, 2])
    t.deepEqual(await store.update('k', edited), edited([1, 2]))
  }
})
