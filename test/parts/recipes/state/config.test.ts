// `Config`: a live value that is validated. `ConfigSet`: several values that change together.
import test from 'ava'
import { Config, ConfigSet } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { codeOf, reasonOf, scene, watchesOf } from '../support.js'
import { schema } from '../../../schema.js'

interface Limits {
  readonly perSecond: number
}

function limits(value: unknown): Limits {
  const isLimits = typeof value === 'object' && value !== null && 'perSecond' in value
  if (isLimits && typeof value.perSecond === 'number') return { perSecond: value.perSecond }
  throw new Error('no limits')
}

test('the first call of `ready` writes the initial value, and all processes see each change', async (t) => {
  const { world, sessions } = await scene(t)
  const make = (index: 0 | 1): Config<Limits> =>
    new Config(sessions[index], '/app/limits', {
      validate: schema(limits),
      initial: { perSecond: 1 },
    })
  const [one, two] = [make(0), make(1)]
  t.is(two.value.perSecond, 1)
  t.is(two.version, undefined)
  t.deepEqual(await Promise.all([one.ready(), two.ready()]), [{ perSecond: 1 }, { perSecond: 1 }])
  const told: unknown[] = []
  two.on('change', (value, version) => told.push([value.perSecond, version]))
  t.is(await one.set({ perSecond: 5 }), 1)
  t.is(one.value.perSecond, 5)
  await world.until(() => two.value.perSecond === 5)
  t.deepEqual(told, [[5, 1]])
  t.is(await codeOf(one.set({ perSecond: 6 }, { version: 0 })), 'BAD_VERSION')
})

test('after an invalid value, the last valid one stays and `invalid` fires', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  const config = new Config(one, '/limits', { validate: schema(limits) })
  t.throws(() => config.value, { code: 'NO_NODE' })
  const ready = config.ready()
  await one.create('/limits', 'nonsense')
  t.throws(() => config.value, { code: 'BAD_DATA' })
  await config.set({ perSecond: 2 })
  t.deepEqual(await ready, { perSecond: 2 })
  const faults: unknown[] = []
  config.on('invalid', (error) => faults.push(error))
  await one.setData('/limits', '{"perSecond":"many"}')
  t.is(config.value.perSecond, 2)
  t.like(faults, [{ message: 'no limits' }])
  t.is(config.fault, faults[0])
  // `update` refuses to replace an invalid value, because it would be lost.
  t.like(await reasonOf(config.update((value) => value)), { message: 'no limits' })
  await one.delete('/limits')
  t.is(config.value.perSecond, 2)
  t.is(faults.length, 2)
  await t.throwsAsync(config.set({ perSecond: 'x' } as unknown as Limits), { message: 'no limits' })
})

test('an invalid value that was stored before is reported at once, with its path and the reason', async (t) => {
  const { sessions } = await scene(t)
  const [one, two] = sessions
  await new Config(one, '/limits', { validate: schema(Number), initial: 1 }).ready()
  const config = new Config(two, '/limits', { validate: schema(limits), initial: { perSecond: 1 } })
  await t.throwsAsync(config.ready(), { code: 'BAD_DATA', message: /\/limits.*no limits/ })
  await one.setData('/limits', '{"perSecond":2}')
  t.deepEqual(await config.ready(), { perSecond: 2 })
})

test.serial('`ready` warns if the process that was writing the values has died', async (t) => {
  const { sessions } = await scene(t)
  const [one, two] = sessions
  await one.createPath('/app/a', '1')
  const warned = new Promise<Error>((resolve) => {
    process.on('warning', (warning) => warning.message.includes('/app/ready') && resolve(warning))
  })
  const ready = new ConfigSet(two, '/app', { ready: true }).ready()
  t.regex((await warned).message, /incomplete/)
  await new ConfigSet(one, '/app', { ready: true }).replace({ a: 2 })
  t.deepEqual(await ready, { a: 2 })
})

test('concurrent updates of several processes all take effect', async (t) => {
  const { sessions } = await scene(t)
  const options = { validate: schema(limits), initial: { perSecond: 0 } }
  const configs = sessions.map((session) => new Config(session, '/limits', options))
  const more = ({ perSecond }: Limits): Limits => ({ perSecond: perSecond + 1 })
  await Promise.all(configs.flatMap((config) => [1, 2, 3, 4].map(() => config.update(more))))
  t.is((await configs[0]!.ready()).perSecond, 12)
})

test('an iterator returns the newest value, and throws the error that ended the session', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const config = new Config(one, '/limits', { validate: schema(limits), initial: { perSecond: 0 } })
  const seen = config[Symbol.asyncIterator]()
  t.is((await seen.next()).value?.perSecond, 0)
  for (const perSecond of [1, 2, 3]) await config.set({ perSecond })
  t.is((await seen.next()).value?.perSecond, 3)
  const next = seen.next()
  await world.expire(one)
  t.is(await codeOf(next), 'SESSION_EXPIRED')
  t.true((await seen.next()).done)
  t.is(config.value.perSecond, 3)
  t.false(config.live)
})

test('no event shows a part of a change', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const writer = new ConfigSet(one, '/app')
  const reader = new ConfigSet(two, '/app')
  const seen = new Set<string>()
  const told: unknown[] = []
  const look = (): void => {
    const { a, b, c } = reader.values ?? {}
    seen.add(JSON.stringify({ a, b, c }))
  }
  // This watch fires before that of the ConfigSet.
  await two.addWatch('/app/b', 'persistent', look)
  await two.addWatch('/app/c', 'persistent', look)
  reader.on('change', (values, names) => told.push([{ ...values }, names.toSorted()]))
  await writer.change({ a: 1, b: 1 })
  await writer.change({ a: undefined, b: 2, c: 2 })
  await reader.ready()
  t.deepEqual([...seen], ['{"a":1,"b":1}', '{"b":2,"c":2}'])
  // Creating the empty path is no change, because there are still no values.
  t.deepEqual(told.slice(-2), [
    [{ a: 1, b: 1 }, ['a', 'b']],
    [{ b: 2, c: 2 }, ['a', 'b', 'c']],
  ])
  t.is(told.length, 2)
  await world.until(() => reader.values?.['b'] === 2)
})

test('with `ready`, values that are written one by one show when they are complete', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const reader = new ConfigSet(two, '/app', { ready: true })
  const first = reader.ready()
  t.is(reader.values, undefined)
  const seen: unknown[] = []
  reader.on('change', (values) => seen.push(values))
  // Writes like a client without multi: in order, without waiting for each answer.
  void one.create('/app')
  void one.create('/app/a', '1')
  void one.create('/app/b', '1')
  await one.create('/app/ready')
  t.deepEqual(await first, { a: 1, b: 1 })
  void one.delete('/app/ready')
  await one.setData('/app/a', '2')
  await two.sync()
  t.deepEqual(reader.values, { a: 1, b: 1 })
  void one.setData('/app/b', '2')
  await one.create('/app/ready')
  await world.until(() => seen.length === 2)
  t.deepEqual(seen, [
    { a: 1, b: 1 },
    { a: 2, b: 2 },
  ])
})

test('`replace` never shows a part of the values, for any number of values and also if its process dies', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const reader = new ConfigSet(two, '/app', { ready: true })
  const all = (n: number): Record<string, number> =>
    Object.fromEntries(Array.from({ length: 1200 }, (_, index) => [`k${index}`, n]))
  const distinct = new Set<string>()
  reader.on('change', (values) => distinct.add([...new Set(Object.values(values))].join()))
  await new ConfigSet(one, '/app', { ready: true }).replace(all(1))
  await reader.ready()
  const dying = new ConfigSet(one, '/app', { ready: true }).replace(all(2)).catch(() => undefined)
  await world.until(() => two.existsSync('/app/ready') === null)
  await world.kill(1)
  await dying
  t.is(reader.values?.['k0'], 1)
  const writer = new ConfigSet(three, '/app', { ready: true })
  t.is(await codeOf(writer.change({ k0: 3 })), 'NO_NODE')
  await writer.replace({ ...all(4), extra: 4 })
  await world.until(() => reader.values?.['extra'] === 4)
  t.deepEqual([...distinct], ['1', '4'])
  await writer.change({ k0: 5 })
  t.is((await reader.ready())['k0'], 5)
})

test('a closed object leaves no watch behind, and invalid names are refused', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  const config = new Config(one, '/a', { validate: schema(limits) })
  const set = new ConfigSet(one, '/b', { ready: true })
  config.close()
  set.close()
  t.is(watchesOf(one), 0)
  const wrong = { code: 'BAD_ARGUMENTS' }
  await t.throwsAsync(set.change({ 'a/b': 1 }), wrong)
  await t.throwsAsync(set.change({ ready: 1 }), wrong)
  await t.throwsAsync(set.change({ a: () => 1 }), wrong)
  await t.throwsAsync(new ConfigSet(one, '/c').replace({}), wrong)
  t.throws(() => new Config(one, '/a', {} as unknown as { validate: () => true }), wrong)
})

test('an aborted `replace` leaves complete values complete, and incomplete values incomplete', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const set = new ConfigSet(one, '/app', { ready: true })
  await set.replace({ a: 1 })
  for (const isComplete of [true, false]) {
    if (!isComplete) await one.delete('/app/ready')
    const aborting = new AbortController()
    await one.exists('/app/writing', { watch: () => aborting.abort() })
    await t.throwsAsync(set.replace({ a: 2 }, { signal: aborting.signal }), { any: true })
    await world.until(() => one.existsSync('/app/writing') === null)
    t.is(one.existsSync('/app/ready') !== null, isComplete)
  }
})

test('a value that JSON cannot express is refused with a code', async (t) => {
  const { sessions } = await scene(t)
  t.is(await codeOf(new ConfigSet(sessions[0], '/app').change({ a: /a/ })), 'BAD_ARGUMENTS')
})

test('an empty znode has no value yet: `ready` waits for one, or writes `initial`', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const validate = (value: unknown): number => (value as { port: number }).port.valueOf()
  await Promise.all([two.create('/later'), two.create('/initial')])
  const waiting = new Config(one, '/later', { validate: schema(validate) }).ready()
  await world.advance(1000)
  await two.setData('/later', '{"port":80}')
  t.is(await waiting, 80)
  const strict = (value: unknown): number => (value as number).valueOf()
  t.is(await new Config(one, '/initial', { validate: schema(strict), initial: 5 }).ready(), 5)
  t.is(one.getDataSync('/initial', { encoding: 'json' }).data, 5)
})

test('ten times the concurrent updates cost ten times the writes', async (t) => {
  const [zk] = (await scene(t)).sessions
  const before = zk.replica.status().lastZxid
  const update = (): Promise<number> =>
    new Config(zk, '/n', { validate: schema(Number), initial: 0 }).update((n) => n + 1)
  t.is(Math.max(...(await Promise.all(Array.from({ length: 40 }, update)))), 40)
  t.true(zk.replica.status().lastZxid - before <= 3 * 40)
})

test('an invalid value without a listener warns once, and the warning does not quote it', async (t) => {
  const [one] = (await scene(t)).sessions
  const warnings = warningsLike(t, /\/unheard/)
  const validate = (value: unknown): number => {
    if (typeof value === 'number') return value
    throw new Error(`${JSON.stringify(value)} is no number`)
  }
  const config = new Config(one, '/unheard', { validate: schema(validate), initial: 1 })
  await config.ready()
  for (const data of ['"secret"', 'secret', '2', 'secret', '3']) await one.setData('/unheard', data)
  config.on('invalid', () => undefined)
  await one.setData('/unheard', 'secret')
  const said = await warnings()
  t.is(said.length, 2)
  t.regex(said.join(), /is invalid.*BAD_DATA/)
  t.notRegex(said.join(), /secret/)
})

test('a ConfigSet warns of the first value that is not JSON', async (t) => {
  const [one] = (await scene(t)).sessions
  const warnings = warningsLike(t, /\/garbled/)
  const set = new ConfigSet(one, '/garbled')
  for (const name of ['a', 'b']) await one.createPath(`/garbled/${name}`, 'secret')
  t.deepEqual(set.values, { a: undefined, b: undefined })
  t.deepEqual(await warnings(), [
    'the value at /garbled/a is not JSON, so the ConfigSet shows undefined',
  ])
})
