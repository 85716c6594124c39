// The requests of counters, configs and config sets after conflicts, refusals and lost sessions.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { PERMS } from '../../../../lib/core/protocol/acl.js'
import { LABEL } from '../../../../lib/recipes/common/znode-names.js'
import { Cache, Config, ConfigSet, Counter } from '../../../../lib/recipes/index.js'
import { addThroughQueue } from '../../../../lib/recipes/state/counter-queue.js'
import { warningsLike } from '../../../support.js'
import { oneVoter } from '../one-voter.js'
import { override, recordMultis } from '../recorded-multis.js'
import type { Fault } from '../recorded-multis.js'
import { failure, opText, outcomeOf } from '../scripted-session.js'
import { namesIn, watchesOf } from '../support.js'
import { schema } from '../../../schema.js'

function validate(value: unknown): number {
  if (typeof value !== 'number') throw new TypeError('no number')
  return value
}

function failOnce<T extends object>(object: T, method: keyof T, code: string): void {
  const original = object[method]
  Reflect.set(object, method, async () => {
    object[method] = original
    throw failure(code)
  })
}

async function start(t: ExecutionContext) {
  const voter = await oneVoter(t)
  const { multis, faults } = recordMultis(voter.zk)
  const sent = (): string[] => multis.splice(0).map((ops) => ops.map(opText).join(', '))
  return { ...voter, faults, sent }
}

test('a change is repeated after a conflict, and without its checks of absence after a refusal', async (t) => {
  const { zk, other, faults, sent } = await start(t)
  const set = new ConfigSet(zk, '/s')
  await set.change({ a: 1 })
  sent()
  const plain = 'setData /s/a 2'
  const checked = `${plain}, create /s/b ephemeral, delete /s/b`
  const rows: [Fault[], sent: string[], outcome?: string][] = [
    [
      ['NODE_EXISTS', 'BAD_VERSION', 'NO_NODE'],
      [checked, checked, checked, checked],
    ],
    [['QUOTA_EXCEEDED'], [checked, plain]],
    [['DATA_TOO_LARGE'], [checked, plain]],
    [
      ['NO_AUTH', () => other.create('/s/b', '1')],
      [checked, plain, `${plain}, delete /s/b`],
    ],
    [['NO_AUTH', 'NO_AUTH'], [checked, plain], 'NO_AUTH'],
    [['OUTCOME_UNKNOWN'], [checked], 'OUTCOME_UNKNOWN'],
  ]
  for (const [codes, expected, outcome] of rows) {
    faults.push(...codes)
    t.is(await outcomeOf(set.change({ a: 2, b: undefined })), outcome)
    t.deepEqual(sent(), expected)
  }
  faults.push('NO_AUTH')
  await t.throwsAsync(set.change({ a: 2 }), { code: 'NO_AUTH' })
  await set.change({})
  t.deepEqual(sent(), [plain])
  await Promise.all([1, 2, undefined, 3].map((c) => set.change({ c })))
  t.deepEqual(sent(), ['create /s/c 1', 'setData /s/c 2', 'delete /s/c', 'create /s/c 3'])
})

test('a replace that fails releases the set, and restores `ready` only before its first value', async (t) => {
  const { world, zk, faults } = await start(t)
  const warnings = warningsLike(t, /\/replaced/)
  const set = new ConfigSet(zk, '/replaced', { ready: true })
  await Promise.all([set.ready(), set.replace({ a: 1 })])
  for (const [isAborted, names] of [
    [true, ['a', 'ready']],
    [false, ['a']],
    [true, ['a']],
  ] as const) {
    const abort = new AbortController()
    faults.push(...(isAborted ? [() => abort.abort(new Error('no'))] : [undefined, 'NO_AUTH']))
    await t.throwsAsync(set.replace({ a: 2 }, { signal: abort.signal }))
    await world.advance(100)
    t.deepEqual([namesIn(zk, set.path), set.values], [names, { a: 1 }])
  }
  set.close()
  const waiting = set.ready()
  await world.advance(100)
  await zk.setData('/replaced/a', '3')
  await set.replace({ b: 4, c: undefined })
  t.deepEqual([await waiting, set.values], [{ b: 4 }, { a: 1 }])
  t.deepEqual(await warnings(), [
    'the values at /replaced are incomplete: waiting for /replaced/ready; if the writing process has died, call replace()',
  ])
})

test('`ready` of a config repeats only a read that had no leader', async (t) => {
  const { zk } = await start(t)
  const config = new Config(zk, '/c', { validate: schema(validate), initial: 1 })
  for (const [method, code, outcome] of [
    ['exists', 'NO_AUTH', 'NO_AUTH'],
    ['create', 'NO_AUTH', 'NO_AUTH'],
    ['exists', 'CONNECTION_LOSS', 1],
  ] as const) {
    t.is(config.version, undefined)
    failOnce(zk.patient, method, code)
    t.is(await outcomeOf(config.ready()), outcome)
  }
})

test('a config warns once of a run of invalid values, unless they are empty or have a listener', async (t) => {
  const { zk } = await start(t)
  const warnings = warningsLike(t, /^the value at \/warned is invalid, so this process does not/)
  const config = new Config(zk, '/warned', { validate: schema(validate), initial: 1 })
  await config.ready()
  const counts = []
  for (const data of ['', '"a"', '"b"', '2', '"c"', '3', '"d"']) {
    if (data === '3') config.on('invalid', () => undefined)
    await zk.setData('/warned', data)
    counts.push((await warnings()).length)
  }
  t.deepEqual(counts, [0, 1, 1, 1, 2, 2, 2])
  await t.throwsAsync(config.ready(), {
    code: 'BAD_DATA',
    message: /^the value at \/warned is invalid: .*no number$/,
  })
})

test('live objects keep their values while reads fail, and catch up afterwards', async (t) => {
  const { zk, other } = await start(t)
  await other.createPath('/p/a', '1')
  await other.createPath('/p/b/c', '1')
  const cache = new Cache(zk, '/p', { encoding: 'json' })
  const config = new Config(zk, '/p/a', { validate: schema(validate) })
  const events: string[] = []
  cache.on('change', ({ kind, path }) => events.push(`${kind} ${path}`))
  const values = (): unknown[] => [cache.get('/p/a')?.data, config.value, cache.size]
  t.deepEqual(values(), [1, 1, 4])
  const existsSync = zk.local.existsSync.bind(zk.local)
  override(zk.local, {
    existsSync: () => {
      throw failure('CONNECTION_LOSS')
    },
  })
  await other.setData('/p/a', '2')
  await other.deleteRecursive('/p/b')
  t.deepEqual(values(), [1, 1, 4])
  t.throws(() => new Config(zk, '/p/a', { validate: schema(validate) }).value, {
    code: 'CONNECTION_LOSS',
  })
  override(zk.local, { existsSync })
  t.deepEqual(values(), [2, 2, 2])
  await other.create('/p/d', '1')
  t.deepEqual(events, ['changed /p/a', 'deleted /p/b/c', 'deleted /p/b', 'created /p/d'])
})

test('a live object resumes after an expiry, unless it was closed meanwhile', async (t) => {
  const { world, zk, other } = await start(t)
  const events: string[] = []
  const caches = ['/kept', '/closed'].map((path) => {
    const cache = new Cache(zk, path)
    for (const name of ['end', 'resume', 'change'] as const)
      cache.on(name, () => events.push(`${name} ${path} ${cache.live}`))
    return cache
  })
  caches[1]!.on('end', () => queueMicrotask(() => caches[1]!.close()))
  await world.expire(zk)
  await Promise.all([other.create('/kept', ''), other.create('/closed', ''), world.advance(500)])
  t.deepEqual(events, [
    'end /kept false',
    'end /closed false',
    'resume /kept true',
    'change /kept true',
  ])
  t.false(caches[1]!.live)
})

test('a counter on a client has a value only from `ready` until its disposal', async (t) => {
  const client = await (await oneVoter(t)).machine.connect()
  const counter = new Counter(client, '/n')
  const notReady = { message: 'this client has not read /n yet: await ready() first' }
  counter.close()
  await counter.add(2)
  t.throws(() => counter.value, notReady)
  t.deepEqual([await counter.ready(), await counter.ready(), counter.value], [2, 2, 2])
  await counter[Symbol.asyncDispose]()
  t.throws(() => counter.value, notReady)
  await client.close()
  t.throws(() => counter.value, { code: 'SESSION_CLOSED' })
})

test('additions share a write up to the next `set` or unsafe sum, and are aborted one by one', async (t) => {
  const { zk, faults, sent } = await start(t)
  const counter = new Counter(zk, '/n')
  await counter.set(0)
  const calls = [
    counter.add(1),
    counter.add(2),
    counter.set(10),
    counter.add(Number.MAX_SAFE_INTEGER),
    counter.add(3),
  ]
  t.deepEqual(await Promise.all(calls.map(outcomeOf)), [1, 3, undefined, 'BAD_ARGUMENTS', 13])
  t.is(sent().length, 2)
  const [early, late] = [new AbortController(), new AbortController()]
  faults.push(() => late.abort())
  const aborted = [early.signal, late.signal, undefined].map((signal) => counter.add(1, { signal }))
  early.abort(failure('EARLY'))
  t.deepEqual(await Promise.all(aborted.map(outcomeOf)), ['EARLY', 'OUTCOME_UNKNOWN', 15])
  failOnce(zk.patient, 'setData', 'NO_AUTH')
  await t.throwsAsync(counter.set(1), { code: 'NO_AUTH' })
})

test('an addition uses only a queue that it may enter, and that no stranger could write', async (t) => {
  const { world, zk, faults } = await start(t)
  await zk.addAuth('digest', 'ada:secret')
  await zk.create('/n', '0', { acl: [{ scheme: 'auth', id: '', perms: PERMS.ALL }] })
  const { acl, stat } = await zk.getACL('/n')
  const queue = `/counters/${stat.czxid}-0`
  const add = (): Promise<unknown> =>
    outcomeOf(
      addThroughQueue(
        {
          ...stat,
          session: zk,
          path: '/n',
          writers: acl,
          parse: (found) => ({ value: Number(found?.data), stat: found?.stat ?? null }),
        },
        1,
        undefined,
      ),
    )
  await zk.create('/counters', '')
  for (const others of [[{ ...acl[0]!, id: 'eve:hash' }], []]) {
    await zk.create(queue, '', { acl: [...acl, ...others] })
    if (others.length === 0) await zk.setACL(queue, acl)
    t.is(await add(), undefined)
    await zk.delete(queue)
  }
  await zk.create(queue, '', { acl })
  const rows: [Fault[], unknown][] = [
    [['NO_AUTH'], undefined],
    [['QUOTA_EXCEEDED'], undefined],
    [['BAD_DATA'], 'BAD_DATA'],
    [[undefined, 'BAD_VERSION', 'NO_NODE', 'CONNECTION_LOSS'], 1],
    [[undefined, 'NO_AUTH'], 'NO_AUTH'],
  ]
  for (const [codes, outcome] of rows) {
    faults.push(...codes)
    t.is(await add(), outcome)
  }
  await world.advance(100)
  t.deepEqual([namesIn(zk, queue), watchesOf(zk)], [[], 0])
})

test('an addition waits three round trips for each one before it, and a client three times that', async (t) => {
  const { world, zk, other, machine } = await start(t)
  const rows: [Coordinator, waitMs: number][] = [
    [zk, 600],
    [await machine.connect(), 1800],
  ]
  for (const [session, waitMs] of rows) {
    const path = await other.create('/n', '0', { sequential: true })
    const queue = `/counters/${other.existsSync(path)!.czxid}`
    for (const at of '0123')
      await other.createPath(`${queue}/0-0-${LABEL.addition}000000000${at}`, '1')
    // A round trip counts as at most 50 ms.
    for (const name of ['create', 'multi'] as const) {
      const send = session.patient[name].bind(session.patient)
      Reflect.set(session.patient, name, async (...args: unknown[]): Promise<unknown> => {
        await new Promise<void>((resolve) => session.clock.setTimer(60, resolve))
        return Reflect.apply(send, undefined, args)
      })
    }
    const adding = new Counter(session, path).add(1)
    await world.until(() => namesIn(other, queue).length === 5)
    const queuedAt = world.now
    await world.until(() => other.existsSync(path)!.version > 0)
    t.is(150 * Math.floor((world.now - queuedAt) / 150), waitMs)
    t.is(await adding, 5)
  }
})

test('a change of a config set writes nothing before its sync has succeeded', async (t) => {
  const { zk, sent } = await start(t)
  failOnce(zk.patient, 'sync', 'CONNECTION_LOSS')
  await t.throwsAsync(new ConfigSet(zk, '/s').change({ a: 1 }), { code: 'CONNECTION_LOSS' })
  t.deepEqual(sent(), [])
})
