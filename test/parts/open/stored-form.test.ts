// A write stores the defaults of its schema, and not the fields that the schema strips. Readers of
// settings get missing fields from `initial`.
import test from 'ava'
import type { SharedStore } from '../../../lib/index.js'
import { Config, Store } from '../../../lib/recipes/index.js'
import { storedForm } from '../../../lib/recipes/state/stored-form.js'
import { inBoth, schema } from './support.js'

type Fields = Record<string, unknown>

let ids = 0

inBoth(test, 'each write strips fields and keeps defaults', async (t, { one, two, world }) => {
  const parse = (value: unknown): Fields => {
    const { mail, id = ++ids } = value as Fields
    return { mail, id }
  }
  const [options, body] = [{ validate: schema(parse) }, { mail: 'ann', password: 'secret' }]
  const stored: unknown[] = []
  two.queue('q').work((value) => stored.push(value))
  const subscription = two.topic('t').subscribe((value) => stored.push(value))
  await subscription.ready()
  await one.queue('q', options).put(body)
  await one.topic('t', options).publish(body)
  await one.store('s', options).set('set', body)
  await one.store('s').update('update', () => body)
  await new Store(one.zk, '/stores/s', { validate: schema(parse) }).set('recipe', body)
  const settings = await one.settings('s', { ...options, initial: {} })
  for (const write of [() => settings.set(body), () => settings.update(() => body)]) {
    await write()
    stored.push(JSON.parse(String((await one.zk.getData(settings.path)).data)))
  }
  stored.push(...(await two.store('s').entries()).map(([, value]) => value))
  await world.until(() => stored.length === 7)
  for (const value of stored) t.regex(JSON.stringify(value), /^{"mail":"ann","id":\d+}$/)
})

test('the stored form gives readers the result of one conversion', (t) => {
  class Hidden {
    readonly #value: unknown
    constructor(value: unknown) {
      this.#value = value
    }
    get value(): unknown {
      return this.#value
    }
  }
  const rows: [parse: (value: Fields) => unknown, input: Fields, stored: Fields][] = [
    [({ n, unit = 'c' }) => ({ n: Number(n) * 100, unit }), { n: 2, x: 1 }, { n: 2, unit: 'c' }],
    [({ a, b }) => ({ sum: Number(a) + Number(b) }), { a: 1, b: 2, x: 1 }, { a: 1, b: 2 }],
    [({ a }) => ({ b: a }), { a: { c: [{ d: 1 }] }, x: 1 }, { a: { c: [{ d: 1 }] } }],
    [({ at }) => ({ at: new Date(Number(at)) }), { at: 5, x: 1 }, { at: 5 }],
    [({ to }) => ({ to: new URL(String(to)) }), { to: 'file:///', x: 1 }, { to: 'file:///' }],
    [({ a, b }) => ({ a: new Hidden([a, b]) }), { a: 1, b: 2 }, { a: 1, b: 2 }],
  ]
  for (const [parse, input, stored] of rows)
    t.deepEqual(
      storedForm((value) => parse(value as Fields), input),
      stored,
      String(parse),
    )
})

test('a random default that cannot be stored refuses the write', (t) => {
  const parse = (value: unknown): Fields => ({ key: (value as Fields)['id'] ?? ++ids })
  t.throws(() => storedForm(parse, {}), { code: 'BAD_ARGUMENTS', message: /random default/ })
})

inBoth(test, 'initial fills the fields that stored settings lack', async (t, { one, two }) => {
  const initial = { banner: '', limits: { order: 0, refund: 100 }, list: [1], isOpen: true }
  const expected = { banner: null, limits: { order: 1, refund: 100 }, list: [], isOpen: true }
  for (const validate of [undefined, (value: unknown) => 'isOpen' in (value as Fields)]) {
    const older = await two.settings<Fields>(typeof validate, { initial: {} })
    await older.set({ banner: null, limits: { order: 1 }, list: [] })
    const settings = await one.settings<Fields>(typeof validate, { initial, validate })
    t.deepEqual(settings.value, expected)
    const refusal = { code: 'BAD_ARGUMENTS', message: /lacks the field "limits.order"/ }
    await t.throwsAsync(settings.set({ ...initial, limits: {} }), refusal)
    await t.throwsAsync(
      settings.update((value) => ({ ...value, limits: {} })),
      refusal,
    )
    t.deepEqual(await settings.update((value) => value), expected)
  }
})

inBoth(test, 'a store with validate refuses add, and keeps its value', async (t, { one }) => {
  const store = one.store<number>('s', { validate: (n) => Number(n) >= 0 })
  await store.set('k', 0)
  for (const each of [store, new Store(one.zk, store.path, { validate: schema(Number) })])
    await t.throwsAsync(each.add('k', -1), { code: 'BAD_ARGUMENTS', message: /Use update$/ })
  t.is(await store.get('k'), 0)
})

inBoth(test, 'a field that the schema normalizes does not block an update', async (t, { one }) => {
  const validate = schema((rows: { mail: string; at: Date | string; n: number }[]) =>
    rows.map(({ mail, at, n }) => ({ mail: mail.toLowerCase(), at: new Date(at), n })),
  )
  const store = one.store('s', { validate })
  await store.set('k', [{ mail: 'Ann', at: '1970-01-01', n: 1 }])
  await store.update('k', (rows) => rows!.map((row) => ({ ...row, n: 2 })))
  t.deepEqual(await store.get('k'), [{ mail: 'ann', at: new Date(0), n: 2 }])
})

test('a field that the toJSON of a result omits is stored', (t) => {
  const parse = (value: unknown): unknown => {
    const { name, hash, id = ++ids } = value as Fields
    return Object.create({ toJSON: () => ({ name, id }), hash: () => hash })
  }
  const stored = storedForm(parse, { name: 'ann', hash: 'h', unread: 1 })
  t.regex(JSON.stringify(stored), /^{"name":"ann","hash":"h","id":\d+}$/)
})

/** Makes each run of a schema end in a later millisecond than the one before. */
function awaitNextMillisecond(): void {
  const startMs = Date.now()
  while (Date.now() === startMs);
}

inBoth(test, 'a slow schema is refused like a fast one', async (t, { one }) => {
  const storeWith = (name: string, parse: (value: number) => number): SharedStore<number> => {
    const validate = schema((value: number): number => {
      awaitNextMillisecond()
      return parse(value)
    })
    return one.store(name, { validate })
  }
  const expiries = storeWith('expiries', (delayMs) => Date.now() + delayMs)
  await expiries.set('k', 1000)
  await t.throwsAsync(
    expiries.update('k', (value) => value!),
    { message: /leaves its own result unchanged/ },
  )
  await t.throwsAsync(storeWith('random', () => Math.random()).set('k', 1), {
    message: /gives another result each time/,
  })
})

inBoth(test, 'a schema that reads the clock is never refused', async (t, { one }) => {
  const validate = schema((value: Fields): Fields => {
    awaitNextMillisecond()
    return { n: value['n'], id: value['id'] ?? ++ids, at: Date.now() }
  })
  const store = one.store('s', { validate })
  const settings = await one.settings('s', { validate, initial: { n: 0 } })
  const config = new Config(one.zk, '/c', { validate })
  const body = { n: 1, password: 'secret' }
  await Promise.all([store.set('k', body), settings.set(body), config.set(body)])
  const change = (value?: Fields): Fields => ({ ...value, n: 2 })
  await Promise.all([store.update('k', change), settings.update(change), config.update(change)])
  const stored = [JSON.stringify(new Store(one.zk, store.path).get('k'))]
  for (const { path } of [settings, config]) stored.push(String((await one.zk.getData(path)).data))
  for (const text of stored) t.regex(text, /^{"n":2,"id":\d+}$/)
})

test('a field that a schema with an opaque result does not read refuses the write', (t) => {
  const parse = (value: unknown): unknown => {
    const { user, extra } = value as { user: Fields; extra: unknown }
    const { mail } = user
    return { read: () => [mail, extra] }
  }
  const input = { user: { mail: 'ann' }, extra: { a: 1 } }
  t.deepEqual(storedForm(parse, input), input)
  t.throws(() => storedForm(parse, { ...input, user: { mail: 'ann', password: 'secret' } }), {
    code: 'BAD_ARGUMENTS',
    message: /does not read the field "user.password"/,
  })
})
