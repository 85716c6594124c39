// Bad input, foreign data and races of counters, configs and caches.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { getEventListeners } from 'node:events'
import type { Session } from '../../../../lib/index.js'
import { PERMS } from '../../../../lib/core/protocol/acl.js'
import { Cache, Config, ConfigSet, Counter } from '../../../../lib/recipes/index.js'
import { fetchIsContended, writersOf } from '../../../../lib/recipes/state/counter-queue.js'
import { UnreadChanges } from '../../../../lib/recipes/state/live-object.js'
import { earlierOverwrites, overwrite } from '../../../../lib/recipes/state/overwrites.js'
import { LABEL } from '../../../../lib/recipes/common/znode-names.js'
import { ensemble } from '../../../virtual-time.js'
import { simulated } from '../../client/simulated.js'
import { errorWith, fakeSession } from '../fake-session.js'
import { namesIn, watchesOf } from '../support.js'
import { schema } from '../../../schema.js'

const validate = (value: unknown): unknown => value

async function alone(t: ExecutionContext): Promise<Session> {
  const world = await ensemble({ size: 1, seed: 1 })
  t.teardown(() => world.close())
  return world.join(1)
}

test('each refusal of a counter, a config or a config set names its cause', async (t) => {
  const zk = await alone(t)
  const bad = 0.5 as never
  const [counter, config, set] = [
    new Counter(zk, '/n'),
    new Config(zk, '/c', { validate: schema(validate) }),
    new ConfigSet(zk, '/set', { ready: true }),
  ]
  await counter.set(Number.MAX_SAFE_INTEGER)
  await zk.createPath('/set/a', '1')
  const rows: [() => unknown, RegExp, code?: string][] = [
    [() => counter.add(bad), /^the number to add must be a safe integer, not 0.5$/],
    [() => counter.set(bad), /^a count must be a safe integer/],
    [() => counter.add(2), /^cannot add 2 to the counter's value 9007199254740991: the sum/],
    [
      () => new Config(zk, '/c', undefined as never),
      /^option 'validate' must be a function or a Standard Schema, not undefined$/,
    ],
    [
      () => new Config(zk, '/c', { validate: schema(validate), resume: bad }),
      /^option 'resume' must/,
    ],
    [() => config.update(bad), /^the first argument of Config.update\(\) must be a function$/],
    [
      () => config.update(validate),
      /^the config has no value: its znode \/c does not exist$/,
      'NO_NODE',
    ],
    [() => config.set(1, { version: 0 }), /\/c/, 'NO_NODE'],
    [() => new ConfigSet(zk, '/set', { ready: bad }), /^option 'ready' must/],
    [() => new ConfigSet(zk, '/set', { resume: bad }), /^option 'resume' must/],
    [() => new ConfigSet(zk, '/set').replace({}), /^replace\(\) needs .* the option 'ready'$/],
    [() => set.change({ 'a/b': 1 }), /^a key of a ConfigSet must/],
    [() => set.change({ ready: 1 }), /^the ConfigSet key 'ready' is reserved$/],
    [() => set.replace({ writing: 1 }), /^the ConfigSet key 'writing' is reserved$/],
    [
      () => set.change({ a: 2 }),
      /^the ConfigSet \/set is incomplete .* call replace\(\)/,
      'NO_NODE',
    ],
  ]
  for (const [call, message, code = 'BAD_ARGUMENTS'] of rows)
    await t.throwsAsync(async () => call(), { code, message })
  const signal = AbortSignal.abort(new Error('aborted'))
  const calls = [
    counter.ready({ signal }),
    counter.set(1, { signal }),
    config.ready({ signal }),
    config.set(1, { signal }),
    config.update(validate, { signal }),
    set.ready({ signal }),
    set.change({}, { signal }),
    set.replace({}, { signal }),
  ]
  for (const call of calls) await t.throwsAsync(call, { message: 'aborted' })
  for (const data of [' 1', '1 ', '1e3', '-', '9007199254740992', '', '-12']) {
    await zk.setData('/n', data)
    if (data === '' || data === '-12') t.is(counter.value, Number(data))
    else
      t.throws(() => counter.value, {
        code: 'BAD_DATA',
        message: 'the data of the counter /n is not a safe integer',
      })
  }
})

test('live objects report only changes of their own data, until they are disposed', async (t) => {
  const zk = await alone(t)
  await zk.create('/a', '')
  const [config, set, cache] = [
    new Config(zk, '/a', { validate: schema(validate), initial: 1 }),
    new ConfigSet(zk, '/a'),
    new Cache(zk, '/a'),
  ]
  const events: unknown[] = []
  const removed = (): void => t.fail()
  config
    .on('change', (value, version) => events.push([value, version]))
    .on('change', removed)
    .off('change', removed)
  set.on('change', (_, names) => events.push(names))
  t.is(await config.ready(), null)
  await set.change({ ready: 1, absent: undefined })
  await zk.create('/a/ready/deep', '2')
  await zk.create('/ab', '3')
  t.is(await config.set(4, { version: 0 }), 1)
  t.deepEqual(events, [['ready'], [4, 1]])
  t.deepEqual([cache.has('/ab'), cache.has('/'), cache.has('/a')], [false, false, true])
  t.deepEqual(
    [...cache.values()].map(({ stat }) => stat.numChildren),
    [1, 1, 0],
  )
  for (const object of [config, set, cache]) await object[Symbol.asyncDispose]()
  await zk.deleteRecursive('/a')
  t.deepEqual(
    [config.version, config.fault, set.values, cache.size, watchesOf(zk)],
    [1, undefined, { ready: 1 }, 3, 0],
  )
})

test('a change removes more absent values than its transaction can check', async (t) => {
  const set = new ConfigSet(await alone(t), '/set', { ready: true })
  const absent = Object.fromEntries(Array.from({ length: 600 }, (_, at) => [at, undefined]))
  await set.change({ ...absent, a: 1 })
  t.deepEqual(set.values, { a: 1 })
})

test('a reader rereads the paths of the current txn once, and all after an unreported change', (t) => {
  const state = { generation: 0, unreported: 0 }
  const session = fakeSession({}, { state, toClientPath: (path: string) => path })
  const paths = ['/a', '/a/b', '/ab']
  for (const [root, count] of [
    ['/a', 2],
    ['/', 3],
  ] as const) {
    const unread = new UnreadChanges(root)
    const take = (firing?: object): unknown => unread.take(session, { firing } as never)
    const firing = paths.map((path) => ({ path }))
    t.deepEqual([unread.isReset, take(), unread.isReset], [true, undefined, false])
    t.deepEqual([take(firing), take(), take(firing)], [paths.slice(0, count), [], []])
    for (const change of [
      () => state.generation++,
      () => state.unreported++,
      () => Object.assign(session.scope, { auth: [] }),
      () => Object.assign(session.scope, { target: {} }),
      () => unread.reset(),
    ]) {
      change()
      t.deepEqual([take(), take()], [undefined, []])
    }
  }
})

test('overwrites keep their order when another process creates or deletes the znode', async (t) => {
  const rows: [exists: boolean, answers: (string | number)[], sent: string, outcomes: unknown[]][] =
    [
      [false, ['NO_NODE', 0, 1], 'set a, create a, set b', [0, 1]],
      [false, ['NO_NODE', 'NODE_EXISTS', 5], 'set a, create a, set b', [5, 5]],
      [false, [3, 'NODE_EXISTS', 'NO_AUTH'], 'set a, create a, set b', [3, 'NO_AUTH']],
      [false, ['NO_NODE', 'NO_AUTH', 1], 'set a, create a, set b', ['NO_AUTH', 1]],
      [
        true,
        ['NO_NODE', 'NO_NODE', 'NO_NODE', 0, 1],
        'set a, set b, set a, create a, set b',
        [0, 1],
      ],
      [
        false,
        ['NO_NODE', 'NO_NODE', 'NO_NODE', 0, 'NO_NODE', 0, 1],
        'set a, create a, set b, parent, set a, create a, set b',
        [0, 1],
      ],
    ]
  for (const [exists, answers, ...expected] of rows) {
    const sent: string[] = []
    const request = (name: string) => async (_: string, data: string) => {
      sent.push(`${name} ${data}`.trim())
      const version = answers.shift()
      if (typeof version === 'string') throw errorWith(version)
      return { version }
    }
    const patient = {
      setData: request('set'),
      create: request('create'),
      createPath: request('parent'),
    }
    const session = fakeSession({
      patient,
      hasWholeTree: true,
      local: { existsSync: () => (exists ? {} : null) },
    })
    const { signal } = new AbortController()
    const calls = ['a', 'b'].map((data) =>
      overwrite(session, '/p/c', { data, version: -1, signal }).catch(
        (error: unknown) => (error as Error).message,
      ),
    )
    await earlierOverwrites(session, '/p/c')
    t.deepEqual([sent.join(', '), await Promise.all(calls)], expected)
    t.deepEqual(getEventListeners(signal, 'abort'), [])
  }
})

test("a counter's queues are for its writers, and only other sessions contend", async (t) => {
  const ada = { scheme: 'digest', id: 'ada:hash', perms: PERMS.WRITE }
  const world = { scheme: 'world', id: 'anyone' }
  t.deepEqual(writersOf([{ ...world, perms: PERMS.READ }, ada]), [{ ...ada, perms: PERMS.ALL }])
  t.is(writersOf([{ ...world, perms: PERMS.WRITE }, ada]), undefined)
  const isContended = (queue: string, names: string[] | Error): Promise<boolean> => {
    const fetchChildren = async (path: string): Promise<string[]> => {
      if (names instanceof Error) throw names
      return path === queue ? names : []
    }
    return fetchIsContended(
      fakeSession({ access: { fetchChildren } }),
      { czxid: 5, aversion: 2 },
      undefined,
    )
  }
  for (const queue of ['/counters/5', '/counters/5-2'])
    t.deepEqual(
      [await isContended(queue, ['7-a']), await isContended(queue, ['7-a', '77-a'])],
      [false, true],
    )
  t.false(await isContended('', errorWith('NO_AUTH')))
  await t.throwsAsync(isContended('', errorWith('SESSION_CLOSED')))
})

test('an addition behind blocked processes applies theirs, unless it is disturbed', async (t) => {
  const { world, client, other } = await simulated(t)
  const replica = await world.join(2)
  const amounts = [Number.MAX_SAFE_INTEGER, 10, 10, 10, 10, 10]
  const applied = '!1 =11 =21 =31 =41 =51'
  const acl = [{ scheme: 'world', id: 'anyone', perms: PERMS.ALL }]
  type Disturb = (path: string, own: string, abort: AbortController) => unknown
  const rows: [Disturb, outcome: number | RegExp, answers: string][] = [
    [() => undefined, 151, applied],
    [(_, own) => other.setData(own, '=7'), 7, amounts.join(' ')],
    [(_, own) => other.setData(own, '!7'), 101, amounts.join(' ')],
    [(path) => other.delete(path), 100, amounts.join(' ')],
    [(path) => other.setACL(path, acl), 101, amounts.join(' ')],
    [
      (_, own) => other.delete(own),
      /queued at .* was deleted; it may have been applied$/,
      amounts.join(' '),
    ],
    [
      (_path, _own, abort) => abort.abort(),
      /aborted, but the queued addition may be applied$/,
      applied,
    ],
  ]
  for (const session of [replica, client])
    for (const [disturb, outcome, answers] of rows) {
      const path = await other.create('/n', '1', { sequential: true })
      const queue = `/counters/${other.existsSync(path)!.czxid}`
      await other.createPath(queue, '')
      const blocked = await Promise.all(
        amounts.map((n) =>
          other.create(`${queue}/0-0-${LABEL.addition}`, String(n), { sequential: true }),
        ),
      )
      await session.sync()
      const abort = new AbortController()
      const adding = new Counter(session, path).add(100, { signal: abort.signal })
      const checking =
        typeof outcome === 'number'
          ? adding.then((sum) => t.is(sum, outcome))
          : t.throwsAsync(adding, { code: 'OUTCOME_UNKNOWN', message: outcome })
      await world.until(() => namesIn(other, queue).length > amounts.length)
      await disturb(path, `${queue}/${namesIn(other, queue).at(-1)}`, abort)
      await checking
      await world.until(() => namesIn(other, queue).length === amounts.length)
      t.is(
        blocked.map((each) => other.getDataSync(each, { encoding: 'utf8' }).data).join(' '),
        answers,
      )
      t.deepEqual(getEventListeners(abort.signal, 'abort'), [])
    }
  t.is(watchesOf(replica), 0)
})
