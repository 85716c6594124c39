// The names and records that a queue stores. All releases must agree on them.
import test from 'ava'
import { op } from '../../../../lib/index.js'
import {
  listedSchedule,
  parseSchedule,
  parseTimer,
  scheduleWrites,
} from '../../../../lib/recipes/queue/schedules/schedule-format.js'
import { RetryTimes, backoffMs } from '../../../../lib/recipes/old-queue/znodes/backoff.js'
import * as outcome from '../../../../lib/recipes/queue/znodes/outcome-format.js'
import * as format from '../../../../lib/recipes/queue/znodes/queue-format.js'
import { namesIn } from '../support.js'
import { bury, fail, oneVoter, pretendZooKeeper, work } from './small-state.js'

const NAME = 'item-0100-0000000007'
const ITEM = format.parseItemName(NAME)!
const DELAYED = format.parseItemName('item-0012-after-250-id=ab,key=cd,12.34,56.78')!

/** For each parser: the texts that it accepts, and near misses. */
const GRAMMARS: Record<string, [(text: string) => unknown, string, string]> = {
  item: [
    format.parseItemName,
    `${NAME} item-1-12345678901 item-1-12.34 item-1-after-5-tz0-f1-c2-12.34`,
    `x${NAME} ${NAME}x item-12345-1.1 item-1-123456789 item-1-id=a@b,1.1 item-1-key=k,1.1`,
  ],
  marker: [format.isMarker, 'id=ab, key=ab,12.34,', 'xid=a, id=a,x id=, id=a@b, key=a, key=a,1,'],
  registration: [format.parseRegistration, 'delay-12.5-1-2', 'xdelay-1-2 delay-x-1 delay-12'],
  'dead letter': [
    format.parseDeadLetter,
    `/a/b/dead/${NAME}-12`,
    `/q/dead/${NAME}-12/failure /q/dead/${NAME} /q/dead/item-x-1 /q/items/${NAME}-1`,
  ],
  'keep-alive node': [
    format.isKeepAliveOrRegistration,
    '/q/temporary/anchor-12-34 /q/temporary/anchor--12-3 /q/retries/delay-12.5-1-2',
    '/q/temporary/anchor-1 /q/temporary/anchor-1-2/x /q/retries/delay-1-x-2',
  ],
  'completed job': [outcome.parseCompletedName, '12.34 id=ab,12.34', 'x1.2 1.2x 12 id=a@b,1.2'],
  timer: [parseTimer, 'a@b@12,-3-4-', '@1,2 a@1, a@x,1 a@1,2x'],
  'hashed marker': [format.isHashed, 'id=%hx, key=%hx,', 'id=a%h, id=%n1.2,'],
  'synthetic id': [format.isSyntheticId, 'id=%n1.2,', 'id=%25n, id=n,'],
}

for (const [kind, [parse, valid, invalid]] of Object.entries(GRAMMARS)) {
  test(`only the exact name of a queue's ${kind} is recognized`, (t) => {
    t.is(
      `${valid} ${invalid}`
        .split(' ')
        .filter((text) => Boolean(parse(text)))
        .join(' '),
      valid,
    )
  })
}

test("the parts of a queue's names are read as they were written", (t) => {
  t.like(ITEM, { priority: 100, delayMs: 0, sequence: 7, isTemporary: false })
  t.like(DELAYED, { priority: 12, delayMs: 250, sequence: undefined, isTemporary: true })
  t.is(`${format.itemNamePrefix(12, 250, DELAYED)}56.78`, DELAYED.name)
  t.is(format.parseItemName('item-0100--2147483648')?.sequence, 2 ** 31)
  t.deepEqual(format.parseDeadLetter(`/dead/${NAME}-12`), { queue: '/', item: ITEM, number: 12 })
  t.is(format.parseDeadLetter(`/a/b/dead/${NAME}-1`)?.queue, '/a/b')
  t.deepEqual(['delay-12.5-1', 'delay-..-1'].map(format.parseRegistration), [12.5, 0])
  t.deepEqual(parseTimer('a@b@12,3'), { record: 'a@b', nextAt: 12 })
  t.is(format.idMarkerOf('a,b@c'), 'id=a%2Cb%40c,')
  t.deepEqual(format.idAndKeyOf({ idMarker: 'id=a%2Cb%40c,' }), { id: 'a,b@c' })
  t.deepEqual(format.idAndKeyOf({ idMarker: format.syntheticIdMarker('1.2') }), {})
  t.deepEqual(
    [64, 65].map((length) => format.isHashed(format.keyPrefixOf('k'.repeat(length)))),
    [false, true],
  )
  t.is(format.overrideName('i', 1, 2.5), 'i@1-00000000003')
  t.is(format.overrideName('i', 10, 3), 'i@10-0000000003')
  t.is(outcome.completedPath('/q', undefined, { ctime: 1, czxid: 2 }), '/q/completed/1.2')
  t.is(outcome.progressPath('/q', 'i', 2), '/q/progress/i@2')
})

test("the versions of a queue's znodes tell failures, parking and survival", (t) => {
  const stats = [undefined, { version: 0 }, { version: 1 }]
  t.deepEqual(
    stats.map((stat) => format.hasSurvived(stat)),
    [false, false, true],
  )
  t.deepEqual(stats.map(format.hasMissingErrors), [false, false, true])
  t.deepEqual(
    stats.map((lock) => format.stateOf(lock, 5, 5)),
    ['waiting', 'running', 'delayed'],
  )
  t.is(format.stateOf(undefined, 5, 4), 'delayed')
  t.true(format.mayHaveFailed(ITEM, { version: 1 }))
  t.false(
    format.mayHaveFailed(ITEM, { version: 0 }) || format.mayHaveFailed(DELAYED, { version: 1 }),
  )
  const replacements = [undefined, `${NAME}@2-0`, `${NAME}@4-0`, 'other@2-0']
  t.deepEqual(
    replacements.map((replaced) => format.failuresOf(ITEM, 3, { replaced })),
    [3, 1, 0, 3],
  )
  t.is(format.failuresOf(DELAYED, 3, {}), 0)
})

test("only an item's first marker has its metadata and a checked version", (t) => {
  const [id, key] = ['/q/temporary/id=ab,', '/q/temporary/key=cd,12.34,']
  t.deepEqual(format.markerCreations('/q', DELAYED, { attempts: 2 }), [
    op.create(id, '{"attempts":2}'),
    op.create(key, ''),
  ])
  t.deepEqual(format.markerDeletions('/q', DELAYED, 3), [op.delete(id, 3), op.delete(key, -1)])
  t.deepEqual([undefined, { id: undefined }].map(format.metadataText), ['', ''])
})

test("a queue's locks are created empty", (t) => {
  const lock = `/q/locks/${NAME}`
  t.deepEqual(format.lockCreation(lock), op.create(lock, '', { ephemeral: true }))
  t.deepEqual(format.unlockedCheck('/q', ITEM), [op.create(lock, ''), op.delete(lock)])
  t.deepEqual(format.parkingLockCreation(lock, 'why'), [
    op.create(lock, ''),
    op.setData(lock, 'why'),
  ])
})

test('the stored failure of a job is bounded, and a damaged record has defaults', (t) => {
  const failure = format.failureOf(new Error('x'.repeat(2000)), 2)
  t.deepEqual([failure.error.length, failure.stack?.length], [2000, 1000])
  t.deepEqual(format.truncated(failure), { error: 'x'.repeat(300), attempts: 2, stack: undefined })
  for (const odd of [undefined, { stack: 's' }, Object.assign(new Error('e'), { stack: 1 })])
    t.is(format.failureOf(odd, 1).stack, undefined)
  t.deepEqual(format.parseFailure('', Buffer.from('{')), { error: '', attempts: 0 })
  t.deepEqual(format.parseFailure(`/q/dead/${NAME}-3`, undefined), {
    error: 'the state was full, so the error was not stored',
    attempts: 3,
  })
  t.is(format.parseFailure('/other', undefined).attempts, 0)
  t.is(format.pauseEndOf(Buffer.from('soon'), 7), 7)
})

test('a completed job is one line of JSON, followed by its data', (t) => {
  const fields = { priority: 1, attempts: 2, createdAt: 3, startedAt: 4 }
  const start = '{"priority":1,"attempts":2,"createdAt":3,"startedAt":4'
  t.is(String(outcome.completionLine(fields)), `${start}}\n`)
  t.is(String(outcome.completionLine(fields, '[5]')), `${start},"result":[5]}\n`)
  t.deepEqual(outcome.parseCompletion(Buffer.from(`${start}}\na\nb`)), {
    ...fields,
    progress: undefined,
    result: undefined,
    error: undefined,
    data: Buffer.from('a\nb'),
  })
})

test('a backoff doubles up to an hour, unless its version has an override', (t) => {
  t.deepEqual(
    [0, 1, 2, 3, 2000].map((version) => backoffMs(100, version)),
    [0, 100, 200, 400, 3_600_000],
  )
  t.is(backoffMs(0, 2000), 0)
  const names = ['delay-100-1-1', 'delay-300-2-1', `${NAME}@2-70`, `${NAME}@2-50`, `${NAME}@3-0`]
  for (const order of [names, names.toReversed()]) {
    const times = new RetryTimes()
    for (const name of order) times.add(name)
    const dueAt = (version: number, item = ITEM): unknown =>
      times.dueAtOf(item, { czxid: 1, ctime: 1000, mtime: 2000, version })
    t.deepEqual(
      [dueAt(0), dueAt(1), dueAt(2), dueAt(3), dueAt(1, DELAYED)],
      [undefined, 2300, 2050, undefined, 1250],
    )
  }
  for (const name of [NAME, 'delay-0-1-1', ...names]) {
    const times = new RetryTimes()
    times.add(name)
    t.is(times.isEmpty, !names.includes(name))
  }
})

test("a queue's schedule is read only from a valid record", (t) => {
  const valid = { id: 'a', when: { every: 1000 }, revision: '1-2', nextAt: 0 }
  const parse = (fields: object) =>
    parseSchedule(Buffer.from(`${JSON.stringify({ ...valid, ...fields })}\nx\ny`))
  const line =
    '{"id":"a","when":{"every":1000},"missed":"once","priority":100,"isTemporary":false,"revision":"1-2","nextAt":0}'
  t.deepEqual(scheduleWrites('/q', parse({})!, 'create'), [
    op.create('/q/schedules/a', Buffer.from(`${line}\nx\ny`)),
    op.create('/q/timers/a@0,1-2', ''),
  ])
  t.like(listedSchedule(parse({})!), { lastAt: undefined, skipped: undefined })
  t.like(listedSchedule(parse({ revision: '1-2-', lastAt: 5 })!), {
    overlap: false,
    skipped: 0,
    lastAt: new Date(5),
  })
  t.false(parse({ overlap: false })?.definition.overlap)
  t.like(parse({ revision: '-1-2' }), { definition: { overlap: undefined } })
  const invalid = {
    revision: [1, '', 'x1', '1x', '1'.repeat(65)],
    nextAt: [undefined, '1', -1, 0.5, 9e15],
    lastAt: [-1],
    skipped: [0.5],
    when: [undefined],
  }
  for (const [field, values] of Object.entries(invalid))
    for (const value of values) t.is(parse({ [field]: value }), undefined, `${field}: ${value}`)
})

test("a moved item becomes temporary only beyond Apache's last safe number", async (t) => {
  const { zk } = await oneVoter(t)
  const last = 2 ** 31 - 2 ** 27
  const pathAt = (sequence: number): string =>
    format.itemCreation(zk, '/q', { ...ITEM, sequence }, '', '1.0').path
  t.is(pathAt(last + 1), '/q/items/item-0100-')
  pretendZooKeeper(zk)
  t.deepEqual(
    [pathAt(last), pathAt(last + 1)],
    ['/q/items/item-0100-', '/q/temporary/item-0100-1.0'],
  )
})

test("a queue's znodes have the names and data that other releases expect", async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const stored = (folder: string): string[] =>
    namesIn(zk, `/q/${folder}`).map(
      (name) => `${name} ${String(zk.getDataSync(`/q/${folder}/${name}`).data)}`,
    )
  await bury(queue, '')
  await queue.put('no', { attempts: 3 })
  t.regex(stored('temporary').join(), /^anchor-\d+-\d+ ,id=%n\d+\.\d+, {"attempts":3}$/)
  await queue.put('', { id: 'a' })
  work(queue, (data, { id }) => (id === 'a' ? new Promise(() => undefined) : fail(data)), {
    attempts: 2,
    deaths: 1,
    retryDelay: 5000.1234,
    rate: { limit: 9, interval: 900 },
  })
  await world.advance(300)
  t.is(namesIn(zk, '/q').sort().join(' '), 'begun dead items locks rate retries temporary')
  t.deepEqual(stored('begun'), [`item-0100-id=a,0000000002@${zk.id} alone`])
  t.regex(
    stored('retries').join(),
    /^delay-5000\.123-\d+-\d+ ,item\S+ {"error":"no","attempts":1,"stack":".*"}$/,
  )
  await queue.cancel('a', { running: true })
  await queue.pause()
  await queue.pause({ duration: 999.5 })
  t.deepEqual(stored('locks'), [
    'item-0100-id=a,0000000002 cancelled',
    'paused ',
    'paused-for 1000',
  ])
})
