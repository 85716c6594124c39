/** A new process must open the data of its predecessor before any other. */
import { emitterAs, replace } from '../../fake-process.js'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import test from 'ava'
import { SUPERVISION } from '../../../lib/app/session/lifecycle/supervision.js'
import type { OpenedData } from '../../../lib/cluster/offers.js'
import { realPathOf } from '../../../lib/cluster/release-links.js'
import { WorkerData } from '../../../lib/cluster/worker-data.js'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

const REFUSED = { code: 'FOREIGN_CLUSTER' }

const directory = (place: string): OpenedData => ({ place, id: 'x', isDirectory: true })
const server = (place: string, id?: string): OpenedData => ({ place, id, isDirectory: false })

function after(former: OpenedData[], inUse: string[] = [], mayMove = false) {
  const data = new WorkerData({ former, inUse, mayMove }, (error) => {
    throw error
  })
  const connect = (opened: OpenedData) => data.connected({ session: emitterAs(), data: opened })
  return { data, connect }
}

for (const [name, former, opened, isRefused] of [
  ['the same id at another address', server('a:1', 'x'), server('b:1', 'x'), false],
  ['another id at the same address', server('a:1', 'x'), server('a:1', 'y'), false],
  ['a server of its former directory', directory('/data'), server('a:1', 'x'), false],
  ['another id at another address', server('a:1', 'x'), server('b:1', 'y'), true],
  ['another address without an id', server('a:1'), server('b:1'), true],
] as const)
  test(`a new process ${isRefused ? 'must not' : 'may'} connect to ${name}`, (t) => {
    const connect = () => after([former]).connect(opened)
    if (isRefused) t.throws(connect, { ...REFUSED, message: /opened b:1, whereas .* had a:1/ })
    else t.notThrows(connect)
  })

test('a forced reload may move to another server, but never to another directory', (t) => {
  const forced = () => after([server('a:1', 'x')], [], true)
  t.notThrows(() => forced().connect(server('b:1', 'y')))
  t.throws(() => forced().data.beforeJoin(temporaryDirectory(t), true), REFUSED)
})

test('a new directory may follow all former data, which may come in any order', (t) => {
  const root = realPathOf(temporaryDirectory(t))
  const [dir, further] = [pathOf(root, 'data'), pathOf(root, 'further')]
  for (const order of [
    [0, 1],
    [1, 0],
  ]) {
    const { data, connect } = after([directory(dir), server('a:1')])
    const steps = [() => data.beforeJoin(dir, true), () => connect(server('a:1'))]
    for (const index of order) {
      t.throws(() => data.beforeJoin(further, true), { ...REFUSED, message: /empty data/ })
      steps[index]!()
    }
    t.notThrows(() => data.beforeJoin(further, true))
  }
})

test('a directory that was moved behind a link is still the former data', (t) => {
  const root = realPathOf(temporaryDirectory(t))
  const [dir, moved] = [pathOf(root, 'data'), pathOf(root, 'moved')]
  mkdirSync(moved)
  symlinkSync(moved, dir, 'junction')
  t.notThrows(() => after([directory(dir)]).data.beforeJoin(dir, true))
})

test('a lost directory starts empty only if no other process still has its data', (t) => {
  const dir = realPathOf(temporaryDirectory(t))
  const begin = (inUse: string[], mayFound: boolean) => () =>
    after([directory(dir)], inUse).data.beforeJoin(dir, mayFound)
  t.throws(begin([dir], true), { ...REFUSED, message: /other processes still have/ })
  t.notThrows(begin([], true))
  t.notThrows(begin([dir], false))
  writeFileSync(pathOf(dir, '1.db'), '')
  t.notThrows(begin([dir], true))
})

test.serial('a join is checked only if no other member can give it data', async (t) => {
  replace(t, globalThis, SUPERVISION, {
    beforeJoin(_: string, mayFound: boolean) {
      throw new Error(mayFound ? 'checked' : 'not checked')
    },
  })
  const [listen, other] = ['tcp://127.0.0.1:1', 'tcp://127.0.0.1:2']
  for (const [options, message] of [
    [{ size: 3 }, 'checked'],
    [{ id: 1, listen, peers: { 1: listen } }, 'checked'],
    [{ id: 1, listen, peers: { 1: listen, 2: other } }, 'not checked'],
    [{ id: 1, listen, peers: { 2: other }, observer: true }, 'not checked'],
  ] as const)
    await t.throwsAsync(join({ dir: temporaryDirectory(t), ...options }), { message })
})
