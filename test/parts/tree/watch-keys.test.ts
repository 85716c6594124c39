/** The keys by which a leader knows who watches a txn. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { parentOf } from '../../../lib/core/protocol/path.js'
import {
  KeyCounts,
  addKeysOfChange,
  applyKeyChange,
  keyOfWatch,
} from '../../../lib/core/protocol/watch-keys.js'
import { WatchTable } from '../../../lib/core/tree/watches.js'

const NAMES = ['a', 'ab', 'é', '0000000001', 'lock-0000000002', '000000003']
const KINDS = ['data', 'child', 'persistent', 'persistentRecursive'] as const

function keysOf(path: string, kind: Parameters<typeof addKeysOfChange>[2]): number[] {
  const keys: number[] = []
  addKeysOfChange(keys, path, kind)
  return keys
}

test('a change that fires a watch has a key that the watcher has told', (t) => {
  const random = new Random(1)
  const anyPath = (): string =>
    `/${Array.from({ length: random.integer(4) }, () => random.pick(NAMES)).join('/')}`
  const [table, counts, told] = [new WatchTable<number>(), new KeyCounts(), new Set<number>()]
  table.onScope = (path, scope, by) => void counts.count(keyOfWatch(path, scope), by)
  const tell = (isSweep: boolean): void => {
    const change = isSweep ? counts.take() : counts.takeAdded()
    if (change !== undefined) applyKeyChange(told, change)
  }
  const seen = { fired: 0, missed: 0, spared: 0 }
  for (let step = 0; step < 10_000; step++) {
    table.add(anyPath(), random.pick(KINDS), random.integer(3))
    if (random.chance(0.5)) table.removeAll(random.integer(3))
    tell(random.chance(0.5))
    const path = anyPath()
    const kind = path === '/' ? 'data' : random.pick(['created', 'deleted', 'data'] as const)
    const isTold = keysOf(path, kind).some((key) => told.has(key))
    const fires =
      table.trigger({ kind, path, parent: path === '/' ? '/' : parentOf(path) }, 1).length > 0
    if (fires) seen[isTold ? 'fired' : 'missed'] += 1
    else if (!isTold) seen.spared += 1
  }
  t.is(seen.missed, 0)
  t.true(seen.fired > 1000 && seen.spared > 1000)
  for (const watcher of [0, 1, 2]) table.removeAll(watcher)
  tell(true)
  t.is(told.size, 0)
})

test('the keys are those of protocol version 6', (t) => {
  t.deepEqual(keysOf('/a/b', 'deleted'), [46_175, 23_837, 30_262, 33_398, 45_733])
  t.deepEqual(keysOf('/a/b-0000000001', 'data'), [46_175, 23_837, 8366])
})

test('a key is reported once, and withdrawn only if it is unused at a sweep', (t) => {
  const counts = new KeyCounts()
  t.deepEqual(
    [1, 2, 1].map((key) => counts.count(key, 1)),
    [true, true, false],
  )
  t.deepEqual([counts.take(), counts.take()], [{ added: [1, 2], removed: [] }, undefined])
  for (const key of [1, 1, 2]) counts.count(key, -1)
  t.deepEqual([counts.count(2, 1), counts.takeAdded(), counts.has(1)], [false, undefined, true])
  counts.count(3, 1)
  t.deepEqual([counts.take(), counts.take()], [{ added: [3], removed: [1] }, undefined])
  t.deepEqual([counts.keys, counts.has(1)], [[2, 3], false])
})

test('siblings share a key if their names end with ten digits', (t) => {
  const names = [
    '9999999999',
    'x-0123456789',
    '123456789',
    'x123456789',
    '123456789:',
    '123456789.',
  ]
  const isShared = (name: string): boolean =>
    keyOfWatch(`/${name}`, 'znode') === keyOfWatch('/0000000000', 'znode')
  t.deepEqual(names.filter(isShared), names.slice(0, 2))
})
