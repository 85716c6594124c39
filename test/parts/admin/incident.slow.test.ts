// The console's front page, the page of a queue, and their actions.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { DeletionReport } from '../../../lib/admin/console/deletion-report.js'
import type { OverviewReport } from '../../../lib/admin/console/overview-report.js'
import type { ItemReport, QueueReport } from '../../../lib/admin/console/queue-report.js'
import { viewOf } from '../../../lib/app/view/gateway-sessions.js'
import type { Session } from '../../../lib/index.js'
import { Lock, Queue, RateLimiter, Store, schedule } from '../../../lib/recipes/index.js'
import { OpenQueue } from '../../../lib/recipes/queue/stored/open-queue.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { world } from '../testing/support.js'
import { ask, unlocked } from './support.js'

const HOUR_MS = 3_600_000
const path = '/queues/a%2Fb'
const headers = { 'x-vivarium-write': '1' }
const ignore = (): void => undefined
const fail = (): Promise<void> => Promise.reject(new Error('down'))
const SLOW_RETRIES = { attempts: 5, retryDelay: HOUR_MS, onError: ignore }

type Given = Record<string, string>

/** The parameters of an action on a listed item. */
function targetOf(item: ItemReport | undefined): Given {
  return { path: item?.path ?? '', version: item?.version ?? '' }
}

interface Scene {
  readonly ensemble: Ensemble
  readonly zk: Session
  readonly queue: Queue
  readonly advance: (ms: number) => Promise<unknown>
  readonly call: (method: string, route: string, given?: Given, body?: string) => Promise<object>
  readonly page: (given?: Given) => Promise<QueueReport>
  /** The series of the queue metrics. */
  readonly series: () => Promise<string[]>
  readonly problems: () => Promise<string[]>
  readonly bury: (id: string, error: string) => Promise<void>
}

async function scene(t: ExecutionContext): Promise<Scene> {
  const ensemble = await world(t, { size: 1 })
  const zk = await ensemble.join(1)
  const handler = unlocked(zk, { write: true })
  t.teardown(() => handler.close())
  const queue = new Queue(zk, path)
  const call: Scene['call'] = async (method, route, given, body = '') => {
    const url = `/api/${route}?${new URLSearchParams(given).toString()}`
    return JSON.parse((await ask(handler, url, { method, headers, body })).body) as object
  }
  return {
    ensemble,
    zk,
    queue,
    call,
    advance: (ms) => ensemble.advance(ms),
    page: async (given) => (await call('GET', 'queue', { path, ...given })) as QueueReport,
    series: async () => (await ask(handler, '/metrics')).body.match(/^vivarium_queue.*/gm) ?? [],
    problems: async () => {
      const { queues, schedules, stores } = (await call('GET', 'overview')) as OverviewReport
      const rows = [...queues.rows, ...schedules.rows, ...stores.rows]
      return rows.flatMap(({ name, problems }) => problems.map((one) => `${name} ${one}`))
    },
    bury: async (id, error) => {
      await queue.put('', { id })
      await (await queue.takeLocked()).bury(new Error(error))
    },
  }
}

test('the front page names a paused queue, dead letters, and items that no worker takes', async (t) => {
  const { zk, queue, call, problems, bury, advance } = await scene(t)
  await new Lock(zk, '/locks/paused').acquire()
  await call('POST', 'queue', { path, action: 'pause' })
  t.deepEqual(await problems(), ['a/b paused'])
  await queue.put('')
  await advance(20_000)
  t.deepEqual(await problems(), ['a/b paused'])
  await call('POST', 'queue', { path, action: 'resume' })
  t.deepEqual(await problems(), [], 'workers get time to begin')
  await advance(20_000)
  t.deepEqual(await problems(), ['a/b noWorker'])
  await bury('a', 'down')
  t.deepEqual(await problems(), ['a/b dead'])
})

for (const [name, job, options] of [
  ['for a rate', ignore, { rate: { limit: 1, interval: HOUR_MS } }],
  ['behind the retry of their key', fail, SLOW_RETRIES],
  ['for a long job', () => new Promise<void>(ignore), {}],
] as const) {
  test(`items that wait ${name} do not lack a worker`, async (t) => {
    const { queue, page, advance } = await scene(t)
    for (const data of 'abc') await queue.put(data, { key: 'k' })
    queue.consume(job, options).catch(ignore)
    await advance(45_000)
    t.like(await page(), { counts: { waiting: 2 }, lacksWorker: false })
  })
}

test('the deletion of a group spares another status, and another end of a long error', async (t) => {
  const { call, page, bury } = await scene(t)
  const start = 'at the same place\n'.repeat(200)
  const errors = ['API error 503', `${start}unreachable`, 'API error 404', `${start}duplicate`]
  for (const error of errors) await bury(error.slice(-9), error)
  const { groups = [] } = await page()
  t.deepEqual(new Set(groups.map(({ error }) => error)), new Set(errors))
  for (const { group } of groups.filter(({ error }) => errors.indexOf(error) >= 2))
    t.like(await call('POST', 'queue', { path, action: 'clear', state: 'dead', group }), {
      count: 1,
    })
  t.like((await page()).items, [{ error: errors[1] }, { error: errors[0] }])
})

test('a later flood of ids does not widen the group that is deleted', async (t) => {
  const { call, page, bury } = await scene(t)
  for (const id of ['1', '404']) await bury(id, `order ${id}`)
  const { groups = [], until } = await page()
  const { group } = groups.find(({ error }) => error === 'order 1')!
  for (let id = 500; id < 560; id++) await bury(String(id), `order ${id}`)
  t.like((await page()).groups, [{ count: 62 }])
  const seen = { path, state: 'dead', group, until: String(until) }
  t.like(await call('GET', 'deletion', seen), { count: 1, errors: [{ error: 'order 1' }] })
  t.like(await call('POST', 'queue', { ...seen, action: 'clear' }), { count: 1 })
})

test('a deletion spares an error that it has not shown, also if its item enters the state without a write', async (t) => {
  const { queue, call, page, advance } = await scene(t)
  const failing = (data: Buffer): Promise<void> => Promise.reject(new Error(String(data)))
  queue.consume(failing, SLOW_RETRIES).catch(ignore)
  await queue.put('early')
  await advance(HOUR_MS / 2)
  await queue.put('late')
  await advance(1000)
  await queue.pause()
  await queue.put('never tried')
  await advance(HOUR_MS / 2 + 60_000)
  const seen = { path, state: 'waiting', until: String((await page()).until) }
  const report = (await call('GET', 'deletion', seen)) as DeletionReport
  t.like(report, { count: 2, errors: [{ error: 'early', count: 1 }] })
  await advance(HOUR_MS / 2)
  t.like(await queue.counts(), { waiting: 3 })
  const asked = { ...seen, action: 'clear', shown: '1' }
  t.like(await call('POST', 'queue', asked, report.digests), { count: 2 })
  t.like(await page(), { total: 1, items: [{ error: 'late' }] })
})

test('one item is not deleted if it has failed after it was shown', async (t) => {
  const { queue, call, page, advance } = await scene(t)
  await queue.put('')
  const item = targetOf((await page()).items[0])
  queue.consume(fail, SLOW_RETRIES).catch(ignore)
  await advance(1000)
  t.like(await call('DELETE', 'item', item), { isChanged: false })
  t.like(await call('DELETE', 'item', targetOf((await page()).items[0])), { isChanged: true })
})

test('no action on a job that is gone hits a later job with its number', async (t) => {
  const { queue, call, page, bury } = await scene(t)
  await bury('a', 'down')
  const { items, until } = await page()
  const item = targetOf(items[0])
  await queue.clear('dead')
  await bury('b', 'down')
  t.is((await page()).items[0]?.path, item['path'])
  for (const method of ['POST', 'DELETE'])
    t.like(await call(method, 'dead-letter', item), { error: 'NO_NODE' })
  const all = { path, action: 'clear', state: 'dead', until: String(until) }
  t.like(await call('POST', 'queue', all), { count: 0 })
  await queue.clear('dead')
  await queue.put('', { delay: HOUR_MS })
  for (const method of ['POST', 'DELETE'])
    t.like(await call(method, 'item', { ...item, running: '1' }), { isChanged: false })
  t.like(await queue.counts(), { delayed: 1 })
})

test('a deletion spares a job that has got another value after it was counted', async (t) => {
  const { queue, call, page, advance } = await scene(t)
  for (const id of 'ab') await queue.put('old', { id })
  const seen = { path, state: 'waiting', until: String((await page()).until) }
  await advance(10)
  await queue.put('new', { id: 'a', replace: true })
  t.like(await call('POST', 'queue', { ...seen, action: 'clear' }), { count: 1 })
  t.like(await page(), { total: 1, items: [{ data: 'new' }] })
})

test('an action changes only the chosen group, and no item that is newer than the count', async (t) => {
  const { queue, call, page, bury } = await scene(t)
  for (const id of 'abcdefghijk') await bury(id, `order 1${id} is late`)
  await bury('4', 'other')
  const { groups = [], until } = await page()
  t.like(groups, [
    { count: 11, error: 'order 1k is late', pattern: 'order * is late' },
    { count: 1 },
  ])
  const { group } = groups[0]!
  t.like(await page({ group, limit: '2' }), { total: 11, items: [{ id: 'k' }, { id: 'j' }] })
  t.like(await page({ group, limit: '2', offset: '18' }), { offset: 10, items: [{ id: 'a' }] })
  await bury('5', 'order 5 is late')
  const shown = { path, state: 'dead', until: String(until) }
  t.like(await call('POST', 'queue', { ...shown, action: 'retryAll', group }), { count: 11 })
  t.like(await call('POST', 'queue', { ...shown, action: 'clear' }), { count: 1 })
  t.like(await call('POST', 'queue', { path, action: 'clear' }), { error: 'BAD_ARGUMENTS' })
  t.like(await queue.counts(), { waiting: 11, dead: 1 })
})

test('a long id is found as it was given', async (t) => {
  const { page, bury } = await scene(t)
  const id = 'a/b,\u202E'.repeat(30)
  await bury(id, 'down')
  t.like((await page({ id })).items, [{ id, state: 'dead', error: 'down' }])
})

test('a dead letter without its error says so, and is grouped', async (t) => {
  const { zk, queue, page } = await scene(t)
  await queue.put('')
  await queue.takeLocked()
  // A worker sends this command if the state is full.
  const { copy, writes } = OpenQueue.of(zk, path)
  const [job] = copy.table.running
  await writes.send(['bury', 0, job!.number, job!.run!.id])
  const { items, groups } = await page()
  for (const one of [items[0], groups?.[0]]) t.regex(one?.error ?? '', /not stored/)
})

test('an item without an id shows its error and no id, and can be run and removed', async (t) => {
  const { queue, call, page, problems, advance } = await scene(t)
  await queue.put('', { attempts: 9 })
  queue.consume(fail, SLOW_RETRIES).catch(ignore)
  await advance(1000)
  t.like(await call('GET', 'recipes'), { recipes: [{ holding: 1, waiting: 0 }] })
  t.deepEqual(await problems(), ['a/b retrying'])
  t.like(await call('POST', 'item', targetOf((await page()).items[0])), { isChanged: true })
  await advance(10_000)
  t.like(await page(), { state: 'delayed', items: [{ id: undefined, attempts: 2, error: 'down' }] })
  const item = targetOf((await page()).items[0])
  for (const other of ['/', '/queues', path, 'x'])
    t.like(await call('DELETE', 'item', { path: other }), { error: 'BAD_ARGUMENTS' })
  t.like(await call('DELETE', 'item', item), { isChanged: true })
  t.like(await call('DELETE', 'item', item), { error: 'NO_NODE' })
})

test('a job that backs off after crashes needs attention, and shows the reason', async (t) => {
  const { ensemble, zk, queue, call, page, problems, advance } = await scene(t)
  await queue.put('')
  for (const crashes of [true, true, false]) {
    const session = await zk.replica.openSession()
    new Queue(session, path).consume(() => new Promise(ignore), { onError: ignore }).catch(ignore)
    await advance(6000)
    if (crashes) await ensemble.expire(session)
  }
  t.regex((await page({ state: 'delayed' })).items[0]?.error ?? '', /^2 processes have died/)
  t.deepEqual(await problems(), ['a/b retrying'])
  t.like(await call('GET', 'search', { text: 'have died' }), { total: 1 })
})

test('a schedule can be run manually, and its failure needs attention', async (t) => {
  const { zk, call, problems, advance } = await scene(t)
  schedule(zk, 'bills', '7 3 29 2 *', fail, { onError: ignore }).catch(ignore)
  await advance(1000)
  t.deepEqual(await problems(), [])
  t.like(await call('POST', 'schedule', { path: '/schedules/bills' }), { outcome: 'started' })
  await advance(1000)
  t.deepEqual(await problems(), ['bills failed'])
  t.like(await call('GET', 'recipes'), {
    recipes: [{ schedule: { ended: { error: 'down', byHand: true } } }],
  })
})

test('a key is looked up, a limit is reset, and a nearly full store needs attention', async (t) => {
  const { zk, call, problems, advance } = await scene(t)
  Object.defineProperty(viewOf(zk.replica), 'stateLimitBytes', { value: 10_000_000 })
  const store = new Store(zk, '/stores/s')
  await store.set('k', null)
  t.like(await call('GET', 'store', { path: store.path, key: 'k' }), { isFound: true, value: null })
  t.like(await call('GET', 'store', { path: store.path, key: 'x' }), { isFound: false })
  const limiter = new RateLimiter(zk, '/limits/l', { limit: 3, interval: HOUR_MS })
  await limiter.consume('k', 3)
  t.like(await call('GET', 'limit', { path: limiter.path, key: 'k' }), { points: 3 })
  for (const one of [limiter.path, '/typo']) await call('DELETE', 'limit', { path: one, key: 'k' })
  t.like(await limiter.consume('k'), { remaining: 2 })
  t.is(zk.existsSync('/typo'), null)
  t.deepEqual(await problems(), [])
  for (const key of 'abcd') await store.set(key, 'x'.repeat(380_000))
  await advance(100_000)
  t.deepEqual(await problems(), ['s nearlyFull'])
})

test('actions need the option write, its header and the token, and reads obey ACLs', async (t) => {
  const { zk, page, problems, bury } = await scene(t)
  const [reader, writer, guarded] = [
    unlocked(zk),
    unlocked(zk, { write: true }),
    unlocked(zk, { write: true, token: 't' }),
  ]
  for (const handler of [reader, writer, guarded]) t.teardown(() => handler.close())
  for (const route of ['queue', 'item', 'schedule', 'limit']) {
    const [url, method] = [`/api/${route}`, route === 'limit' ? 'DELETE' : 'POST']
    t.regex(String((await ask(reader, url, { method, headers })).status), /40[45]/)
    t.is((await ask(writer, url, { method })).status, 403)
    t.is((await ask(guarded, url, { method, headers })).status, 401)
  }
  await bury('a', 'secret')
  await zk.setACL(path, [{ scheme: 'digest', id: 'other:x', perms: 31 }])
  t.like(await page(), { error: 'NO_AUTH' })
  t.deepEqual(await problems(), [])
})

test('completed jobs are listed, found and deleted, and count as no items', async (t) => {
  const { zk, call, page, series, advance } = await scene(t)
  await zk.createPath('/releases/completed/1.2', '')
  t.is((await series()).length, 5)
  const own = { path: '/elsewhere' }
  const queue = new Queue(zk, own.path).withResults()
  queue.consume((data) => [String(data)], { keepCompleted: { count: 9 } }).catch(ignore)
  for (const id of 'abc') await queue.put(id, { id })
  await advance(1000)
  t.like(await call('GET', 'overview'), { queues: { total: 1, rows: [{ ...own, completed: 3 }] } })
  t.like(await call('GET', 'recipes', { all: '1' }), { recipes: [{ kind: 'queue', completed: 3 }] })
  t.deepEqual(
    (await series()).filter((line) => !line.endsWith(' 0')),
    ['vivarium_queue_completed_jobs{queue="/elsewhere"} 3'],
  )
  t.like(await page({ ...own, id: 'a' }), { items: [{ result: { data: '["a"]' } }] })
  const { items, state, until } = await page(own)
  t.deepEqual(
    items.map(({ id }) => id),
    ['c', 'b', 'a'],
  )
  await call('DELETE', 'item', targetOf(items[0]))
  await queue.put('', { id: 'later' })
  await advance(1000)
  const seen = { ...own, state, until: String(until) }
  t.like(await call('GET', 'deletion', seen), { count: 2 })
  t.like(await call('POST', 'queue', { ...seen, action: 'clear', shown: '1' }), { count: 2 })
  t.like(await page(own), { completed: 1, items: [{ id: 'later' }] })
})

test('a running job shows its progress, and counts nowhere once it is cancelled', async (t) => {
  const { queue, call, page, advance } = await scene(t)
  for (const data of 'ab') await queue.put(data)
  const item = await queue.takeLocked()
  item.progress(0)
  await advance(1000)
  t.like(await page({ state: 'running' }), { items: [{ progress: { data: '0' } }] })
  t.like(await call('GET', 'recipes', { all: '1' }), { total: 1 })
  const target = targetOf((await page({ state: 'running' })).items[0])
  t.like(await call('DELETE', 'item', target), { isChanged: false })
  t.like(await call('DELETE', 'item', { ...target, running: '1' }), { isChanged: true })
  await advance(1000)
  t.like(item.signal.reason, { code: 'JOB_CANCELLED' })
  const counts = { waiting: 1, running: 0, delayed: 0, dead: 0 }
  t.deepEqual(await queue.counts(), counts)
  t.like(await call('GET', 'recipes'), { recipes: [{ counts, holding: 0, waiting: 1 }] })
})

test('a schedule can be removed only when no process runs it', async (t) => {
  const { zk, call, problems, advance } = await scene(t)
  const stop = new AbortController()
  const report = { path: '/schedules/report' }
  schedule(zk, 'report', '0 * * * *', ignore, { signal: stop.signal }).catch(ignore)
  await advance(1000)
  t.like(await call('DELETE', 'schedule', report), { error: 'NOT_EMPTY' })
  stop.abort()
  await advance(100)
  t.deepEqual(await problems(), ['report noProcess'])
  t.deepEqual(await call('DELETE', 'schedule', report), report)
  t.deepEqual(await problems(), [])
  await zk.create('/other', '{}')
  t.like(await call('DELETE', 'schedule', { path: '/other' }), { error: 'NO_NODE' })
})

test('stored schedules are listed and removed, and need attention while they are overdue', async (t) => {
  const { queue, call, page, problems, series, advance } = await scene(t)
  // These ids look like the znodes of an item and of a topic.
  await queue.schedule('item-1', { every: 24 * HOUR_MS }, 'x')
  await queue.schedule('messages', { every: 5000 }, 'y', { overlap: false })
  await advance(20_000)
  t.deepEqual(await problems(), ['a/b overdue'])
  t.like(await call('GET', 'recipes', { all: '1' }), { total: 1, recipes: [{ schedules: 2 }] })
  t.deepEqual(
    (await series()).filter((line) => !line.endsWith(' 0')),
    [
      `vivarium_queue_schedules{queue="${path}"} 2`,
      `vivarium_queue_overdue_schedules{queue="${path}"} 1`,
    ],
  )
  t.like(await page(), {
    overdue: 1,
    storedSchedules: [{ id: 'messages', skipped: 0 }, { data: 'x' }],
  })
  t.like(await page({ state: 'schedules', id: 'item-1' }), { total: 1 })
  t.like(await call('DELETE', 'stored-schedule', { path, id: 'messages' }), { isChanged: true })
  t.deepEqual(await problems(), [])
})

test('the late schedules of a paused queue are overdue only after it is resumed', async (t) => {
  const { queue, page, problems, series, advance } = await scene(t)
  await queue.schedule('digest', { every: 5000 }, 'x')
  await advance(20_000)
  for (const [verb, overdue, problem] of [
    ['pause', 0, 'a/b paused'],
    ['resume', 1, 'a/b overdue'],
  ] as const) {
    await queue[verb]()
    await advance(5000)
    t.deepEqual(await problems(), [problem])
    t.like(await page(), { overdue, storedSchedules: [{ overdue: overdue > 0 }] })
    t.true(
      (await series()).includes(`vivarium_queue_overdue_schedules{queue="${path}"} ${overdue}`),
    )
  }
})
