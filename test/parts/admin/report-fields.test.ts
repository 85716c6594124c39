// The whole reports of the console, and which znodes it takes for which recipe.
import test from 'ava'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import { payloadIn } from '../../../lib/admin/console/recipe-details.js'
import { givenNameOf, recipeZnodeOf } from '../../../lib/admin/console/recipe-znodes.js'
import { Queue, RateLimiter, Store } from '../../../lib/recipes/index.js'
import { fieldOf, scene } from './console-scene.js'
import type { Report } from './console-scene.js'

test('the name, the owner and the data of a znode tell its recipe', (t) => {
  const number = '0000000007'
  const rows: [path: string, owner: number, expected: string, data?: string][] = [
    [`/a/1-lock-${number}`, 1, 'lock /a 7'],
    [`/1-lock-${number}`, 1, 'lock / 7'],
    [`/a/1-lock-${number}`, 0, ''],
    [`/a/1-latch-${number}`, 1, 'election /a 7'],
    [`/a/1-permit-${number}`, 1, 'semaphore /a 7'],
    [`/a/1-__READ__${number}`, 1, 'readWriteLock /a 7 reader'],
    [`/a/1-__WRIT__${number}`, 1, 'readWriteLock /a 7 writer'],
    [`/a/f__rlock__${number}`, 1, 'readWriteLock /a 7 reader'],
    [`/a/f__lock__${number}`, 1, 'lock /a 7'],
    [`/a/12-3-4-member-${number}`, 1, 'doubleBarrier /a 7'],
    [`/a/member-${number}`, 1, 'group /a 7'],
    [`/a/1-add-${number}`, 1, ''],
    ['/a/b', 1, 'simpleLock /a/b 99'],
    ['/a/b', 1, 'barrier /a/b 99', ''],
    ['/a/b', 1, 'group /a 99', 'x'],
    ['/n/schedules/a', 0, 'schedule /n/schedules/a'],
    ['/schedules/a/b', 0, ''],
    [`/n/schedules/ab/turns/1-latch-${number}`, 1, 'schedule /n/schedules/ab 7'],
    ['/n/shards/ab/owners/12', 1, 'shards /n/shards/ab 12'],
    [`/shards/ab/members/member-${number}`, 1, 'shards /shards/ab'],
    ['/a/topic-messages', 0, 'topic /a'],
    ['/topic-messages', 0, 'topic /'],
    ['/q/log/owner-1a_2', 1, 'queue /q', ''],
    ['/zookeeper/crashes/%hq/1a_2/alive', 1, '', ''],
    ['/q/log/queue-compacting', 1, 'queue /q', ''],
    ['/zookeeper/vivarium-receipt-1a-0', 7, ''],
    ['/zookeeper/workers/%2Fqueues%2Fa%252F/7-1', 7, 'queue /queues/a%2F'],
  ]
  for (const [path, owner, expected, text] of rows) {
    const data = text === undefined ? undefined : Buffer.from(text)
    const found = recipeZnodeOf(path, { owner, data, czxid: 99, ctime: 0 } as never)
    t.is(
      [found?.kind, found?.path, found?.contender?.sequence, found?.contender?.role]
        .join(' ')
        .trim(),
      expected,
      path,
    )
  }
  t.deepEqual(
    ['/queues/a%2Fb', '/limits/a', '/stores/a/b', '/n/stores/a'].map((path) => givenNameOf(path)),
    ['a/b', 'a', undefined, undefined],
  )
})

test('a preview has the start of a text, and only the size of other data', (t) => {
  t.deepEqual(
    [Buffer.from('a€€€'), Buffer.from('€€€'), Buffer.of(), Buffer.of(255)].map((data) =>
      payloadIn(data, 2),
    ),
    [{ bytes: 10, data: 'a€' }, { bytes: 9, data: '€€' }, { bytes: 0 }, { bytes: 1 }],
  )
})

test('the report of a znode has its data up to 64 KiB, and its children in pages', async (t) => {
  const { zk, api } = await scene(t)
  await zk.create('/a', Buffer.of(255))
  await zk.create('/a/c', 'x'.repeat(65_536), { ephemeral: true })
  await zk.create('/a/b', `${'x'.repeat(65_535)}é`)
  await zk.create('/a/b/d', '', { container: true })
  const [b, c] = [
    { name: 'b', bytes: 65_537, children: 1, session: 0 },
    { name: 'c', bytes: 65_536, children: 0, session: zk.id },
  ]
  const common = {
    path: '/a',
    stat: { ...zk.existsSync('/a') },
    acl: (await zk.getACL('/a')).acl,
    data: { bytes: 1, isCut: false, base64: '/w==' },
  }
  const pages = {
    'limit=2': { children: [b, c], matching: 2 },
    'limit=1': { children: [b], matching: 2, next: 'b' },
    'after=b': { children: [c], matching: 2 },
    'filter=c': { children: [c], matching: 1 },
    'filter=C': { children: [c], matching: 1 },
  }
  for (const [query, page] of Object.entries(pages))
    t.deepEqual(await api(`znode?path=/a&${query}`), { ...common, ...page })
  t.deepEqual((await api('znode?path=/a/b')).data, {
    bytes: 65_537,
    isCut: true,
    text: 'x'.repeat(65_535),
  })
  t.false((await api('znode?path=/a/c')).data.isCut)
  t.like(await api('znode?path=/a/b/d'), { isContainer: true, ttl: undefined })
  t.like(await api('znode?filter=a&limit=1'), {
    path: '/',
    children: [{ name: 'a', bytes: 1, children: 2 }],
  })
})

test('each route refuses a wrong parameter with its limits', async (t) => {
  const { zk, api } = await scene(t)
  await zk.create('/a')
  const range = (name: string, limits: string, text: string): string =>
    `the parameter '${name}' must be an integer from ${limits}, not "${text}"`
  const rows = [
    ...Object.entries({ znode: 1000, sessions: 1000, recipes: 500 }).map(([route, max]) => [
      `${route}?limit=0`,
      range('limit', `1 to ${max}`, '0'),
    ]),
    ['search?text=a&limit=0', range('limit', '1 to 1000', '0')],
    ['queue?path=/a&limit=0', range('limit', '1 to 200', '0')],
    ['PUT znode?path=/a&version=-2', range('version', '-1 to 9007199254740991', '-2')],
    ['DELETE znode?path=/a', "the parameter 'version' is missing"],
    ['POST znode?path=/a&version=1', 'unknown parameter "version"; allowed parameters: path'],
    ...['', 'x'.repeat(10_001)].map((text) => [
      `search?text=${text}`,
      "the parameter 'text' must have 1 to 10000 characters",
    ]),
    [
      'queue?path=/a&state=x',
      `the parameter 'state' must be one of dead, waiting, running, delayed, completed, schedules, not "x"`,
    ],
    ...['deletion?path=/a&state=running', 'POST queue?path=/a&action=clear&state=running'].map(
      (line) => [
        line,
        `the parameter 'state' must be one of waiting, delayed, dead, completed, not "running"`,
      ],
    ),
    [
      'POST queue?path=/a&action=retryAll&state=waiting',
      `the parameter 'state' must be one of dead, not "waiting"`,
    ],
    [
      'POST queue?path=/a&action=x',
      `the parameter 'action' must be one of pause, resume, retryAll, clear, not "x"`,
    ],
    ['POST item?path=/a', `"/a" is not the path of a queue's item`],
    ['POST item?path=/a%231', "the parameter 'version' is missing"],
    ['POST dead-letter?path=/a', '"/a" is not the path of a dead letter'],
  ]
  for (const [line = '', message] of rows) t.is(await api(line), `400 BAD_ARGUMENTS: ${message}`)
  t.regex(await api('znode?path=/b'), /^404 NO_NODE: /)
  t.regex(await api('PUT znode?path=/a&version=1'), /^409 BAD_VERSION: /)
  await zk.close()
  for (const route of ['overview', 'recipes', 'search?text=none', 'queue?path=/a'])
    t.regex(await api(route), /^503 SESSION_CLOSED: /)
})

test('a match has 60 characters of context on each side, and marks what is cut', async (t) => {
  const { zk, api } = await scene(t)
  const side = '.'.repeat(60)
  for (const [path, data] of Object.entries({
    '/needle': '',
    '/b': `-${side}needle${side}-`,
    '/a': `${side}NEEDLE${side}`,
  }))
    await zk.create(path, data)
  const matches = [
    { path: '/a', excerpt: [side, 'NEEDLE', side] },
    { path: '/b', excerpt: [`…${side}`, 'needle', `${side}…`] },
    { path: '/needle' },
  ]
  t.deepEqual(await api('search?text=Needle'), { total: 3, matches })
  t.deepEqual(await api('search?text=needle&limit=1'), {
    total: 3,
    matches: matches.slice(0, 1),
    next: '/a',
  })
  t.deepEqual(await api('search?text=needle&after=/a'), { total: 3, matches: matches.slice(1) })
})

test('sessions are listed in pages, by member, and by whether they own znodes', async (t) => {
  const { zk, api } = await scene(t)
  const other = await zk.replica.openSession({ timeout: 5000 })
  const paths = ['/1', '/2', '/3', '/4', '/5', '/6']
  for (const path of paths) await other.create(path, '', { ephemeral: true })
  const rows = {
    'limit=2': [zk.id, other.id],
    [`after=${zk.id}`]: [other.id],
    'owners=1': [other.id],
    'member=1': [zk.id, other.id],
    'member=2': [],
    'id=0': [],
  }
  for (const [query, ids] of Object.entries(rows)) {
    const { sessions, ...rest } = await api(`sessions?${query}`)
    t.deepEqual([fieldOf('id', sessions), rest], [ids, { total: 2 }], query)
  }
  t.is((await api('sessions?limit=1')).next, zk.id)
  t.like((await api('sessions')).sessions[1], {
    timeoutMs: 5000,
    member: 1,
    isRemote: false,
    ephemerals: 6,
    paths: paths.slice(0, 5),
  })
  t.is((await api('sessions')).sessions[1].paths.length, 5)
  t.deepEqual((await api(`sessions?id=${other.id}`)).sessions[0].paths, paths)
})

test('holders and waiters follow the rule of each recipe, the most contended first', async (t) => {
  const { zk, api } = await scene(t)
  const recipes = {
    '/group': ['member-', 'member-'],
    '/kazoo': ['f__lock__', 'latch-'],
    '/lock': ['lock-'],
    '/permits': ['permit-', 'permit-', 'permit-'],
    '/read': ['__READ__', '__READ__', '__WRIT__', '__READ__'],
    '/write': ['__WRIT__', '__READ__', '__READ__', '__READ__'],
  }
  for (const [path, labels] of Object.entries(recipes)) {
    await zk.create(path, '2')
    for (const label of labels)
      await zk.create(`${path}/${label}`, 'me', { ephemeral: true, sequential: true })
  }
  const list = async (query: string): Promise<string[]> => {
    const { total, recipes: found } = await api(`recipes?${query}`)
    return [
      total,
      ...found.map(
        ({ kind, path, holding, waiting, holders, waiters }: Report) =>
          `${kind} ${path} ${holding}+${waiting} ${holders.length}+${waiters.length}`,
      ),
    ]
  }
  const contended = [
    'readWriteLock /write 1+3 1+3',
    'readWriteLock /read 2+2 2+2',
    'election /kazoo 1+1 1+1',
    'semaphore /permits 2+1 2+1',
  ]
  const [group, lock] = ['group /group 2+0 2+0', 'lock /lock 1+0 1+0']
  const rows = {
    '': [5, ...contended, lock],
    'contended=1': [4, ...contended],
    'all=1': [6, ...contended, group, lock],
    'kind=group': [1, group],
    'filter=loc': [1, lock],
    'filter=LOC': [1, lock],
    'path=/loc': [0],
    'limit=1': [5, contended[0]],
  }
  for (const [query, expected] of Object.entries(rows))
    t.deepEqual<unknown, unknown>(await list(query), expected, query)
  const [{ permits, holders, waiters }] = (await api('recipes?path=/permits')).recipes
  const znode = '/permits/permit-0000000002'
  const { czxid: token, ctime: since } = zk.existsSync(znode)!
  t.like(waiters, [{ znode, session: zk.id, member: 1, token, since, data: undefined }])
  t.deepEqual([permits, fieldOf('data', holders)], [2, ['me', 'me']])
})

test('a queue lacks a worker after 10 s in which its first item stays, unless it is paused', async (t) => {
  const { zk, api } = await scene(t)
  const queue = new Queue(zk, '/queues/q')
  for (const id of ['a', 'b', 'c']) await queue.put(id, { id })
  // Virtual time runs on whenever a report yields, so the test sets the clock that reports read.
  let now = zk.clock.wall()
  Object.assign(zk.clock, { wall: () => now })
  const problemsAfter = async (ms: number): Promise<unknown> => {
    now += ms
    return (await api('overview')).queues.rows[0].problems
  }
  t.deepEqual([await problemsAfter(9000), await problemsAfter(1000)], [[], ['noWorker']])
  const page = async (query: string): Promise<unknown[]> => {
    const { state, total, offset, items } = await api(`queue?path=/queues/q&${query}`)
    return [state, total, offset, ...fieldOf('id', items)]
  }
  t.deepEqual(await page('limit=1&offset=1'), ['waiting', 3, 1, 'b'])
  t.deepEqual(await page('limit=2&offset=3'), ['waiting', 3, 2, 'c'])
  t.deepEqual(await page('state=dead&offset=3'), ['dead', 0, 0])
  const {
    items: [{ path, version, createdAt }],
    total,
  } = await api('queue?path=/queues/q&id=a')
  t.is(total, 1)
  t.deepEqual(await api(`deletion?path=/queues/q&state=waiting&until=${createdAt}`), {
    count: 1,
    errors: [],
    digests: '',
  })
  for (const [shown, isChanged] of [
    ['other', false],
    [version, true],
  ] as const)
    t.deepEqual(await api(`DELETE item?path=${encodeURIComponent(path)}&version=${shown}`), {
      path,
      isChanged,
    })
  t.deepEqual(
    [await problemsAfter(0), await problemsAfter(9999), await problemsAfter(1)],
    [[], [], ['noWorker']],
  )
  t.deepEqual(await api('POST queue?path=/queues/q&action=pause'), { path: '/queues/q' })
  t.deepEqual(await problemsAfter(11_000), ['paused'])
})

test('dead letters are grouped and plotted, and only those that were shown are deleted', async (t) => {
  const { ensemble, zk, api } = await scene(t)
  const queue = new Queue(zk, '/queues/q')
  const stop = new AbortController()
  const consuming = queue.consume((data) => Promise.reject(new Error(String(data))), {
    attempts: 1,
    signal: stop.signal,
    onError: () => undefined,
  })
  for (const error of ['late', 'order 2', 'order 2']) {
    await queue.put(error)
    await ensemble.advance(25_500)
  }
  const { items, groups, deaths, counts, name } = await api('queue?path=/queues/q')
  t.deepEqual(
    [name, counts, fieldOf('error', items)],
    ['q', { waiting: 0, running: 0, delayed: 0, dead: 3 }, ['order 2', 'order 2', 'late']],
  )
  const [third, second, first] = fieldOf('failedAt', items)
  t.like(groups, [
    { error: 'order 2', pattern: 'order 2', count: 2, firstAt: second, lastAt: third },
    { error: 'late', pattern: 'late', count: 1, firstAt: first, lastAt: first },
  ])
  // The letters are 76.5, 51 and 25.5 s old.
  t.deepEqual(deaths, {
    stepMs: 2000,
    counts: Array.from({ length: 60 }, (_, at) => Number([21, 34, 47].includes(at))),
  })
  t.deepEqual((await api('overview')).queues.rows[0].problems, ['dead'])
  const { count, errors, digests } = await api(
    `deletion?path=/queues/q&state=dead&group=${groups[0].group}`,
  )
  t.deepEqual([count, fieldOf('error', errors), digests.length], [2, ['order 2'], 10])
  t.deepEqual(fieldOf('excerpt', (await api('search?text=order+*')).matches), [
    ['', 'order 2', ''],
    ['', 'order 2', ''],
  ])
  stop.abort()
  await Promise.allSettled([consuming])
  t.deepEqual(await api('POST queue?path=/queues/q&action=clear&state=dead&shown=1', digests), {
    path: '/queues/q',
    count: 2,
  })
  for (const [query, retried] of [
    ['until=0', 0],
    [`group=${groups[0].group}`, 0],
    [`group=${groups[1].group}`, 1],
  ] as const)
    t.deepEqual(await api(`POST queue?path=/queues/q&action=retryAll&${query}`), {
      path: '/queues/q',
      count: retried,
    })
  t.deepEqual(await api('progress?path=/queues/q'), {})
})

test('keys of stores and limits are counted and looked up, and a wrong path creates nothing', async (t) => {
  const { zk, api } = await scene(t)
  const store = await new Store(zk, '/stores/s').ready()
  await store.set('a\n', 1)
  await store.set('b', Buffer.of(255), { ttl: 60_000 })
  await new RateLimiter(zk, '/limits/l', { limit: 5, interval: 60_000 }).consume('k')
  const secondsTo = ({ expiresAt, ...rest }: Report): object => ({
    ...rest,
    seconds: Math.round((expiresAt - zk.clock.wall()) / 1000),
  })
  t.deepEqual(await api('store?path=/stores/s&key=a\\n'), { isFound: true, value: 1 })
  t.deepEqual(secondsTo(await api('store?path=/stores/s&key=b')), {
    isFound: true,
    base64: '/w==',
    seconds: 60,
  })
  t.deepEqual(secondsTo(await api('limit?path=/limits/l&key=k')), {
    points: 1,
    key: 'k',
    limit: 5,
    intervalMs: 60_000,
    seconds: 60,
  })
  const { stores, limits } = await api('overview')
  t.like(
    [stores, limits],
    ['s', 'l'].map((name) => ({ total: 1, rows: [{ name, problems: [] }] })),
  )
  t.like(await api('overview?filter=L'), { stores: { total: 0 }, limits: { total: 1 } })
  // The folder /limits is no part of a name.
  t.like(await api('overview?filter=s'), { stores: { total: 1 }, limits: { total: 0 } })
  t.like((await api('recipes?all=1')).recipes, [
    { kind: 'rateLimiter', keys: { count: 1, isExact: true, bytes: limits.rows[0].bytes } },
    { kind: 'store', keys: { count: 2, isExact: true, bytes: stores.rows[0].bytes } },
  ])
  for (const path of ['/limits/l', '/none']) {
    t.deepEqual(await api(`DELETE limit?path=${path}&key=k`), { path })
    t.like(await api(`limit?path=${path}&key=k`), { points: 0, key: undefined })
  }
  for (const path of ['/stores/s', '/none'])
    t.deepEqual(await api(`store?path=${path}&key=k`), { isFound: false })
  t.is(zk.existsSync('/none'), null)
})

test('a search finds text as the Data panel shows it, and as a person spells it', async (t) => {
  const { zk, api } = await scene(t)
  await zk.create('/a', String.raw`{"limit":45,"city":"M\u00fcnchen","list":[1,2]}`)
  await new Store(zk, '/b').set('key', { limit: 45 })
  const found = async (text: string): Promise<string[]> => {
    const { matches } = await api(`search?text=${encodeURIComponent(text)}`)
    return fieldOf('path', matches).map((path) => String(path).slice(0, 2))
  }
  t.deepEqual(await found('"limit": 45'), ['/a', '/b'])
  for (const text of ['München', 'MÜNCHEN', '"city": "München"', '"list": [\n  1,\n  2\n]'])
    t.deepEqual(await found(text), ['/a'], text)
  for (const text of ['"limit": 46', 'lim it', 'ü: '.repeat(3333), '\\'.repeat(10_000)])
    t.deepEqual(await found(text), [], text.slice(0, 20))
  await zk.create('/c', 'word '.repeat(300))
  t.deepEqual(await found(`${'word '.repeat(300)}more`), ['/c'])
  t.deepEqual(await found(`${'word '.repeat(299)}more`), [])
})

test('filters ignore the letter case, and ids the spaces around them', async (t) => {
  const { zk, api } = await scene(t)
  await zk.create('/Orders', '', { ephemeral: true })
  await new Queue(zk, '/queues/q').put('', { id: 'a', name: 'Welcome' })
  t.like(await api('znode?filter=+orders'), { matching: 1 })
  t.like(await api('recipes?filter=orders'), { total: 1 })
  for (const query of ['id=+a+', 'name=welcome+'])
    t.like(await api(`queue?path=/queues/q&${query}`), { total: 1, items: [{ id: 'a' }] })
})

test('a name selects one spelling, so a deletion of mistyped jobs spares the others', async (t) => {
  const { zk, api } = await scene(t)
  const queue = new Queue(zk, '/queues/q')
  for (const name of ['welcome', 'Welcome', 'welcome']) await queue.put('', { name })
  const jobs = 'path=/queues/q&state=waiting'
  t.like(await api(`queue?${jobs}&name=Welcome`), { total: 1, jobName: 'Welcome' })
  t.like(await api(`queue?${jobs}&name=WELCOME`), { total: 2, jobName: 'welcome' })
  for (const count of [1, 0]) {
    t.like(await api(`deletion?${jobs}&name=Welcome`), { count })
    t.like(await api(`POST queue?${jobs}&action=clear&name=Welcome`), { count })
  }
})

test('a key that a throttler has blocked with a counter is shown and reset', async (t) => {
  const { zk, api } = await scene(t)
  const [path, key] = ['/adapters/hits', '["t","ann"]']
  // Releases up to 0.9.0 store a block like this.
  await new Store(zk, path).set(key, 2 ** 50, { ttl: 60_000 })
  const route = `limit?path=${path}&key=${key}`
  const alone = await api(route)
  const throttler = new ThrottlerStore(await zk.replica.openSession({ resume: true }), path)
  await throttler.increment('bob', 60_000, 3, 5000, 't')
  t.deepEqual(fieldOf('points', [alone, await api(route)]), ['blocked', 'blocked'])
  await api(`DELETE ${route}`)
  t.like(await throttler.increment('ann', 60_000, 3, 5000, 't'), { isBlocked: false })
  t.like(await api(route), { points: 1 })
})

test('the root and the largest data can be saved with a czxid', async (t) => {
  const { zk, api } = await scene(t)
  await zk.create('/a')
  for (const path of ['/', '/a']) {
    const { czxid } = zk.existsSync(path)!
    const data = 'x'.repeat(1024 * 1024)
    const saved = await api(`PUT znode?path=${path}&version=0&czxid=${czxid}`, data)
    t.like(saved, { stat: { version: 1, dataLength: data.length } })
  }
})

test('the hits of an adapter are a limit, also in a process that does not use it', async (t) => {
  const { zk, api } = await scene(t)
  await new Store(zk, '/adapters/hits').add('ann', 3, { ttl: 60_000 })
  await new Store(zk, '/adapters/logins').set('ann', { id: 1 }, { ttl: 60_000 })
  await new Store(zk, '/stores/counts').add('ann', 3, { ttl: 60_000 })
  const { limits, stores } = await api('overview')
  t.deepEqual([fieldOf('path', limits.rows), stores.total], [['/adapters/hits'], 2])
  t.like(await api('limit?path=/adapters/hits&key=ann'), { points: 3, limit: undefined })
  for (const [path, isFound] of [
    ['/adapters/hits', false],
    ['/adapters/logins', true],
    ['/stores/counts', true],
  ] as const) {
    await api(`DELETE limit?path=${path}&key=ann`)
    t.like(await api(`store?path=${path}&key=ann`), { isFound })
  }
})
