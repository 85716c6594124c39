/** The stored format of a rate limiter, its sliding window, and the sweep of unused limiters. */
import test from 'ava'
import { makeZxid } from '../../../../lib/core/protocol/zxid.js'
import type { Stat } from '../../../../lib/recipes/common/persistent-watch.js'
import { LeaderTiming } from '../../../../lib/recipes/limits/leader-timing.js'
import { sweepFor } from '../../../../lib/recipes/limits/permit-sweep.js'
import { PermitWindow } from '../../../../lib/recipes/limits/permit-window.js'
import type { Counted } from '../../../../lib/recipes/limits/permit-window.js'
import {
  opsToDelete,
  opsToReserve,
  parsePermits,
  pathsOf,
} from '../../../../lib/recipes/limits/permit-znodes.js'
import type {
  NewBatch,
  ParsedZnodes,
  PermitBatch,
  RawZnodes,
} from '../../../../lib/recipes/limits/permit-znodes.js'
import { ScriptedSession, opText, statOf, tick } from '../scripted-session.js'
import { VirtualClock } from '../../session/virtual-clock.js'

const RATE = { path: '/r', limit: 100, intervalMs: 3200 }
const PATHS = { main: '/r', log: '/log', priority: '/first' }
const LOG = {
  end: 5000,
  taken: 5,
  ttlMs: 9200,
  isMade: true,
  earlier: [[1, 2, 900, 10, 2]],
  holdMs: 20,
  count: 3,
}
const NEXT = { earlier: [], holdMs: 20, count: 4, unused: 1, hasTtl: true }
const STAT = { czxid: 5, mzxid: 5, mtime: 1000, version: 2 }

function batch(zxid: number, at: number, holdMs: number, count: number): PermitBatch {
  return { firstZxid: zxid, zxid, at, holdMs, count }
}

function rawOf(
  log: object = {},
  stat: Partial<Stat> = {},
  data = '{"end":5000,"taken":5}',
): RawZnodes {
  return {
    main: { data, stat: statOf({ ...STAT, ...stat }) },
    log: { data: JSON.stringify({ ...LOG, ...log }), stat: statOf(STAT) },
  }
}

const parse = (raw: RawZnodes): ParsedZnodes => parsePermits(RATE, PATHS, raw)
const reserve = (raw: RawZnodes, next: Partial<NewBatch> = {}, now = 2000): string[] =>
  opsToReserve(RATE, PATHS, parse(raw), { ...NEXT, ...next }, now).map(opText)

test('the name of a permit log encodes the whole path of its limiter', (t) => {
  const { session, scope } = new ScriptedSession()
  scope.prefix = '/a%2F'
  t.deepEqual(pathsOf(session, RATE), {
    main: '/a%2F/r',
    log: '/zookeeper/permits/%2Fa%252F%2Fr',
    priority: '/zookeeper/permits-first-%2Fa%252F%2Fr',
  })
})

test('permits come from the log unless it was reset, and from the main znode if the log lacks them', (t) => {
  const logged = [{ ...batch(2, 900, 10, 2), firstZxid: 1 }, batch(5, 1000, 20, 3)]
  const rows: [RawZnodes, PermitBatch[]][] = [
    [rawOf(), logged],
    [rawOf({ czxid: 5, earlier: [[2, 2, 1001, 10, 2]] }), [batch(2, 1000, 10, 2), logged[1]!]],
    [rawOf({ taken: 4 }), [...logged, batch(5, 1000, 0, 1)]],
    [rawOf({}, {}, '{"end":1200.25,"taken":12}'), [...logged, batch(5, 1000, 200.25 - 3200, 12)]],
    [rawOf({}, { czxid: 6, mtime: 6000 }), [batch(5, 6000, -3200, 5)]],
    [rawOf({}, {}, ''), []],
    [{ ...rawOf(), main: undefined }, []],
    [rawOf({ czxid: 4 }), [batch(5, 1000, 1000, 20)]],
  ]
  for (const [raw, batches] of rows) t.deepEqual(parse(raw).batches, batches)
})

test('a near miss of the format of a limiter is refused with its path', (t) => {
  const refusal = (path: string): object => ({
    code: 'BAD_DATA',
    message: `${path} does not hold the state of a rate limiter`,
  })
  for (const data of [
    ' {"end":1,"taken":1}',
    '{"end":1,"taken":1} ',
    '{"end":1.,"taken":1}',
    '{"end":1,"taken":-1}',
  ])
    t.throws(() => parse(rawOf({}, {}, data)), refusal('/r'))
  for (const log of [
    { count: '3' },
    { earlier: null },
    { earlier: [[1, 2, 3, 4, null]] },
    { earlier: [...LOG.earlier, [1, 2, 3, 4]] },
  ])
    t.throws(() => parse(rawOf(log)), refusal('/log'))
})

test('a reservation writes both znodes, and replaces for a longer TTL only what a limiter has made', (t) => {
  const none = { main: undefined, log: undefined }
  t.deepEqual(reserve(none), [
    'create /r {"end":5200,"taken":4} ttl=9201',
    'create /log {"end":5200,"taken":4,"ttlMs":9200,"isMade":true,"earlier":[],"holdMs":20,"count":4} ttl=9200',
  ])
  t.deepEqual(reserve(rawOf({ isMade: false, ttlMs: 9999 }), { earlier: [batch(2, 3, 4, 5)] }), [
    'setData /r {"end":5000,"taken":8} v2',
    'setData /log {"end":5000,"taken":8,"czxid":5,"ttlMs":9999,"isMade":false,"earlier":[[2,2,3,4,5]],"holdMs":20,"count":4} v2',
  ])
  t.regex(reserve(rawOf()).join(), /"isMade":true/)
  const steps = (raw: RawZnodes, next: Partial<NewBatch>): string =>
    reserve(raw, next)
      .join(', ')
      .replaceAll(/ \{.*?\}/g, '')
  const newLog = 'delete /log v2, create /log ttl=9201'
  t.is(steps(none, { hasTtl: false }), 'create /r, create /log')
  t.is(
    steps(rawOf(), { earlier: [batch(1, 1, 1001, 1)] }),
    `delete /r v2, create /r ttl=9202, ${newLog}`,
  )
  for (const raw of [
    rawOf({ isMade: false }),
    rawOf({}, { numChildren: 1 }),
    rawOf({}, { aversion: 1 }),
    rawOf({}, { czxid: 6 }),
  ])
    t.is(steps(raw, { holdMs: 1001 }), `setData /r v2, ${newLog}`)
})

test('a fixed interval starts again at its end, and if its end is over 5 s too far away', (t) => {
  for (const [now, unused, end, taken] of [
    [4999, 9, 5000, 4],
    [5000, 1, 8200, 4],
    [-3200, 1, 5000, 8],
    [-3201, 1, -1, 4],
  ] as const)
    t.is(reserve(rawOf(), { unused }, now)[0], `setData /r {"end":${end},"taken":${taken}} v2`)
})

test('a log of over 32 batches is merged by buckets, and no hold ends earlier', (t) => {
  const rest = Array.from({ length: 29 }, (_, index) => batch(9, 200 + 100 * index, 0, 1))
  const earlier = [
    batch(1, 0, 150, 1),
    batch(2, 99, 5, 2),
    batch(3, 150, 7, 1),
    batch(4, 100, 5, 1),
    ...rest,
  ]
  t.true(reserve(rawOf(), { earlier })[1]!.includes('[[1,2,99,51,3],[3,4,100,7,2],[9,9,200,0,1],'))
  t.true(reserve(rawOf(), { earlier: earlier.slice(0, 32) })[1]!.includes('[[1,1,0,150,1],'))
})

test('an expired limiter loses its log, and its main znode unless the program uses that', (t) => {
  const deleted = (raw: RawZnodes, now = 10_201): string[] =>
    opsToDelete(PATHS, raw, now).map(opText)
  t.deepEqual(deleted(rawOf()), ['delete /log v2', 'delete /r v2'])
  for (const raw of [
    rawOf({ ttlMs: 9201 }, { mtime: 0 }),
    rawOf({}, { mtime: 1001 }),
    { ...rawOf(), log: undefined },
  ])
    t.deepEqual(deleted(raw), [])
  for (const raw of [
    rawOf({ isMade: false }),
    rawOf({}, { czxid: 6 }),
    rawOf({}, { numChildren: 1 }),
    { ...rawOf(), main: undefined },
  ])
    t.deepEqual(deleted(raw), ['delete /log v2'])
})

test('a client sweeps once a minute unless another has, until its own limiters have expired', async (t) => {
  const fake = new ScriptedSession()
  const root = '/zookeeper/permits'
  fake
    .put(`${root}/%2Fold`, {}, JSON.stringify(LOG))
    .put(`${root}/%2Fnew`, { mtime: 1 }, JSON.stringify(LOG))
  const sweep = [
    `exists ${root}`,
    `setData ${root} v3`,
    `check ${root} v4, delete ${root}/%2Fold v0`,
    `exists ${root}`,
  ]
  fake.reply(null)
  sweepFor(fake.session, 120_000)
  sweepFor(fake.session, 0)
  t.is(fake.sent().length, 1)
  for (const [agoMs, count] of [
    [29_999, 1],
    [30_000, 4],
    [-30_000, 4],
    [0, 0],
  ] as const) {
    const claim = { version: 4, mtime: 9201 }
    fake.reply(
      ...[{ version: 3, mtime: fake.clock.wall() + 60_000 - agoMs }, claim, [], claim].slice(
        0,
        count,
      ),
    )
    await fake.advance(60_000)
    t.deepEqual(fake.sent(), sweep.slice(0, count))
  }
  t.is(fake.clock.timers, 0)
})

test('a sweep stops after 64 limiters if another client has claimed it', async (t) => {
  for (const [version, count] of [
    [4, 65],
    [5, 64],
  ] as const) {
    const fake = new ScriptedSession({ mtime: 0 }, { version: 4, mtime: 9201 })
    for (let index = 0; index < 65; index += 1)
      fake.put(`/zookeeper/permits/${index}`, {}, JSON.stringify(LOG)).reply({ version })
    sweepFor(fake.session, 0)
    await tick()
    t.is(fake.sent().filter((text) => text.includes('delete')).length, count)
  }
})

test('the age of a write is a lower bound by the clock of its leader', (t) => {
  const clock = new VirtualClock()
  const timing = new LeaderTiming(clock)
  const age = (epoch: number, agoMs = 1002): unknown =>
    timing.ageOf({ zxid: makeZxid(epoch, 1), at: clock.wall() - agoMs })
  t.is(age(1), undefined)
  // An estimate stays while it is within the round trip of a response.
  for (const [epoch, aheadMs, expected] of [
    [2, 100, 1100],
    [2, 90, 1100],
    [2, 89, 1089],
    [2, 95, 1095],
    [3, 90, 1090],
    [4, 500, 1500],
    [4, 500, 1500],
  ] as const) {
    timing.onResponse(
      { mzxid: makeZxid(epoch, 1), mtime: clock.wall() + aheadMs },
      clock.mono() - 10,
    )
    t.is(age(epoch), expected)
  }
  t.deepEqual(
    [age(1), age(3), age(5), age(4, -1498), age(4, -1499)],
    [1500, 1090, undefined, 0, undefined],
  )
})

function windowOf(): {
  clock: VirtualClock
  count: (batches: PermitBatch[], czxid?: number) => Counted
} {
  const clock = new VirtualClock()
  const timing = new LeaderTiming(clock)
  timing.onResponse({ mzxid: makeZxid(1, 1), mtime: clock.wall() + 2 }, clock.mono())
  const window = new PermitWindow(clock, timing, 10_000)
  const count = (batches: PermitBatch[], czxid?: number): Counted =>
    window.count({
      ...parse(rawOf()),
      batches,
      log: czxid ? { ...LOG, stat: statOf({ czxid }) } : undefined,
    })
  return { clock, count }
}

test('a batch is dated between two reads, and counts as new if its time is doubtful', (t) => {
  for (const [readAgoMs, epoch, agoMs, ageMs, isSure] of [
    [5000, 1, 300, 300, true],
    [5000, 1, 6000, 5000, true],
    [5000, 1, 6001, 0, true],
    [5001, 1, 9000, 5001, true],
    [5000, 0, 300, 0, true],
    [5001, 0, 300, 300, true],
    [5000, 1, -2000, 0, true],
    [5001, 2, 300, 0, false],
  ] as const) {
    const { clock, count } = windowOf()
    count([])
    clock.advance(readAgoMs)
    const batches = [batch(makeZxid(epoch, 2), clock.wall() - agoMs, 50, 3)]
    const expected = { batches, taken: 3, freeAt: clock.mono() - ageMs + 10_050, isSure }
    t.deepEqual([count(batches), count(batches)], [expected, expected])
  }
})

test('permits count once until an interval after their hold, also if their log is replaced', (t) => {
  for (const [czxid, kept] of [
    [1, 3],
    [2, 3],
    [2, 1],
    [undefined, 0],
  ] as const) {
    const { clock, count } = windowOf()
    const batches = [2, 1, 0].map((size) =>
      batch(makeZxid(1, 5 - size), clock.wall(), 10 * size, size),
    )
    t.like(count(batches, 1), { taken: 3, freeAt: clock.mono() + 10_010 })
    for (const [laterMs, taken] of [
      [10_009, 3],
      [1, 2],
      [10, 0],
    ] as const) {
      clock.advance(laterMs)
      t.is(count(batches.slice(0, kept), czxid).taken, taken)
    }
  }
})
