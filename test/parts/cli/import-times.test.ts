// The order and the times of queues and stores that an export and an import preserve, or name as
// lost.
import test from 'ava'
import { lossesOf } from '../../../lib/cli/migration/import-old-jobs.js'
import { scanTarget } from '../../../lib/cli/migration/import-scan.js'
import { withMissingTimers } from '../../../lib/cli/migration/import-timers.js'
import { timesMissingIn } from '../../../lib/cli/migration/store-times.js'
import { readerOf, wantedOf } from './import-fakes.js'

const PAUSE = '/locks/paused-for'

const item = (delayMs: number, number: number): string =>
  `/items/item-0100-${delayMs === 0 ? '' : `after-${delayMs}-`}000000000${number}`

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
    [
      [{ path: '/dead/item-1-1.1-1' }],
      'the times of its dead letters: they get the time of the import',
    ],
    [[{ path: '/dead/other' }, { path: '/other/item-1-1.1-1' }]],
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
    const wanted = await wantedOf(lines)
    const own = wanted.filter(({ path }) => path.startsWith('/store-'))
    const { all } = await scanTarget(readerOf({}), '/', [
      ...(await wantedOf([{ path: '/' }])),
      ...own,
    ])
    const named = [...lossesOf(wanted).map(({ what }) => what), timesMissingIn(all.get('/')!) ?? []]
    t.deepEqual(named.flat(), expected, JSON.stringify(lines))
  }
})
