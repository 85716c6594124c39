import test from 'ava'
import type { WatchKind } from '../../../lib/core/protocol/watch-event.js'
import type { Change } from '../../../lib/core/tree/change.js'
import { WatchTable } from '../../../lib/core/tree/watches.js'
import type { Firing } from '../../../lib/core/tree/watches.js'

const CREATED: Change = { kind: 'created', path: '/p/c', parent: '/p' }
const DELETED: Change = { kind: 'deleted', path: '/p/c', parent: '/p' }
const DATA: Change = { kind: 'data', path: '/p/c', parent: '/p' }

function told(firings: readonly Firing<string>[]): string[] {
  return firings.map(([watcher, event]) => `${watcher}: ${event.type} ${event.path}`)
}

// ZooKeeper's rules as a table: where a watch is, and which event each change gives it.
const MATRIX: readonly (readonly [string, WatchKind, string, string, string])[] = [
  ['/p/c', 'data', 'NodeCreated /p/c', 'NodeDeleted /p/c', 'NodeDataChanged /p/c'],
  ['/p/c', 'child', '', 'NodeDeleted /p/c', ''],
  ['/p/c', 'persistent', 'NodeCreated /p/c', 'NodeDeleted /p/c', 'NodeDataChanged /p/c'],
  ['/p/c', 'persistentRecursive', 'NodeCreated /p/c', 'NodeDeleted /p/c', 'NodeDataChanged /p/c'],
  ['/p', 'data', '', '', ''],
  ['/p', 'child', 'NodeChildrenChanged /p', 'NodeChildrenChanged /p', ''],
  ['/p', 'persistent', 'NodeChildrenChanged /p', 'NodeChildrenChanged /p', ''],
  ['/p', 'persistentRecursive', 'NodeCreated /p/c', 'NodeDeleted /p/c', 'NodeDataChanged /p/c'],
  ['/', 'data', '', '', ''],
  ['/', 'child', '', '', ''],
  ['/', 'persistent', '', '', ''],
  ['/', 'persistentRecursive', 'NodeCreated /p/c', 'NodeDeleted /p/c', 'NodeDataChanged /p/c'],
  ['/p/c/d', 'persistentRecursive', '', '', ''],
  ['/p/cc', 'persistentRecursive', '', '', ''],
]

for (const [path, kind, ...expected] of MATRIX) {
  for (const [index, change] of [CREATED, DELETED, DATA].entries()) {
    const event = expected[index]
    test(`a ${kind} watch on ${path} gets "${event}" when /p/c is ${change.kind}`, (t) => {
      const watches = new WatchTable<string>()
      watches.add(path, kind, 'w')
      const first = event === '' ? [] : [`w: ${event}`]
      const isOneShot = kind === 'data' || kind === 'child'
      t.deepEqual(told(watches.trigger(change, 5)), first)
      t.deepEqual(told(watches.trigger(change, 6)), isOneShot ? [] : first)
      t.is(watches.size, isOneShot && event !== '' ? 0 : 1)
    })
  }
}

test('an event contains the zxid of its txn, and is frozen', (t) => {
  const watches = new WatchTable<string>()
  watches.add('/p/c', 'data', 'w')
  const [firing] = watches.trigger(DATA, 42)
  t.deepEqual(firing, ['w', { type: 'NodeDataChanged', path: '/p/c', zxid: 42 }])
  t.true(Object.isFrozen(firing?.[1]))
})

test('events are ordered: watchers of the path, then of its ancestors, then of the parent’s children, each in the order of registration', (t) => {
  const watches = new WatchTable<string>()
  watches.add('/', 'persistentRecursive', 'root')
  watches.add('/p', 'child', 'children')
  watches.add('/p', 'persistentRecursive', 'parent')
  watches.add('/p/c', 'data', 'second')
  watches.add('/p/c', 'persistent', 'third')
  watches.add('/p/c', 'data', 'second')
  watches.add('/p/c', 'data', 'first-again')
  t.deepEqual(told(watches.trigger(CREATED, 1)), [
    'second: NodeCreated /p/c',
    'third: NodeCreated /p/c',
    'first-again: NodeCreated /p/c',
    'parent: NodeCreated /p/c',
    'root: NodeCreated /p/c',
    'children: NodeChildrenChanged /p',
  ])
})

// All 8 sets of kinds at the path, each with and without a recursive watch above it
// (ZOOKEEPER-4466, 4475).
for (let modes = 0; modes < 16; modes++) {
  const kinds = (['data', 'child', 'persistent', 'persistentRecursive'] as const).filter(
    (_, bit) => (modes & (1 << bit)) !== 0,
  )
  for (const above of [false, true]) {
    test(`one watcher with {${kinds.join()}}${above ? ' below a recursive one' : ''} gets each event once`, (t) => {
      const fresh = (): WatchTable<string> => {
        const watches = new WatchTable<string>()
        for (const kind of kinds) watches.add('/p/c', kind, 'w')
        if (above) watches.add('/', 'persistentRecursive', 'w')
        return watches
      }
      const hasData = above || kinds.some((kind) => kind !== 'child')
      t.is(fresh().trigger(CREATED, 1).length, hasData ? 1 : 0)
      t.is(fresh().trigger(DATA, 1).length, hasData ? 1 : 0)
      const watches = fresh()
      t.is(watches.trigger(DELETED, 1).length, hasData || kinds.includes('child') ? 1 : 0)
      const survives =
        above || kinds.includes('persistent') || kinds.includes('persistentRecursive')
      t.is(watches.trigger(DELETED, 2).length, survives ? 1 : 0)
      t.false(
        watches.has('/p/c', 'data', 'w') || watches.has('/p/c', 'child', 'w'),
        'one-shot ones are used up',
      )
      for (const kind of kinds) watches.remove('/p/c', kind, 'w')
      watches.remove('/', 'persistentRecursive', 'w')
      t.is(watches.size, 0)
      t.deepEqual(watches.trigger(CREATED, 3), [])
    })
  }
}

test('a new child of the root fires the child watches of the root', (t) => {
  const watches = new WatchTable<string>()
  watches.add('/', 'child', 'w')
  t.deepEqual(told(watches.trigger({ kind: 'created', path: '/a', parent: '/' }, 1)), [
    'w: NodeChildrenChanged /',
  ])
})

test('a recursive watch of the root gets one event for new data of the root', (t) => {
  const watches = new WatchTable<string>()
  watches.add('/', 'persistentRecursive', 'w')
  t.deepEqual(told(watches.trigger({ kind: 'data', path: '/', parent: '/' }, 1)), [
    'w: NodeDataChanged /',
  ])
})

test('removing one kind leaves the others', (t) => {
  const watches = new WatchTable<string>()
  const kinds = ['data', 'child', 'persistent', 'persistentRecursive'] as const
  for (const removed of kinds) {
    for (const kind of kinds) watches.add('/a', kind, 'w')
    t.true(watches.remove('/a', removed, 'w'))
    t.false(watches.remove('/a', removed, 'w'), 'there is none any more')
    for (const kind of kinds)
      t.is(watches.has('/a', kind, 'w'), kind !== removed, `${kind} without ${removed}`)
    t.true(watches.remove('/a', 'any', 'w'))
    t.false(watches.remove('/a', 'any', 'w'))
    t.is(watches.size, 0)
  }
})

test('removing a watcher removes all its watches, and no others', (t) => {
  const watches = new WatchTable<string>()
  for (const watcher of ['leaving', 'staying']) {
    watches.add('/a', 'data', watcher)
    watches.add('/a', 'child', watcher)
    watches.add('/b', 'persistent', watcher)
    watches.add('/c', 'persistentRecursive', watcher)
  }
  t.is(watches.size, 6)
  watches.removeAll('leaving')
  t.is(watches.size, 3)
  t.deepEqual([...watches.paths()].sort(), ['/a', '/b', '/c'])
  t.deepEqual([...watches.recursivePaths()], ['/c'])
  watches.removeAll('staying')
  t.is(watches.size, 0)
  t.deepEqual([...watches.paths(), ...watches.recursivePaths()], [])
})

test('a table tells which paths are watched, and by whom', (t) => {
  const watches = new WatchTable<string>()
  t.false(watches.covers(undefined))
  watches.add('/both', 'persistent', 'a')
  watches.add('/both', 'data', 'b')
  watches.add('/child', 'child', 'b')
  watches.add('/p/tree', 'persistentRecursive', 'a')
  const covered = [undefined, '/both', '/child', '/p/tree', '/p/tree/x/y']
  const all = [...covered, '/', '/p', '/p/trees', '/both/x']
  t.deepEqual(
    all.filter((path) => watches.covers(path)),
    covered,
  )
  t.deepEqual([...watches.paths()], ['/both', '/p/tree', '/child'])
  t.deepEqual([[...watches.pathsOf('b')], [...watches.pathsOf('c')]], [['/both', '/child'], []])
  const watchers = (['data', 'child', 'persistent'] as const).map((kind) =>
    ['/both', '/child'].map((path) => watches.watchersOf(path, kind).join()),
  )
  t.deepEqual(watchers, [
    ['b', ''],
    ['', 'b'],
    ['a', ''],
  ])
})

test('watches count a fixed size toward their limit, at which only a renewal is possible', (t) => {
  // A watcher counts 1000 bytes, a path of a table 190, and an entry 70 and its path.
  let limitBytes = 1000 + 2 * (190 + 72) + 1
  const watches = new WatchTable<string>(() => limitBytes)
  watches.add('/a', 'persistent', 'w')
  watches.add('/a', 'data', 'w')
  watches.add('/gone', 'child', 'x')
  watches.removeAll('x')
  watches.checkCapacity('/b', undefined)
  limitBytes -= 1
  watches.checkCapacity('/a', 'w')
  for (const [path, watcher] of [
    ['/b', 'w'],
    ['/a', 'x'],
    ['/a', undefined],
  ] as const)
    t.throws(() => watches.checkCapacity(path, watcher), { code: 'OVERLOADED' })
})
