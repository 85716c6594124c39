// The whole reports of the console on znodes in the stored formats of recipes, with a clock that
// only the test moves.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { givenNameOf, recipeZnodeOf } from '../../../lib/admin/console/recipe-znodes.js'
import { extrasOf, fetchExtras } from '../../../lib/admin/queue-figures.js'
import { viewOf } from '../../../lib/app/view/gateway-sessions.js'
import { Queue } from '../../../lib/recipes/index.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import { fieldOf, scene } from './console-scene.js'
import type { Report } from './console-scene.js'

const T = 1_800_000_000_000
const HIDDEN = [{ perms: 31, scheme: 'digest', id: 'other:x' }]

async function stored(t: ExecutionContext) {
  const { ensemble, zk, api } = await scene(t)
  const at = (ms: number): void => void (insideOf(ensemble).world.machine(1).frozenWall = T + ms)
  at(0)
  /** Creates znodes in this order. Those whose path ends with `!` are ephemeral. */
  const make = async (znodes: Record<string, string | Buffer>): Promise<void> => {
    for (const [path, data] of Object.entries(znodes))
      await zk.createPath(path.replace(/!$/, ''), data, { ephemeral: path.endsWith('!') })
  }
  const recipeAt = async (path: string): Promise<Report> =>
    (await api(`recipes?all=1&path=${encodeURIComponent(path)}`)).recipes[0]
  const bury = async (queue: Queue, error: string, options = {}): Promise<void> => {
    await queue.put('x', options)
    await (await queue.takeLocked()).bury(new Error(error))
  }
  return { zk, api, at, make, recipeAt, bury }
}

test('the logs, timers and permits of a recipe are told from similar znodes of a program', async (t) => {
  const rows = {
    '/q/log/queue-batch-0000000001': 'queue /q',
    '/log/queue-keys-1-0': 'queue /',
    '/q/blog/queue-keys-1': '',
    '/q/log/queue-1': '',
    '/q/log/store-keys-1': 'store /q/log',
    '/q/log/owner-ann': '',
    '/q/timers/a@5,1-2': 'queue /q',
    '/q/timers/a': '',
    '/store-keys-1': 'store /',
    '/a/store-front': '',
    '/zookeeper/permits/%2Fa%2Fb%252F': 'rateLimiter /a/b%2F',
    '/zookeeper/permits/a': '',
  }
  for (const [path, expected] of Object.entries(rows)) {
    const found = recipeZnodeOf(path, { owner: 0, czxid: 1, ctime: 0 } as never)
    t.is(found ? `${found.kind} ${found.path}` : '', expected, path)
  }
  t.is(givenNameOf('/queues/100%'), undefined)
  const { zk, make } = await stored(t)
  const timers = [10_001, 10_000].map((ms) => [`/q/timers/a@${T - ms},1`, ''])
  await make({ ...Object.fromEntries(timers), '/q/timers/a': '' })
  t.deepEqual(extrasOf(await fetchExtras(zk, '/q'), false), { schedules: 2, overdue: 1 })
})

test('a topic has the number of its writes and the last one, also if that is kept in a child', async (t) => {
  const { zk, at, make, recipeAt } = await stored(t)
  const path = '/t/topic-messages'
  await make({ [path]: '' })
  const steps = [
    [() => zk.setData(path, 'a'), 1, 1, 'a'],
    [() => zk.create(`${path}/subscribers`), 1, 1, 'a'],
    [() => zk.create(`${path}/kept-`, 'b', { sequential: true }), 2, 3, 'b'],
    [() => zk.setData(path, 'c'), 3, 4, 'c'],
  ] as const
  for (const [index, [write, writes, ms, data]] of steps.entries()) {
    at(index + 1)
    await write()
    t.deepEqual((await recipeAt('/t')).topic, { writes, since: T, lastAt: T + ms, bytes: 1, data })
  }
  await zk.setACL(path, HIDDEN)
  t.is(await recipeAt('/t'), undefined)
})

test('shards are listed by their owner and in order, also for a member without any or after all have left', async (t) => {
  const { zk, make, recipeAt } = await stored(t)
  const other = await zk.replica.openSession()
  const shardsOf = async (): Promise<unknown[]> => {
    const { holders, shards } = await recipeAt('/shards/s')
    return [
      holders.length,
      shards.count,
      ...shards.owners.map((one: Report) => [one.session, one.member, one.shards]),
    ]
  }
  await make({
    '/shards/s/owners/10!': '',
    '/shards/s/owners/9!': '',
    '/shards/s/owners/11!': '',
    '/shards/s/owners/3': '',
  })
  t.deepEqual(await shardsOf(), [3, undefined, [zk.id, 1, [9, 10, 11]]])
  await other.createPath('/shards/s/members/member-0000000001', '{"shards":12}', {
    ephemeral: true,
  })
  t.deepEqual(await shardsOf(), [3, 12, [other.id, 1, []], [zk.id, 1, [9, 10, 11]]])
  t.deepEqual(
    fieldOf('znode', (await recipeAt('/shards/s')).holders),
    [9, 10, 11].map((n) => `/shards/s/owners/${n}`),
  )
  await zk.deleteRecursive('/shards/s/owners')
  t.deepEqual(await shardsOf(), [0, 12, [other.id, 1, []]])
})

test('invalid or hidden data of a recipe leaves out only what it would have told', async (t) => {
  const { zk, make, recipeAt } = await stored(t)
  const [inside, outside] = ['1-member-0000000001', '1-member-0000000002']
  const log = '/zookeeper/permits/%2Fr'
  await make({
    [`/${inside}!`]: '',
    [`/${outside}!`]: '',
    '/ready': '',
    '/r': '',
    [log]: '',
    '/schedules/s': 'text',
  })
  for (const data of [`["${inside}"]`, `"${inside}"`, '[']) {
    await zk.setData('/ready', data)
    const { holders, waiters } = await recipeAt('/')
    t.deepEqual(fieldOf('znode', [...holders, ...waiters]), [`/${inside}`, `/${outside}`])
    t.is(holders.length, data.endsWith(']') ? 1 : 0)
  }
  const idle = { kind: 'rateLimiter', path: '/r', holding: 0, waiting: 0, holders: [], waiters: [] }
  for (const data of ['{"taken":1}', '{"taken":"1","end":2}', '7', '{', '{"end":2,"taken":1}']) {
    for (const path of [log, '/r']) await zk.setData(path, data)
    const expected = { ...idle, rate: { taken: 1, end: 2 } }
    t.deepEqual(await recipeAt('/r'), data.startsWith('{"end"') ? expected : undefined)
  }
  t.is(await recipeAt('/schedules/s'), undefined)
  await make({
    '/p': Buffer.of(255),
    '/p/permit-0000000001!': 'secret',
    '/p/permit-0000000002!': '',
  })
  await zk.setACL('/p/permit-0000000001', HIDDEN)
  const hidden = await recipeAt('/p')
  t.like(hidden, { holding: 1, waiting: 1 })
  t.deepEqual(hidden.holders, [])
})

test('a store is counted at its newest checkpoint above 512 KiB, and is as full as its largest one', async (t) => {
  const { zk, api, make, recipeAt } = await stored(t)
  Object.defineProperty(viewOf(zk.replica), 'stateLimitBytes', { value: 2_000_000 })
  await make({
    '/s/store-keys-1': '{"keys":5}'.padEnd(200_000),
    '/s/store-keys-2': '{"keys":12}'.padEnd(200_000),
    '/s/store-keys-2-1': 'x'.repeat(80_000),
    '/s/store-batch-0000000003': 'x'.repeat(300_000),
    '/new/store-batch-0000000001': 'x'.repeat(512 * 1024 + 1),
  })
  t.deepEqual((await recipeAt('/s')).keys, { count: 12, isExact: false, znodes: 4, bytes: 780_000 })
  t.deepEqual((await recipeAt('/new')).keys, { isExact: false, znodes: 1, bytes: 524_289 })
  t.deepEqual((await api('overview')).stores.rows, [
    { path: '/s', bytes: 780_000, fullness: 0.7, problems: ['nearlyFull'] },
    { path: '/new', bytes: 524_289, fullness: 0, problems: [] },
  ])
})

test('the overview has the 50 queues with the most problems, and then goes by their paths', async (t) => {
  const { zk, api, make, bury } = await stored(t)
  await zk.create('/queues')
  await Promise.all(Array.from({ length: 48 }, (_, n) => zk.create(`/queues/${57 - n}`)))
  await make({
    '/queues/10/other': '',
    '/other/queues/a': '',
    [`/y/timers/a@1,1`]: '',
    [`/x/timers/a@1,1`]: '',
    '/schedules/none': '',
  })
  await bury(new Queue(zk, '/z'), 'no')
  for (const path of ['/y', '/z', '/']) await new Queue(zk, path).pause()
  const { queues, schedules } = await api('overview')
  const rows = queues.rows.map(({ path, problems }: Report) => [path, ...problems].join(' '))
  t.deepEqual(
    [queues.total, rows.length, rows.at(-1), ...rows.slice(0, 5)],
    [52, 50, '/queues/55', '/z dead paused', '/ paused', '/x overdue', '/y paused', '/queues/10'],
  )
  t.deepEqual(schedules, { total: 0, rows: [] })
  t.deepEqual(fieldOf('path', (await api('overview?filter=/X')).queues.rows), ['/x'])
})

test('a timed pause ends by itself, and then neither it nor a blocked key hides a missing worker', async (t) => {
  const { zk, api, at } = await stored(t)
  const [timed, blocked, free] = ['/timed', '/blocked', '/free'].map((path) => new Queue(zk, path))
  await timed!.pause({ duration: 20_000 })
  await timed!.put('')
  for (const queue of [blocked!, free!]) await queue.put('', { key: 'a', delay: 90_000 })
  await blocked!.put('', { key: 'a' })
  await free!.put('', { key: 'b' })
  await free!.put('', { key: 'b', delay: 90_000 })
  const problemsAt = async (ms: number): Promise<string[]> => {
    at(ms)
    return (await api('overview')).queues.rows.flatMap(({ path, problems }: Report) =>
      problems.map((one: string) => `${path} ${one}`),
    )
  }
  t.deepEqual(await problemsAt(19_999), ['/free noWorker', '/timed paused'])
  t.deepEqual(await problemsAt(20_000), ['/free noWorker'])
  t.deepEqual(await problemsAt(30_000), ['/free noWorker', '/timed noWorker'])
})

test('only a change of the item that is next shows progress, and only within two minutes', async (t) => {
  const { zk, api, at } = await stored(t)
  const queue = new Queue(zk, '/q')
  for (const [id, priority] of [200, 100, 100, 100, 100, 200].entries())
    await queue.put('', { id: String(id), priority })
  const rows = [
    [20_000, 5, true],
    [20_000, 0, true],
    [20_000, 4, true],
    [139_999, 1, false],
    [259_999, 2, true],
  ] as const
  for (const [ms, taken, lacksWorker] of rows) {
    at(ms)
    await queue.cancel(String(taken))
    t.like(await api('queue?path=/q'), { lacksWorker }, `item ${taken}`)
  }
})

test('each item of a queue has its times, failures and error', async (t) => {
  const { zk, api, at, recipeAt, bury } = await stored(t)
  const queue = new Queue(zk, '/q')
  const error = 'e'.repeat(2001)
  await bury(queue, 'no', { id: 'd', key: 'k' })
  await queue.put('x', { id: 'f' })
  const path = await queue.put('x')
  await queue.put('x', { id: 'cancelled' })
  await queue.put('x', { priority: 1, delay: 9000 })
  await queue.put('x', { delay: 5000 })
  at(100)
  const stop = new AbortController()
  const fail = (): Promise<never> => (stop.abort(), Promise.reject(new Error(error)))
  const options = { retryDelay: 700, signal: stop.signal, onError: () => undefined }
  await Promise.allSettled([queue.consume(fail, options)])
  for (let count = 0; count < 2; count++) await queue.takeLocked()
  await queue.cancel('cancelled', { running: true })
  t.deepEqual(await recipeAt('/q'), {
    kind: 'queue',
    path: '/q',
    holding: 2,
    waiting: 2,
    holders: [],
    waiters: [],
    counts: { waiting: 0, running: 1, delayed: 3, dead: 1 },
    oldestAgeMs: 100,
    dead: 1,
  })
  const common = { priority: 100, createdAt: T, bytes: 1, data: 'x' }
  const { items } = await api('queue?path=/q&state=running')
  const running = { path, state: 'running', attempts: 0, startedAt: T + 100, member: 1 }
  t.deepEqual(items, [{ ...common, ...running, version: items[0].version }])
  t.like(await api('queue?path=/q&state=delayed'), {
    retrying: 1,
    groups: undefined,
    items: [
      { ...common, id: 'f', attempts: 1, error, failedAt: T + 100, dueAt: T + 800 },
      { dueAt: T + 5000 },
      { dueAt: T + 9000 },
    ],
  })
  t.like(await api('queue?path=/q'), {
    items: [{ ...common, id: 'd', key: 'k', attempts: 1, error: 'no', failedAt: T }],
    groups: [{ error: 'no', count: 1 }],
  })
  for (const query of ['id=none', 'id=cancelled', 'number=99', 'group=none'])
    t.like(await api(`queue?path=/q&${query}`), { total: 0 })
  const { count, errors } = await api('deletion?path=/q&state=delayed')
  t.deepEqual([count, fieldOf('error', errors)], [3, [error]])
  at(800)
  t.like(await recipeAt('/q'), { holding: 1, waiting: 3 })
})

test('the plot of dead letters has steps of whole seconds, minutes, hours or days', async (t) => {
  const { zk, api, at, bury } = await stored(t)
  await bury(new Queue(zk, '/q'), 'no')
  const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]
  for (const [ageMs, stepMs, bucket] of [
    [-5000, 1000, 59],
    [minute, 1000, 0],
    [61 * minute, 2 * minute, 29],
    [61 * hour, 2 * hour, 29],
    [61 * day, 2 * day, 29],
  ] as const) {
    at(ageMs)
    const counts = Array.from({ length: 60 }, (_, index) => Number(index === bucket))
    t.deepEqual((await api('queue?path=/q')).deaths, { stepMs, counts })
  }
})
