// The objects of `open` remember, check and pass on their options.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { getEventListeners } from 'node:events'
import { open } from '../../../lib/index.js'
import type { Session, Shared } from '../../../lib/index.js'
import { NamedObjects } from '../../../lib/open/named-objects.js'
import { RememberedOptions } from '../../../lib/open/remembered-options.js'
import { checkSecondPass } from '../../../lib/recipes/state/stored-form.js'
import { validated } from '../../../lib/recipes/state/validation.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { schema } from './support.js'

const nothing = (): void => undefined

function refuse(): never {
  throw Object.assign(new Error('invalid'), { code: 'BAD_DATA' })
}

async function alone(
  t: ExecutionContext,
): Promise<{ world: Ensemble; shared: Shared<Session>; errors: string[] }> {
  const world = await ensemble({ size: 1, seed: 1 })
  t.teardown(() => world.close())
  const errors: string[] = []
  const session = await world.join(1, { resume: true })
  const shared = await open({
    session,
    connect: undefined,
    onError: (_, { kind, name }) => errors.push(`${kind} ${name}`),
  })
  return { world, shared, errors }
}

type Options = { initial?: unknown; validate?: unknown; consistency?: string }

function namedObjects() {
  return new NamedObjects(
    { initial: true, validate: true, consistency: true },
    (_, options: Options | undefined, check) => ({ object: { options, check } }),
  )
}

test('a name keeps the options of its first use, and a contradiction throws', (t) => {
  const objects = namedObjects()
  const initial = [1]
  const first = objects.get('a', { initial })
  initial.push(2)
  for (const options of [undefined, {}, { initial: [1] }]) t.is(objects.get('a', options), first)
  objects.get('plain', undefined)
  for (const [name, options, message] of [
    ['a', { initial }, /^the first use of "a" had another value of the option 'initial'/],
    ['a', { validate: nothing }, /^the first use of "a" had no option 'validate'/],
    ['plain', { initial }, /^the first use of "plain" had no option 'initial'/],
  ] as const)
    t.throws(() => objects.get(name, options), { code: 'BAD_ARGUMENTS', message })
  t.deepEqual(objects.get('a', undefined).options, { initial: [1] })
})

test('another validator or consistency applies only to the object of its call', (t) => {
  const objects = namedObjects()
  const [refuse, local] = [() => false, { consistency: 'local' }]
  const first = objects.get('a', { initial: 1, validate: () => true })
  const strict = objects.get('a', { validate: refuse })
  t.throws(() => strict.check(0), { code: 'BAD_DATA' })
  t.is(objects.get('a', { validate: refuse }), strict)
  t.like(objects.get('a', local).options, { initial: 1, consistency: 'local' })
  t.is(objects.get('a', local), objects.get('a', local))
  t.is(objects.get('a', undefined), first)
  t.is(first.check(0), 0)
})

test('names that share their options are remembered up to 4 MiB', (t) => {
  const remembered = new RememberedOptions<object>()
  // Each name after the first counts as 2 KiB.
  const nameOf = (at: number): string => String(at).padEnd(974)
  for (let at = 0; at <= 2049; at++) remembered.set(nameOf(at), { text: 'a', options: {} })
  t.deepEqual(
    [remembered.get(nameOf(2048))?.text, remembered.get(nameOf(2049)), remembered.hasForgotten],
    ['a', undefined, true],
  )
})

test('the error of a validator says why, with the first five issues of a schema', (t) => {
  const issues = [
    { message: 'a', path: ['x', { key: 0 }] },
    ...['b', 'c', 'd', 'e', 'f'].map((message) => ({ message })),
  ]
  const error = t.throws(() => validated({ '~standard': { validate: () => ({ issues }) } }, 1))
  t.like(error, {
    code: 'BAD_DATA',
    message: "'validate' refuses the value: x.0: a; b; c; d; e",
    issues,
  })
  t.throws(() => validated(() => false, 1), {
    code: 'BAD_DATA',
    message: "'validate' has returned false",
  })
  const late = { '~standard': { validate: async () => ({ value: 1 }) } }
  const parsing = (result: object): typeof late => Object.assign({ safeParse: () => result }, late)
  t.throws(() => validated(late, 1), {
    code: 'BAD_ARGUMENTS',
    message: /must be synchronous, but it has returned a promise$/,
  })
  t.is(validated(parsing({ data: 2 }), 1), 2)
  t.throws(() => validated(parsing({ error: { issues } }), 1), { message: error.message })
  t.throws(() => checkSecondPass((n) => Number(n) + 1, 1), {
    code: 'BAD_ARGUMENTS',
    message: /^update needs .* Use set$/,
  })
})

test('each bad argument of an object of open is named', async (t) => {
  const { shared } = await alone(t)
  const settings = await shared.settings('s', { initial: 1 })
  const bad = null as never
  const rows: [() => unknown, RegExp][] = [
    [() => open(shared.zk as never), /^open takes a session as an option/],
    [() => open({ session: shared.zk, size: 1 }), /^option 'size' is for opening a session/],
    [() => shared.queue(bad), /^a name must be a string/],
    [
      () => shared.queue('q', { validate: bad }),
      /^option 'validate' must be a function or a Standard Schema, not null$/,
    ],
    [() => shared.queue('q').work(bad), /^a job must/],
    [() => shared.queue('q').clear(...([] as unknown as ['dead'])), /^the state must be one of/],
    [() => shared.singleton('s', bad), /^a job must/],
    [() => shared.topic('t').subscribe(bad), /^a listener must/],
    [() => settings.onChange(bad), /^a listener must/],
    [() => settings.update(bad), /^the first argument of update must/],
    [() => shared.lock('l', bad), /^the second argument of lock must/],
    [() => shared.store('s').update('k', bad), /^the second argument of update must/],
    [() => shared.store('s').get('k', 5 as never), /options/],
    [() => shared.store('s', { timeout: 1 } as object), /^unknown option 'timeout'/],
    [() => shared.settings('t'), /^the settings "t" need the option 'initial'$/],
    [() => shared.settings('t', { resume: true } as never), /^unknown option 'resume'/],
    [() => shared.store('t', { preserve: true } as object), /^unknown option 'preserve'/],
    [() => shared.store('t', { clone: true } as object), /^unknown option 'clone'/],
  ]
  for (const name of ['signal', 'onError']) {
    rows.push([() => shared.queue('q').work(nothing, { [name]: 1 }), /^unknown option/])
    rows.push([() => shared.schedule('s', '* * * * *', nothing, { [name]: 1 }), /^unknown option/])
  }
  for (const [call, message] of rows)
    await t.throwsAsync(async () => call(), { code: 'BAD_ARGUMENTS', message })
})

test('each method of an object of open passes on its signal', async (t) => {
  const { shared } = await alone(t)
  const rows: [object, methods: string, ...args: unknown[]][] = [
    [shared, 'requestRun scheduleState', 'k'],
    [shared.queue('q'), 'schedules counts pause resume isPaused retryAll deadLetters'],
    [shared.queue('q'), 'put cancel unschedule runNow get result clear', 'dead'],
    [shared.store('s'), 'keys entries clear'],
    [shared.store('s'), 'get has entry delete', 'k'],
    [shared.store('expiring', { ttl: 1000 }), 'touch', 'k'],
    [shared.store('s'), 'set add', 'k', 1],
    [shared.store('s'), 'getOrLoad', 'k', () => 1],
    [shared.store('s', { consistency: 'local' }), 'get', 'k'],
    [shared.limit('l', { limit: 1, interval: 1 }), 'peek reset', 'k'],
    [shared.limit('l'), 'consume refund', 'k', 1],
    [shared.topic('t'), 'publish', 1],
    [await shared.settings('s', { initial: 1 }), 'set', 2],
    [await shared.settings('s'), 'update', () => 2],
  ]
  const signal = AbortSignal.abort(new Error('aborted'))
  for (const [object, methods, ...args] of rows)
    for (const name of methods.split(' ')) {
      const method = Reflect.get(object, name) as (...all: unknown[]) => Promise<unknown>
      await t.throwsAsync(method.call(object, ...args, { signal }), { message: 'aborted' }, name)
    }
})

test('the listings and filters of a queue get validated values', async (t) => {
  const { world, shared, errors } = await alone(t)
  const unchecked = (await open({ session: shared.zk, connect: undefined })).queue('q')
  for (const n of [0, 1, 2, 3]) await unchecked.put(n, { id: String(n) })
  const queue = shared.queue<number>('q', {
    validate: schema((n) => (n === 0 ? refuse() : 10 * Number(n))),
  })
  const waiting = async (): Promise<unknown[]> => {
    const values = []
    for await (const { value } of queue.list('waiting')) values.push(value)
    return values
  }
  t.deepEqual(
    [await waiting(), (await queue.get('1'))?.value, await queue.get('9')],
    [[undefined, 10, 20, 30], 10, undefined],
  )
  const worker = queue.work(() => Promise.reject(new Error('bad')), { attempts: 1 })
  await world.until(() => errors.length === 4)
  await worker.stop()
  const [zero, one] = await queue.deadLetters()
  t.like(one, { value: 10, id: '1', attempts: 1 })
  await zero!.delete()
  await t.throwsAsync(zero!.retry(), { code: 'NO_NODE' })
  await one!.retry()
  t.is(await queue.retryAll({ filter: ({ value }) => value === 30 }), 1)
  t.is(await queue.clear('waiting', { filter: ({ value }) => value === 10 }), 1)
  t.deepEqual([await waiting(), await queue.clear('dead')], [[30], 1])
  await t.throwsAsync(queue.schedule('s', { every: 1000 }, 0), { code: 'BAD_DATA' })
  await queue.schedule('s', { every: 1000 }, 5)
  t.like(await queue.schedules(), [{ id: 's', value: 50 }])
})

test('a schedule of open uses its time zone and its rule for missed times', async (t) => {
  const { world, shared } = await alone(t)
  shared.schedule('zone', '0 12 * * *', nothing, { timeZone: 'Asia/Tokyo' })
  const runs: string[] = []
  const start = (): AsyncDisposable[] =>
    (['once', 'skip'] as const).map((missed) =>
      shared.schedule(missed, '*/2 * * * *', () => void runs.push(missed), { missed }),
    )
  const running = start()
  await world.until(() => runs.length === 2, { timeout: 130_000 })
  for (const each of running) await each[Symbol.asyncDispose]()
  // A time counts as missed after a minute.
  await world.advance(185_000)
  start()
  await world.advance(2000)
  t.deepEqual(runs.slice(2), ['once'])
  t.is(new Date((await shared.scheduleState('zone'))!.nextTime!).getUTCHours(), 3)
})

test('settings show their initial value while their znode is empty or was deleted', async (t) => {
  const { shared, errors } = await alone(t)
  const { zk } = shared
  const settings = await shared.settings<unknown>('s', { initial: 1, validate: (n) => n !== 0 })
  const [shown, heard]: [unknown[], unknown[]] = [[], []]
  const listener = settings.onChange((value) => heard.push(value))
  for (const data of ['null', '', '2', '0', undefined, '0', '3']) {
    if (data === undefined) await zk.delete(settings.path)
    else if (zk.existsSync(settings.path)) await zk.setData(settings.path, data)
    else await zk.createPath(settings.path, data)
    shown.push(settings.value)
  }
  await listener.stop()
  await settings.set(4)
  await zk.delete(settings.path)
  t.deepEqual(shown, [null, 1, 2, 2, 1, 1, 3])
  t.deepEqual(heard, [null, 1, 2, 1, 3])
  t.deepEqual(errors, ['settings s', 'settings s'])
})

test('a lock waits for its holder beyond the timeout, and leaves no listener', async (t) => {
  const { world, shared } = await alone(t)
  const { signal } = new AbortController()
  const holding = shared.lock('l', () => world.advance(12_000), { signal })
  t.deepEqual(
    await shared.lock('l', () => shared.zk.getChildrenSync('/locks').children, { signal }),
    ['l'],
  )
  await holding
  t.deepEqual(getEventListeners(signal, 'abort'), [])
  await shared[Symbol.asyncDispose]()
  t.is(shared.zk.state, 'closed')
})
