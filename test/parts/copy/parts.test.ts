// The copy of a client against a scripted server: what it reads, reports, refuses and forgets.
import test from 'ava'
import { AreaWatches } from '../../../lib/client/copy/area-watches.js'
import { Area, Areas } from '../../../lib/client/copy/areas.js'
import { CopiedTree } from '../../../lib/client/copy/copied-tree.js'
import { Copy } from '../../../lib/client/copy/copy.js'
import { CHILDREN, PendingChanges } from '../../../lib/client/copy/pending-changes.js'
import { Update } from '../../../lib/client/copy/update.js'
import { warningsOf } from '../recipes/fake-session.js'
import { VirtualClock } from '../session/virtual-clock.js'

const STAT = {
  czxid: 1,
  mzxid: 1,
  pzxid: 1,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  dataLength: 0,
  numChildren: 0,
}

/** A server with the znodes /a and /a/b, and /hidden, which this client may not read. */
function copied(): {
  copy: Copy
  stats: Record<string, object>
  watches: string[]
  current: () => Promise<void>
} {
  const stats: Record<string, object> = { '/a': { cversion: 1, numChildren: 1 }, '/a/b': {} }
  const watches: string[] = []
  const resultOf = ({ kind, path }: { kind: string; path: string }): object => {
    if (stats[path] === undefined) return { kind: 'error', err: path === '/hidden' ? -102 : -101 }
    const children = Object.keys(stats).flatMap((each) =>
      each.startsWith(`${path}/`) ? each.slice(path.length + 1) : [],
    )
    return { kind, children, stat: { ...STAT, ...stats[path] } }
  }
  const copy = new Copy(new VirtualClock())
  copy.attach({
    isConnected: true,
    send(request, receiver) {
      const results = request.kind === 'multiRead' ? request.operations.map(resultOf) : []
      queueMicrotask(() =>
        receiver({ xid: 1, zxid: 9, err: 0, body: { kind: 'multiRead', results } } as never),
      )
    },
    watches: {
      add(path, mode, done) {
        watches.push(`+${mode} ${path}`)
        queueMicrotask(() => done(0))
      },
      remove: (path, mode) => watches.push(`-${mode} ${path}`),
    },
  })
  return {
    copy,
    stats,
    watches,
    current: () => new Promise((resolve) => copy.whenCurrent(resolve)),
  }
}

test('a mirror sets the watches that its extent needs, and its release leaves nothing', async (t) => {
  for (const [extent, modes] of [
    ['znode', ['persistent']],
    ['children', ['persistent', 'persistentRecursive']],
    ['subtree', ['persistentRecursive']],
    ['atomicSubtree', ['persistentRecursive']],
  ] as const) {
    const { copy, watches, current } = copied()
    const mirrors = [copy.mirror('/a', extent), copy.mirror('/a', extent)] as const
    t.like(mirrors[0], { isLoaded: false, isExact: false })
    await current()
    mirrors[0].release()
    t.like(mirrors[1], { isLoaded: true, isExact: true })
    t.deepEqual(
      watches.splice(0),
      modes.map((mode) => `+${mode} /a`),
    )
    mirrors[1].release()
    t.deepEqual([watches, copy.size], [modes.map((mode) => `-${mode} /a`), 0])
  }
})

test('a listener of a mirror sees all changes of its update, and only while it runs', async (t) => {
  const { copy, stats, current } = copied()
  const seen: unknown[] = []
  const mirror = copy.mirror('/a', 'subtree', {
    onEvent: ({ type, path }) =>
      seen.push(
        `${type} ${path}`,
        mirror.firing?.map((change) => `${change.kind} ${change.path}`).join(),
      ),
  })
  await current()
  Object.assign(stats, {
    '/a': { cversion: 2, numChildren: 2, pzxid: 3 },
    '/a/b': { mzxid: 4, version: 1 },
    '/a/c': { czxid: 3 },
  })
  copy.onEvent({ type: 'NodeDataChanged', path: '/a/b' })
  copy.onEvent({ type: 'NodeCreated', path: '/a/c' })
  await current()
  const all = 'created /a/c,data /a/b'
  t.deepEqual(seen, ['NodeCreated /a/c', all, 'NodeDataChanged /a/b', all])
  t.is(mirror.firing, undefined)
})

test('a mirror inside another is loaded at once, unless that one may have missed events', async (t) => {
  const { copy, current } = copied()
  copy.mirror('/a', 'subtree')
  await current()
  t.deepEqual(
    (['znode', 'children', 'subtree', 'atomicSubtree'] as const).map(
      (extent) => copy.mirror('/a/b', extent).isLoaded,
    ),
    [true, true, true, false],
  )
  copy.onDisconnected()
  t.false(copy.mirror('/a/c', 'znode').isLoaded)
})

test('a synchronous read of a copy says why it has no answer', async (t) => {
  const { copy, current } = copied()
  const { tree } = copy
  const notCopied =
    'a client has no copy of /shown to read synchronously: use the asynchronous method, or a Cache'
  copy.mirror('/a', 'children')
  copy.mirror('/hidden', 'subtree')
  t.like(
    t.throws(() => tree.find('/a', '/shown')),
    {
      code: 'CONNECTION_LOSS',
      message: 'this client has not read /shown yet: await ready() first',
      path: '/shown',
    },
  )
  await current()
  t.deepEqual(tree.children('/a', '/shown').children, ['b'])
  for (const [path, code, message] of [
    ['/other', 'UNIMPLEMENTED', notCopied],
    ['/a/b', 'UNIMPLEMENTED', notCopied],
    ['/a/c', 'NO_NODE', 'no znode /shown'],
    ['/hidden', 'NO_AUTH', 'no permission to read /shown'],
    ['/hidden/x/y', 'NO_AUTH', 'no permission to read /shown'],
  ] as const)
    t.like(
      t.throws(() => tree.existing(path, '/shown')),
      { code, message, path: '/shown' },
    )
})

test('a read agrees with the copy only if it has found the same znode, or none in both', (t) => {
  const tree = new CopiedTree(new Areas())
  tree.znodes.set('/a', { stat: STAT } as never)
  const znodes = [{}, { mzxid: 2 }, { pzxid: 2 }].map((more) => ({ stat: { ...STAT, ...more } }))
  const agreeing = (path: string) =>
    ['missing', 'hidden', ...znodes].filter((found) => tree.shows(path, found as never))
  t.deepEqual([agreeing('/a'), agreeing('/b')], [['hidden', znodes[0]], ['missing']])
})

test('the stat of a parent counts exactly the changes of its names, and is read again if it did not', (t) => {
  const rows: [object, string[], string[], object, boolean][] = [
    // The stat as read, the children created before and after that, the stat as shown, and whether
    // it is read again.
    [
      { cversion: 5, pzxid: 7, numChildren: 1 },
      ['x'],
      [],
      { cversion: 5, pzxid: 7, numChildren: 1 },
      false,
    ],
    [
      { cversion: 5, pzxid: 7, numChildren: 1 },
      ['x', 'y'],
      [],
      { cversion: 6, pzxid: 7, numChildren: 2 },
      true,
    ],
    [
      { cversion: 6, pzxid: 7, numChildren: 2 },
      ['x'],
      ['y'],
      { cversion: 5, pzxid: 7, numChildren: 1 },
      true,
    ],
    [
      { cversion: 5, pzxid: 7, numChildren: 1 },
      [],
      ['y'],
      { cversion: 4, pzxid: 1, numChildren: 0 },
      true,
    ],
  ]
  for (const [read, created, createdLater, shown, isReadAgain] of rows) {
    const areas = new Areas()
    areas.add(Object.assign(new Area('/a', 'children'), { phase: 'following', isLoaded: true }))
    const tree = new CopiedTree(areas)
    tree.znodes.set('/a', { stat: { ...STAT, cversion: 4 } } as never)
    const [now, later] = [new PendingChanges(), new PendingChanges()]
    for (const name of created) now.setName(`/a/${name}`, true)
    for (const name of createdLater) later.setName(`/a/${name}`, true)
    const found = new Map([
      ['/a', { data: undefined, names: undefined, stat: { ...STAT, ...read } }],
    ])
    new Update(tree, areas, found, later).apply(now.names)
    t.deepEqual(tree.get('/a')?.stat, { ...STAT, ...shown })
    t.is(later.unread.get('/a'), isReadAgain ? CHILDREN : undefined)
  }
})

test('a refused watch is asked for every second, and causes one warning, for an overload only the fifth time', (t) => {
  for (const [err, name, silentMs, cause] of [
    [-127, 'THROTTLED_OP', 4000, 'The server is overloaded, or this session has too many watches'],
    [
      -6,
      'UNIMPLEMENTED',
      0,
      'Apache ZooKeeper has no persistent watches before 3.6, or with WatchManagerOptimized',
    ],
  ] as const) {
    const clock = new VirtualClock()
    const area = new Area('/a', 'znode')
    let [retries, answer]: [number, number] = [0, err]
    const watches = new AreaWatches(clock, () => (retries += 1))
    watches.attach({
      add: (_path, _mode, done) => clock.afterTurn(() => done(answer)),
      remove: () => undefined,
    })
    watches.add(area)
    if (silentMs > 0)
      t.deepEqual(
        warningsOf(() => clock.advance(silentMs - 1)),
        [],
      )
    t.deepEqual(
      warningsOf(() => clock.advance(1)),
      [
        `the server has refused the watch on /a with ${name}. So recipes read their znodes again every second, and notice changes some seconds later. ${cause}`,
      ],
    )
    t.deepEqual(
      warningsOf(() => clock.advance(1000)),
      [],
    )
    t.is(retries, silentMs / 1000 + 1)
    answer = 0
    clock.advance(1000)
    t.true(watches.refused.has(area))
    watches.onBegin()
    t.deepEqual([watches.refused.size, clock.timers], [0, 0])
  }
})
