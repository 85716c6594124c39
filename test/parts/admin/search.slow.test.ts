// The console's search, and what it says about the end of a znode.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Session } from '../../../lib/index.js'
import { escaped } from '../../../lib/core/base/brief.js'
import { namedPath } from '../../../lib/recipes/common/named-paths.js'
import { Queue, Store } from '../../../lib/recipes/index.js'
import { world } from '../testing/support.js'
import { ask, unlocked } from './support.js'

test('a search finds paths and data in any letter case, but nothing that the session may not read', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1)
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  const acl = [{ perms: 4, scheme: 'world', id: 'anyone' }]
  await zk.create('/a', `${'x'.repeat(99)}Ärger (1.5)`)
  await zk.create('/b', 'ärger (105)')
  await zk.create('/ärger (1.5)')
  await zk.create('/hidden', 'ärger (1.5)', { acl })
  await zk.create('/hidden/ärger (1.5)')
  const search = async (rest: string): Promise<unknown> =>
    JSON.parse(
      (await ask(handler, `/api/search?text=${encodeURIComponent('äRGER (1.')}${rest}`)).body,
    )
  const first = { path: '/a', excerpt: [`…${'x'.repeat(60)}`, 'Ärger (1.', '5)'] }
  t.deepEqual(await search(''), { total: 2, matches: [first, { path: '/ärger (1.5)' }] })
  t.deepEqual(await search('&limit=1'), { total: 2, matches: [first], next: '/a' })
  t.is((await ask(handler, '/api/search?text=')).status, 400)
})

const TEXTS = [
  'ann@example.com',
  'shop/17',
  'a, b',
  '100% of %2F',
  'Größe 日本 😀',
  'say "C:\\new"',
  ' two\nlines\t',
  'x/é"'.repeat(30),
  '/'.repeat(1024),
]

/** The forms in which the command and the console show a text. */
function shownForms(text: string): string[] {
  return [text, escaped(text), /^\s/.test(text) ? JSON.stringify(text) : text]
}

async function consoleOf(t: ExecutionContext): Promise<{
  zk: Session
  get: (route: string, given: Record<string, string>) => Promise<Record<string, unknown>>
}> {
  const zk = await (await world(t, { size: 1 })).join(1)
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  const get = async (route: string, given: Record<string, string>): Promise<never> => {
    const { body } = await ask(handler, `/api/${route}?${new URLSearchParams(given).toString()}`)
    return JSON.parse(body) as never
  }
  return { zk, get }
}

test('ids, keys, values and errors are found by the text that is shown', async (t) => {
  const { zk, get } = await consoleOf(t)
  for (const [at, text] of TEXTS.entries()) {
    const [byId, byKey, byError] = ['id', 'key', 'error'].map((of) => new Queue(zk, `/${of}${at}`))
    const wanted = [await byId!.put('', { id: text }), await byKey!.put('', { key: text })]
    await byError!.put('')
    await (await byError!.takeLocked()).bury(new Error(text))
    const keys = new Store(zk, `/keys${at}`)
    await Promise.all([keys.set(text, 1), new Store(zk, `/values${at}`).set('k', { text })])
    wanted.push(`/error${at}#`, `/keys${at}/`, `/values${at}/`)
    for (const shown of new Set(shownForms(text))) {
      const matches = (await get('search', { text: shown }))['matches'] as { path: string }[]
      const missed = wanted.filter((start) => !matches.some(({ path }) => path.startsWith(start!)))
      t.deepEqual(missed, [], shown)
      t.like(await get('queue', { path: byId!.path, id: shown }), { items: [{ id: text }] })
      t.like(await get('store', { path: keys.path, key: shown }), { isFound: true })
    }
  }
  t.like(await get('search', { text: 'ann@example.org' }), { total: 0 })
})

test('a match names its job, and the data of a job that is gone is no match', async (t) => {
  const { zk, get } = await consoleOf(t)
  const queue = new Queue(zk, '/q')
  const [, path] = await Promise.all([queue.put('needle 1', { id: 'a' }), queue.put('needle 2')])
  await queue.cancel('a')
  const matches = [{ path, job: { queue: '/q', number: 2 }, excerpt: ['', 'needle', ' 2'] }]
  t.deepEqual(await get('search', { text: 'needle' }), { total: 1, matches })
  t.like(await get('queue', { path: '/q', number: '2' }), { items: [{ data: 'needle 2' }] })
})

test('each filter finds a name as it was given', async (t) => {
  const { zk, get } = await consoleOf(t)
  for (const name of TEXTS) await new Queue(zk, namedPath('queues', name)).put('')
  for (const filter of new Set(TEXTS.flatMap(shownForms))) {
    t.like(await get('overview', { filter }), { queues: { total: 1 } }, filter)
    t.like(await get('recipes', { filter }), { total: 1 }, filter)
    t.like(await get('znode', { path: '/queues', filter }), { matching: 1 }, filter)
  }
})

// Its longest search blocks the event loop for seconds.
test.serial(
  'an error is found with its line breaks as spaces, cut short, with stars, and at its greatest length',
  async (t) => {
    const { zk, get } = await consoleOf(t)
    const queue = new Queue(zk, '/q')
    const long = 'a "b" '.repeat(1500).trim()
    for (const error of ['order 17 failed:\n  no "stock"', long]) {
      await queue.put('')
      await (await queue.takeLocked()).bury(new Error(error))
    }
    const texts = ['failed: no "stock"', 'order 17 failed:\\n  n…', 'order * failed: no "stock"']
    for (const text of [...texts, long.slice(0, 7000)])
      t.like(await get('search', { text }), { total: 1 }, text.slice(0, 50))
  },
)

test('the report of a znode says if a queue keeps its jobs there', async (t) => {
  const { zk, get } = await consoleOf(t)
  await new Queue(zk, '/q').put('a')
  const [log, segment] = zk.getChildrenSync('/q').children.toSorted()
  const part = (role: string): object => ({ queuePart: { queue: '/q', role } })
  t.like(await get('znode', { path: `/q/${segment}` }), part('segment'))
  const { children } = await get('znode', { path: `/q/${log}` })
  t.regex(JSON.stringify(children), /"queue":"\/q","role":"(batch|checkpoint)"/)
  await zk.createPath(`/other/${segment}`)
  t.like(await get('znode', { path: `/other/${segment}` }), { queuePart: undefined })
})

test('the report of a znode has its time to live, and says if it is a container', async (t) => {
  const zk = await (await world(t, { size: 1 })).join(1)
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  await zk.create('/short', '', { ttl: 654_321 })
  await zk.create('/box', '', { container: true })
  const report = async (path: string): Promise<unknown> =>
    JSON.parse((await ask(handler, `/api/znode?path=${path}`)).body)
  t.like(await report('/short'), { ttl: 654_321, isContainer: undefined })
  t.like(await report('/box'), { ttl: undefined, isContainer: true })
  t.like(await report('/'), { ttl: undefined, isContainer: undefined })
})
