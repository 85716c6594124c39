/** How the data of a new process is compared with that of the process before it. */
import { existsSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { FakeProcess, replace } from '../../fake-process.js'
import { SUPERVISION } from '../../../lib/app/session/lifecycle/supervision.js'
import { FormerData, hasOtherData } from '../../../lib/cluster/former-data.js'
import type { OpenedData } from '../../../lib/cluster/report.js'
import { realPathOf } from '../../../lib/cluster/release-links.js'
import { beginJoin, checkFounding } from '../../../lib/cluster/worker-data.js'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

const at = (place: string, id?: string): OpenedData => ({ place, id })

function pinned(...workers: OpenedData[][]) {
  const former = new FormerData()
  const first = workers.map((opened, index) => {
    const tracked = former.track(index + 1)
    former.onOpened(tracked, opened)
    return tracked
  })
  former.pin()
  return { former, first }
}

test('a move is found by the id of the data, or else by its address', (t) => {
  const warningOf = (before: OpenedData[], after: OpenedData[]) => {
    const { former } = pinned(before)
    return former.onOpened(former.track(1), after)
  }
  t.is(warningOf([at('a:1', 'x')], [at('b:1', 'x')]), undefined)
  t.is(warningOf([at('a:1')], [at('a:1', 'x')]), undefined)
  t.is(warningOf([at('a:1', 'x')], [at('/new', 'y'), at('a:1', 'x')]), undefined)
  t.is(
    warningOf([at('a:1', 'x')], [at('/data', 'y')]),
    'moves to other data: its new process has opened /data, and the former one had a:1',
  )
  t.regex(warningOf([at('a:1', 'x')], [at('a:1', 'y')])!, /^moves to other data/)
  t.regex(warningOf([at('a:1')], [at('b:1')])!, /^moves to another address/)
})

test('two connect strings prove other data only by their ids', (t) => {
  const server = (place: string, id?: string) => ({ ...at(place, id), variables: [] })
  for (const [before, after, isOther] of [
    [server('a:1'), server('a:1,b:1'), false],
    [server('a:1', 'x'), server('b:1'), false],
    [server('a:1', 'x'), server('a:1', 'y'), false],
    [server('a:1', 'x'), server('b:1', 'y'), true],
    [at('/data', 'x'), server('a:1'), true],
  ] as const)
    t.is(hasOtherData({ number: 1, former: [before], opened: [after] }), isOther, after.place)
})

test('only a process that has taken over changes the data of its worker', (t) => {
  const { former, first } = pinned([at('a', 'x')])
  const [failed, next] = [former.track(1), former.track(1)]
  former.onOpened(failed, [at('b', 'y')])
  former.onExit(failed)
  former.onExit(first[0]!)
  t.deepEqual(former.guardOf(former.track(1)), { places: ['a'], unused: ['a'] })
  former.onOpened(next, [at('b', 'y')])
  former.onOpened(next, [at('b', 'y'), at('/tmp/later', 'z')])
  t.deepEqual(former.guardOf(former.track(1)), { places: ['b'], unused: [] })
})

test('the former data stays needed after a release has put other data before it', (t) => {
  const { former, first } = pinned([at('server', 'x')])
  const next = former.track(1)
  former.onOpened(next, [at('/cache', 'y'), at('server', 'x'), at('/later', 'z')])
  former.onExit(first[0]!)
  t.deepEqual(former.guardOf(former.track(1)).places, ['/cache', 'server'])
  former.onExit(next)
  t.deepEqual(former.guardOf(former.track(1)).places, ['/cache', 'server'])
})

test('an added worker needs the data that all first workers share', (t) => {
  const { former } = pinned([at('all', 'x'), at('one', 'y')], [at('all', 'x'), at('two', 'z')])
  t.deepEqual(former.guardOf(former.track(3)).places, ['all'])
})

test.serial(
  'a process may found an ensemble only beside its data, or where that was lost',
  async (t) => {
    const clock = new FakeProcess(t)
    const dir = realPathOf(temporaryDirectory(t))
    const objections: object[] = []
    const check = (path: string, unused: string[], data: OpenedData[] = []) =>
      checkFounding(
        path,
        { places: ['a:1'], unused },
        { data, set: (report) => objections.push(report) },
      )
    for (const path of [dir, `${dir}/new`])
      await clock.msOf(
        t.throwsAsync(check(path, []), { code: 'FOREIGN_CLUSTER', message: /had a:1\. Check/ }),
      )
    await check(dir, [dir])
    const opened: OpenedData[] = []
    const meanwhile = check(dir, [], opened)
    opened.push(at('a:1'))
    t.true((await clock.msOf(meanwhile)) < 1000)
    writeFileSync(`${dir}/1.db`, '')
    await check(dir, [])
    t.deepEqual([objections.length, existsSync(`${dir}/new`)], [2, false])
  },
)

test.serial('a new directory waits for as long as another join is in progress', async (t) => {
  const clock = new FakeProcess(t)
  const dir = temporaryDirectory(t)
  for (const expected of ['added', 'FOREIGN_CLUSTER']) {
    const data: OpenedData[] = []
    const reporter = { data, set() {} }
    const added = checkFounding(dir, { places: ['a'], unused: [] }, reporter).then(
      () => 'added',
      ({ code }) => code,
    )
    const endJoin = beginJoin()
    await clock.advance(60_000)
    if (expected === 'added') data.push(at('a'))
    endJoin()
    await clock.msOf(added)
    t.is(await added, expected)
  }
})

test.serial('an abort ends the join of a new directory, but not its check', async (t) => {
  const clock = new FakeProcess(t)
  let objections = 0
  const reporter = { data: [], set: () => (objections += 1) }
  replace(t, globalThis, SUPERVISION, {
    checkFounding: (dir: string) => checkFounding(dir, { places: ['a'], unused: [] }, reporter),
  })
  const stop = new AbortController()
  const joining = join({ dir: temporaryDirectory(t), signal: stop.signal })
  const refused = t.throwsAsync(joining, { message: 'enough' })
  await clock.advance(1000)
  stop.abort(new Error('enough'))
  await refused
  t.is(objections, 0)
  await clock.advance(10_000)
  t.is(objections, 1)
})

test.serial('a join is in progress from its check until it fails', async (t) => {
  const calls: string[] = []
  const begin = () => calls.push('begin') && (() => calls.push('end'))
  replace(t, globalThis, SUPERVISION, {
    checkFounding: () => void calls.push('check'),
    beginJoin: begin,
  })
  const file = `${temporaryDirectory(t)}/file`
  writeFileSync(file, '')
  await t.throwsAsync(join({ dir: file }))
  t.deepEqual(calls, ['check', 'begin', 'end'])
})

test.serial('a join is checked only if no other member can give it data', async (t) => {
  replace(t, globalThis, SUPERVISION, {
    checkFounding: () => Promise.reject(new Error('checked')),
    beginJoin() {
      throw new Error('not checked')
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
