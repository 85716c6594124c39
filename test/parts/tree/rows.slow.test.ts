// The rows of a tree are reused and moved, and nothing that a reader holds changes by that.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { copyOf } from '../../../lib/shell/wire/slab.js'
import { Leader, create } from './leader.js'

test('a tree that shrinks gives its pages back, and keeps its data, its order and the stats that readers hold', (t) => {
  const leader = new Leader()
  const session = leader.openSession()
  const { tree } = leader
  const random = new Random(1)
  const paths = Array.from({ length: 6000 }, (_, at) =>
    at % 2 === 0 ? `/${at}` : `/${at - 1}/only`,
  )
  const dataOf = (path: string) => Buffer.from(path.padEnd(900))
  for (const path of paths) leader.submit(session, { ...create(path), data: copyOf(dataOf(path)) })
  leader.commit()
  const held = paths.map((path) => ({ stat: tree.get(path)!.stat, data: tree.get(path)!.data! }))
  const copies = held.map(({ stat }) => ({ ...stat }))
  const pages = tree.rows.pages.length
  const kept: string[] = []
  for (let at = 0; at < paths.length; at += 2) {
    const pair = paths.slice(at, at + 2)
    if (random.integer(20) === 0) kept.push(...pair)
    else
      for (const path of pair.reverse())
        leader.submit(session, { kind: 'delete', path, version: -1 })
  }
  leader.commit()
  tree.check()
  t.true(tree.rows.pages.length < pages / 2)
  const names = kept.filter((path) => !path.endsWith('only')).map((path) => path.slice(1))
  t.deepEqual(tree.get('/')!.childNames, ['zookeeper', ...names])
  t.true(kept.every((path) => dataOf(path).equals(tree.get(path)!.data!)))
  t.true(
    held.every(
      ({ stat, data }, at) => stat.czxid === copies[at]!.czxid && dataOf(paths[at]!).equals(data),
    ),
  )
})

test('the overlay frees the rows of applied and of refused writes', (t) => {
  const leader = new Leader()
  const session = leader.openSession()
  const deletion = { kind: 'delete', path: '/a', version: -1 } as const
  leader.submit(session, create('/a'))
  leader.submit(session, { kind: 'multi', operations: [deletion, create('/a'), create('/a')] })
  leader.submit(session, { kind: 'multi', operations: [deletion, create('/a'), create('/a/b')] })
  t.is(leader.overlay.rows.size, 3)
  leader.commit()
  t.is(leader.overlay.rows.size, 0)
})
