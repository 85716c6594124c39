// The order and the times of queues and stores that an export and an import preserve, or name as
// lost.
import { replace } from '../../fake-process.js'
import test from 'ava'
import { ImportedDelays } from '../../../lib/cli/migration/import-delays.js'
import { createRequest } from '../../../lib/cli/migration/import-requests.js'
import type { Write } from '../../../lib/cli/migration/import-requests.js'
import { scanTarget } from '../../../lib/cli/migration/import-scan.js'
import { withMissingTimers } from '../../../lib/cli/migration/import-timers.js'
import {
  dueOf,
  inQueueOrder,
  pauseDueOf,
  timesLostIn,
  timesMissingIn,
} from '../../../lib/cli/migration/recipe-times.js'
import { readerOf, statOf, wantedOf } from './import-fakes.js'
import type { Znodes } from './import-fakes.js'

const PAUSE = '/locks/paused-for'
const NOW = 10_000

const item = (delayMs: number, number: number, queue = ''): string =>
  `${queue}/items/item-0100-${delayMs === 0 ? '' : `after-${delayMs}-`}000000000${number}`
const create = (path: string): Write => createRequest(path, undefined, [], 0)

async function scanned(lines: object[], znodes: Znodes) {
  const delays = new ImportedDelays()
  const { all } = await scanTarget(readerOf(znodes), '/', await wantedOf(lines), delays)
  return { delays, all }
}

test.serial('a delayed item gets its remaining delay, and overtakes no other', async (t) => {
  let now = NOW
  replace(t, Date, 'now', () => now)
  const rows = [
    ['', NOW - 5, 1],
    ['', NOW + 500, 490],
    ['', NOW + 500, 490],
    ['', NOW + 505, 490],
    ['', NOW + 400, 360],
    ['/q', NOW + 400, 350],
  ] as const
  const lines = rows.map(([queue, due], at) => ({ path: item(9, at, queue), due }))
  const others = [{ path: item(9, 8) }, { path: item(0, 9), due: NOW }]
  const { delays } = await scanned([...lines, ...others], { '/items': {}, '/q/items': {} })
  for (const [at, [queue, , restMs]] of rows.entries()) {
    const sent = delays.withRemainingDelay(create(item(9, at, queue)))
    t.deepEqual(sent, create(item(restMs, at, queue)))
    now += 10
  }
  for (const { path } of others) t.deepEqual(delays.withRemainingDelay(create(path)), create(path))
  const set = (path: string) => ({ kind: 'setData', path, data: undefined, version: 0 }) as const
  t.deepEqual(delays.withRemainingDelay(set(item(9, 4))), set(item(360, 4)))
  const multi = (path: string): Write => ({ kind: 'multi', operations: [set(`${path}/a`)] })
  t.deepEqual(delays.withRemainingDelay(multi(item(9, 0))), multi(item(1, 0)))
})

test('a second import finds a delayed item by its number and data, whatever its delay is', async (t) => {
  const lines = [1, 2, 3].map((number) => ({ path: item(9, number), data: 'same', due: NOW }))
  const same = { data: 'same' }
  const znodes = { '/items': {}, [item(5, 1)]: same, [item(5, 2)]: {}, [item(0, 3)]: same }
  t.deepEqual([...(await scanned(lines, znodes)).all.keys()], [item(5, 1), item(9, 2), item(9, 3)])
})

test.serial('a pause gets its remaining time, unless it is over or shorter', async (t) => {
  let now = NOW
  replace(t, Date, 'now', () => now)
  const line = { path: PAUSE, data: '1', version: 3, sequence: 3 }
  const pause = (due?: number, znodes: Znodes = { '/locks': {} }) =>
    scanned([{ ...line, due }], znodes)
  const existing = { '/locks': {}, [PAUSE]: { data: '600', mtime: NOW - 100 } }
  t.is((await pause(NOW)).all.size, 0)
  t.is((await pause(NOW + 500, existing)).all.size, 0)
  t.like((await pause()).all.get(PAUSE)?.wanted, { data: Buffer.from('1'), version: 3 })
  const { all, delays } = await pause(NOW + 501, existing)
  const { data, version, sequence } = all.get(PAUSE)!.wanted
  t.deepEqual([String(data), version, sequence], ['501', undefined, undefined])
  now += 1
  t.like(delays.withRemainingDelay(create(PAUSE)), { data: Buffer.from('500') })
  now += 501
  t.like(delays.withRemainingDelay(create(PAUSE)), { data: Buffer.from('0') })
  const setAcl = { kind: 'setACL', path: PAUSE, acl: [], version: 0 } as const
  t.deepEqual(delays.withRemainingDelay(setAcl), setAcl)
})

test('a stored schedule gets its timer if the file has only the folder for it', async (t) => {
  const data = `${JSON.stringify({ id: 'a', when: { every: 1000 }, revision: '1-2', nextAt: 7 })}\n`
  const schedule = { path: '/q/schedules/a', data }
  const folder = { path: '/q/timers' }
  const timer = { path: '/q/timers/a@7,1-2' }
  const added = async (...lines: object[]): Promise<unknown[]> =>
    withMissingTimers(await wantedOf(lines)).slice(lines.length)
  t.like(await added(schedule, folder), [{ ...timer, location: 'f:1' }])
  t.deepEqual([await added(schedule), await added(schedule, folder, timer)], [[], []])
})

test('an export has the due time of a delayed item, and the end of a valid pause', (t) => {
  const at = (path: string) => ({ path, stat: statOf({ ctime: 100, mtime: 200 }) })
  const dues = [item(5, 1), item(0, 1), item(5, 1).replace('items', 'temporary')].map(at).map(dueOf)
  t.deepEqual(dues, [105, undefined, undefined])
  const ends = ['5', undefined, '-200', '-201', '0.5'].map((data) => pauseDueOf(at(PAUSE), data))
  t.deepEqual(ends, [205, 200, 0, undefined, undefined])
  t.is(pauseDueOf(at('/paused-for'), '5'), undefined)
})

test('an export sorts by due time and by creation only what a queue orders in that way', (t) => {
  const isReordered = (first: string, second: string): boolean => {
    const siblings = [first, second].map((path, at) => ({ path, stat: statOf({ czxid: 2 - at }) }))
    return inQueueOrder(siblings)[0]?.path === second
  }
  for (const [first, second, expected] of [
    ['/dead/item-1', '/dead/item-2', true],
    ['/completed/id=a,1.1', '/completed/id=b,1.1', true],
    ['/temporary/item-0100-1.10', '/temporary/item-0100-1.9', true],
    ['/temporary/id=a,', '/temporary/id=b,', true],
    ['/temporary/a', '/temporary/b', false],
    ['/other/id=a,', '/other/id=b,', false],
    [item(0, 1), item(0, 2), false],
    [item(5, 1), item(5, 2), true],
    [item(5, 1), item(6, 2), false],
    [item(5, 1), item(0, 2), true],
  ] as const)
    t.is(isReordered(first, second), expected, `${first} and ${second}`)
})

test('an import names each time that a recipe loses, and no other', async (t) => {
  const batch = (command: unknown[], name = 'batch-0000000001'): object[] => [
    { path: `/store-${name}`, data: JSON.stringify({ commands: [['clear', ''], command] }) },
  ]
  const temporary = (...ends: string[]): object[] =>
    ends.map((end) => ({ path: `/temporary/item-0100-${end}` }))
  const writes =
    'the times of its latest writes, because the file lacks them: their ttl or interval begins again, so expired keys and values can return'
  const order = 'the order of its items, because the file lacks it'
  const delays = 'the times of its delayed items: without "due", each delay begins again'
  const failures = 'the times of its failures: the delay before each retry begins again'
  const jobs = 'the times at which its jobs were completed: they get the time of the import'
  const rows: [object[], ...string[]][] = [
    [[{ path: item(5, 1) }], delays],
    [[{ path: item(5, 1), due: 1, version: 1 }, { path: item(0, 2) }, { path: PAUSE, due: 1 }]],
    [[{ path: item(0, 1), version: 1 }], failures],
    [[{ path: PAUSE }], 'the end of its timed pause: without "due", the pause begins again'],
    [[{ path: '/completed/id=a,1.1' }], jobs],
    [batch(['touch', 'k', 0]), writes],
    [batch(['take', 'k', 1, 5, 1000]), writes],
    [batch(['set', 'k', 1, 1, 0]), writes],
    [batch(['set', 'k', 1, 0, 0])],
    [batch(['touch', 'k', 1], 'keys-1')],
    [
      [
        ...batch(['add', 'k', 1, 0, 0]),
        { path: '/store-keys-0', data: '{"items":[["k",1,"v",5]]}' },
      ],
      writes,
    ],
    [batch(['unknown', 'k'])],
    [temporary('17.10', '17.9'), order],
    [[{ path: '/temporary/key=a,7.2,' }, { path: '/temporary/key=b,7.1,' }], order],
    [temporary('17.9', '17.10', '27.1', 'id=a,27.1')],
    [[{ path: '/v7.2' }, { path: '/v7.1' }]],
  ]
  for (const [lines, ...expected] of rows) {
    const children = (await wantedOf(lines)).map((wanted) => ({ path: wanted.path, wanted }))
    t.deepEqual(
      [timesLostIn, timesMissingIn].flatMap((find) => [...find({ children } as never)]),
      expected,
      JSON.stringify(lines),
    )
  }
})
