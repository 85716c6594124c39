// The figures of queues in the console and in the metrics, compared with `Queue.counts()`.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { AdminHandler, AdminOptions } from '../../../lib/admin/index.js'
import type { QueueReport } from '../../../lib/admin/console/queue-report.js'
import type { RecipeReport, RecipesReport } from '../../../lib/admin/console/recipe-report.js'
import { Directory } from '../../../lib/admin/directory.js'
import { Metrics } from '../../../lib/admin/metrics.js'
import { queueLines, summarize } from '../../../lib/admin/queue-metrics.js'
import { wholeState } from '../../../lib/app/view/whole-state.js'
import type { Session } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { world } from '../testing/support.js'
import { ask, unlocked } from './support.js'
import type { Asked } from './support.js'

const PROMTOOL = '/usr/bin/promtool'
const NONE = { waiting: 0, running: 0, delayed: 0, dead: 0 }
const HOUR_MS = 3_600_000

interface Scene {
  readonly ensemble: Ensemble
  readonly zk: Session
  readonly handler: AdminHandler
  readonly recipes: () => Promise<readonly RecipeReport[]>
  readonly page: (path: string, state?: string) => Promise<QueueReport>
  readonly scrape: (asked?: Asked) => Promise<string>
}

async function scene(
  t: ExecutionContext,
  options?: AdminOptions,
  size: number = 1,
): Promise<Scene> {
  const ensemble = await world(t, { size })
  const zk = await ensemble.join(1)
  const handler = unlocked(zk, options)
  t.teardown(() => handler.close())
  const recipes = async (): Promise<readonly RecipeReport[]> =>
    (JSON.parse((await ask(handler, '/api/recipes?all=1')).body) as RecipesReport).recipes
  const scrape = async (asked?: Asked): Promise<string> =>
    (await ask(handler, '/metrics', asked)).body
  const page: Scene['page'] = async (path, state = 'waiting') =>
    JSON.parse((await ask(handler, `/api/queue?path=${path}&state=${state}`)).body) as QueueReport
  return { ensemble, zk, handler, recipes, page, scrape }
}

/** Reads the series of one queue, or those without the label `queue`. A missing series is `NaN`. */
function figuresIn(body: string, queue?: string): { counts: object; seconds: number } {
  const valueOf = (series: string): number => {
    const line = body.split('\n').find((one) => one.startsWith(`vivarium_queue_${series} `))
    return Number(line?.split(' ').at(-1))
  }
  const label = queue === undefined ? '' : `queue="${queue}"`
  const counts = Object.keys(NONE).map((state) => {
    return [state, valueOf(`items{${label && `${label},`}state="${state}"}`)] as const
  })
  const seconds = valueOf(`oldest_item_seconds${label && `{${label}}`}`)
  return { counts: Object.fromEntries(counts), seconds }
}

for (const path of ['/jobs', '/']) {
  test(`the console, the metrics and counts() agree on each state (${path})`, async (t) => {
    const { ensemble, zk, recipes, scrape, page } = await scene(t)
    const queue = new Queue(zk, path)
    await queue.put('dead', { id: 'dead', key: 'k' })
    await (await queue.takeLocked()).bury(new Error('no'))
    await queue.put('fails', { id: 'fails' })
    const oldest = await queue.get('fails')
    await ensemble.advance(20_000)
    for (const data of ['runs', 'behind', 'behind', 'behind']) await queue.put(data, { key: 'k' })
    await queue.put('later', { delay: HOUR_MS })
    const work = (data: Buffer): Promise<void> =>
      String(data) === 'fails' ? Promise.reject(new Error('no')) : new Promise(() => undefined)
    const options = { attempts: 2, retryDelay: HOUR_MS, concurrency: 3, onError: () => undefined }
    queue.consume(work, options).catch(() => undefined)
    await ensemble.advance(10_000)
    const counts = { waiting: 3, running: 1, delayed: 2, dead: 1 }
    t.deepEqual(await queue.counts(), counts)
    const [report] = await recipes()
    t.like(report, { path, counts, holding: 2, waiting: 4, dead: 1 })
    const ageMs = zk.clock.wall() - Number(oldest?.createdAt)
    t.is(report?.oldestAgeMs, ageMs, 'the item that awaits its retry is the oldest')
    t.deepEqual(figuresIn(await scrape(), path), { counts, seconds: ageMs / 1000 })
    t.like(await page(path), { counts, oldestAgeMs: ageMs })
  })
}

test('the age of a delayed item begins when it is due, also if no process ends its delay', async (t) => {
  const { ensemble, zk, recipes, scrape } = await scene(t)
  const producer = await zk.replica.openSession()
  await new Queue(producer, '/jobs').put('a', { id: 'a', delay: 60_000 })
  const dueAt = Number((await new Queue(producer, '/jobs').get('a'))?.createdAt) + 60_000
  await producer.close()
  await ensemble.advance(5000)
  t.like(await recipes(), [{ counts: { ...NONE, delayed: 1 }, oldestAgeMs: undefined }])
  t.is(figuresIn(await scrape(), '/jobs').seconds, 0)
  await ensemble.advance(60_000)
  const { counts, seconds } = figuresIn(await scrape(), '/jobs')
  t.deepEqual([counts, seconds], [{ ...NONE, waiting: 1 }, (zk.clock.wall() - dueAt) / 1000])
  t.deepEqual(counts, await new Queue(zk, '/jobs').counts())
})

test('the console shows ids and keys as they were put, and no other recipe for them', async (t) => {
  const { zk, recipes, page } = await scene(t)
  const queue = new Queue(zk, '/jobs')
  const texts = ['', '.', 'a/b,c@d=e', '%2C', '😀\n', 'lock-0000000001', 'x'.repeat(65)]
  for (const text of texts) await queue.put('', { id: text, key: text })
  await (await queue.takeLocked()).bury(new Error('no'))
  await queue.takeLocked()
  t.is((await recipes()).length, 1)
  const pages = await Promise.all(['dead', 'running', 'waiting'].map((one) => page('/jobs', one)))
  t.deepEqual(
    pages.flatMap(({ items }) => items.map(({ id, key }) => [id, key])),
    texts.map((text) => [text, text]),
  )
})

test('the console retries a dead letter only while its id is free, and deletes it in any case', async (t) => {
  const { zk, handler, page } = await scene(t, { write: true })
  const queue = new Queue(zk, '/jobs')
  const idAndKey = { id: 'a/b-1', key: 'k,' }
  for (const data of ['first', 'second']) {
    await queue.put(data, idAndKey)
    await (await queue.takeLocked()).bury(new Error('no'))
  }
  const [second, first] = (await page('/jobs', 'dead')).items
  const settle = (method: string, letter: typeof first): ReturnType<typeof ask> => {
    const query = new URLSearchParams({ path: letter!.path, version: letter!.version }).toString()
    return ask(handler, `/api/dead-letter?${query}`, {
      method,
      headers: { 'x-vivarium-write': '1' },
    })
  }
  t.is((await settle('POST', first)).status, 200)
  const { status, body } = await settle('POST', second)
  t.is(status, 409)
  t.regex(body, /NODE_EXISTS.*another item with its id/)
  t.is((await settle('DELETE', second)).status, 200)
  t.like(await page('/jobs'), { counts: { ...NONE, waiting: 1 }, items: [idAndKey] })
})

test('the metrics name queues only to a client that sends the token', async (t) => {
  const [trusted, other] = [{ headers: { authorization: 'Bearer t' } }, {}]
  const { zk, scrape } = await scene(t, { token: 't' })
  t.deepEqual(figuresIn(await scrape(other)), { counts: NONE, seconds: 0 })
  for (const path of ['/secret', '/secret', '/secret "\\']) await new Queue(zk, path).put('')
  const [named, totals] = await Promise.all([scrape(trusted), scrape(other)])
  t.deepEqual(figuresIn(named, '/secret \\"\\\\').counts, { ...NONE, waiting: 1 })
  t.deepEqual(figuresIn(named).counts, NONE)
  t.deepEqual(figuresIn(totals).counts, { ...NONE, waiting: 3 })
  t.notRegex(totals, /secret/)
  if (existsSync(PROMTOOL)) execFileSync(PROMTOOL, ['check', 'metrics'], { input: named })
})

test('the metrics name the 100 largest queues, and sum the others', async (t) => {
  const queues = Array.from({ length: 300 }, (_, index) => {
    return { path: `/${index}`, counts: { ...NONE, dead: index }, oldestAgeMs: index * 1000 }
  })
  const summary = await summarize(queues)
  const totals = queueLines(summary, () => false).join('\n')
  const named = queueLines(summary, () => true).join('\n')
  t.is(named.match(/seconds\{queue=/g)?.length, 100)
  t.deepEqual(figuresIn(named, '/200'), { counts: { ...NONE, dead: 200 }, seconds: 200 })
  t.deepEqual(figuresIn(named), { counts: { ...NONE, dead: 19_900 }, seconds: 199 })
  t.deepEqual(figuresIn(totals), { counts: { ...NONE, dead: 44_850 }, seconds: 299 })
})

test('the metrics count the queues without a session and without a leader', async (t) => {
  const { ensemble, zk, handler, scrape } = await scene(t, {}, 3)
  await new Queue(zk, '/jobs').put('')
  await ensemble.expire(zk)
  t.deepEqual(figuresIn(await scrape(), '/jobs').counts, { ...NONE, waiting: 1 })
  for (const id of [2, 3]) await ensemble.kill(id)
  await ensemble.advance(30_000)
  const body = await scrape()
  t.regex(body, /^vivarium_established 0$/m)
  t.deepEqual(figuresIn(body, '/jobs').counts, { ...NONE, waiting: 1 })
  await ensemble.close()
  t.is((await ask(handler, '/metrics')).status, 200)
})

test('a long queue is counted alike with and without a session, also from its checkpoint', async (t) => {
  const { ensemble, zk, scrape } = await scene(t)
  const withoutSession = unlocked({ replica: zk.replica })
  t.teardown(() => withoutSession.close())
  const queue = new Queue(zk, '/jobs')
  const put = (at: number): Promise<unknown> =>
    queue.put('', { id: String(at).padEnd(1000), delay: at % 3 === 0 ? HOUR_MS : 0 })
  await Promise.all(Array.from({ length: 1200 }, (_, at) => put(at)))
  await ensemble.advance(150_000)
  t.regex(zk.getChildrenSync('/jobs/log').children.join(), /queue-keys-\d+-0/)
  await put(1201)
  await (await queue.takeLocked()).bury(new Error('no'))
  await queue.takeLocked()
  const crashing = await zk.replica.openSession()
  await new Queue(crashing, '/jobs').takeLocked()
  await ensemble.expire(crashing)
  const counts = { waiting: 799, running: 1, delayed: 400, dead: 1 }
  t.deepEqual(await queue.counts(), counts)
  t.deepEqual(figuresIn(await scrape(), '/jobs').counts, counts)
  t.deepEqual(figuresIn((await ask(withoutSession, '/metrics')).body, '/jobs').counts, counts)
  await zk.setACL('/jobs/log', [{ scheme: 'digest', id: 'other:x', perms: 31 }])
  t.deepEqual(figuresIn(await scrape(), '/jobs').counts, counts)
})

test('looking at a queue creates no znode, and keeps none', async (t) => {
  const { ensemble, zk, handler, page, scrape } = await scene(t, { write: true })
  const queue = new Queue(zk, '/jobs')
  await queue.put('', { id: 'a' })
  await queue.cancel('a')
  const headers = { 'x-vivarium-write': '1' }
  for (let round = 0; round < 8; round++) {
    await Promise.all([scrape(), page('/jobs'), page('/typo'), ask(handler, '/api/search?text=a')])
    for (const route of ['item', 'dead-letter'])
      await ask(handler, `/api/${route}?path=/typo%231&version=a`, { method: 'POST', headers })
    t.is(zk.existsSync('/typo'), null)
    await ensemble.advance(20_000)
  }
  t.is(zk.existsSync('/jobs/log'), null)
})

test('a queue of an earlier release is found, and similar znodes of a program stay', async (t) => {
  const { zk, scrape } = await scene(t)
  const own = ['/app/locks/paused', '/app/completed/1700000000000.1']
  const old = ['/jobs/items/item-0100-0000000001', '/queues/a/completed/id=a,1.2']
  for (const path of [...own, ...old]) await zk.createPath(path, '{}\n')
  const body = await scrape()
  t.deepEqual(figuresIn(body, '/jobs').counts, { ...NONE, waiting: 1 })
  t.regex(body, /^vivarium_queue_completed_jobs{queue="\/queues\/a"} 1$/m)
  t.deepEqual(
    [...own, ...old].filter((path) => zk.existsSync(path)),
    own,
  )
})

test('a damaged queue needs attention, and hides no other', async (t) => {
  const { zk, handler, scrape } = await scene(t)
  await zk.createPath('/bad/log/queue-batch-0000000001', '{')
  await new Queue(zk, '/jobs').put('')
  t.deepEqual(figuresIn(await scrape(), '/jobs').counts, { ...NONE, waiting: 1 })
  const { queues } = JSON.parse((await ask(handler, '/api/overview')).body)
  t.like(queues.rows, [{ path: '/bad', problems: ['unreadable'] }, { path: '/jobs' }])
})

test('the console shows and groups a dead letter whose znodes were deleted', async (t) => {
  const { zk, page } = await scene(t)
  const queue = new Queue(zk, '/jobs')
  await queue.put('a')
  await (await queue.takeLocked()).bury(new Error('no'))
  for (const name of zk.getChildrenSync('/jobs').children)
    if (name !== 'log') await zk.delete(`/jobs/${name}`)
  const { items, groups = [] } = await page('/jobs', 'dead')
  for (const one of [items[0], groups[0]]) t.regex(one?.error ?? '', /has lost its value/)
})

test('a long list keeps its order, on the first page and on the last', async (t) => {
  const { ensemble, zk, handler } = await scene(t)
  const queue = new Queue(zk, '/jobs')
  const jobs = Array.from({ length: 12_000 }, (_, at) => ({
    id: String(at),
    priority: (at * 7) % 5,
  }))
  await Promise.all(jobs.map((job) => queue.put('', { ...job, delay: 60_000 })))
  await ensemble.advance(70_000)
  t.like(await queue.counts(), { waiting: jobs.length, delayed: 0 })
  const ids = jobs.toSorted((left, right) => left.priority - right.priority).map(({ id }) => id)
  for (const offset of [0, 2040, 2390, 7190, 11_975]) {
    const { body } = await ask(handler, `/api/queue?path=/jobs&offset=${offset}`)
    const { total, items } = JSON.parse(body) as QueueReport
    t.deepEqual([total, items.map(({ id }) => id)], [ids.length, ids.slice(offset, offset + 25)])
  }
})

test.serial('concurrent scrapes share one scan, which lets the event loop run', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1)
  const metrics = new Metrics(zk.replica, new Directory(zk.replica))
  t.teardown(() => metrics.close())
  const { znodes } = wholeState(zk.replica)
  let [scans, ticks] = [0, 0]
  const timer = setInterval(() => (ticks += 1), 0)
  t.teardown(() => clearInterval(timer))
  // The tree seems to go on until the event loop has run.
  function* endless(): Generator {
    scans += 1
    const end = performance.now() + 5000
    while (ticks < 2 && performance.now() < end) yield ['/', znodes.get('/')]
  }
  Object.defineProperty(znodes, Symbol.iterator, { value: endless, configurable: true })
  const request = { url: '/metrics' } as IncomingMessage
  await Promise.all([metrics.answerTo(request, () => true), metrics.answerTo(request, () => false)])
  Reflect.deleteProperty(znodes, Symbol.iterator)
  t.is(scans, 1)
  t.true(ticks >= 2)
})
