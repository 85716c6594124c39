/** The znodes of a topic: which writes a reader finds, and what a client writes and deletes. */
import test from 'ava'
import { ZOOKEEPER_SEQUENCE_HIGH } from '../../../../lib/core/protocol/sequence.js'
import type { Stat } from '../../../../lib/recipes/common/persistent-watch.js'
import { fetchIdleMs } from '../../../../lib/recipes/topic/topic-idle-time.js'
import {
  fromLine,
  isKept,
  keptNumber,
  keptPath,
  toLine,
  unnumberedPath,
} from '../../../../lib/recipes/topic/topic-messages.js'
import { publish } from '../../../../lib/recipes/topic/topic-publisher.js'
import { TopicRegistration } from '../../../../lib/recipes/topic/topic-registration.js'
import { reportListedWrites, reportWrites } from '../../../../lib/recipes/topic/topic-writes.js'
import type { Position, Reader } from '../../../../lib/recipes/topic/topic-writes.js'
import { ScriptedSession, failure, outcomeOf, statOf } from '../scripted-session.js'

const [NO_NODE, NO_AUTH, EXISTS, UNKNOWN] = [
  'NO_NODE',
  'NO_AUTH',
  'NODE_EXISTS',
  'OUTCOME_UNKNOWN',
].map((code) => failure(code))
const OPEN = { acl: [], stat: statOf() }
const MASKED = { ...OPEN, acl: [{ scheme: 'digest', id: 'me:x' }] }
const RESTORED = 'the ensemble has gone back to an earlier state'

function at(
  version: number,
  mzxid: number,
  created = 0,
  countedZxid = 1,
  stat: Partial<Stat> = {},
): Position {
  return { stat: statOf({ version, mzxid, ...stat }), created, countedZxid }
}

/** Returns the lines and the causes of gaps that `report` finds. */
function reported({ session }: ScriptedSession, report: (reader: Reader) => void): string {
  const events: string[] = []
  const note = (event: string | Error): void => void events.push(String(event))
  report({ session, path: '/m', callbacks: { onLines: note, onGap: note, onEnd: note } })
  return events.join(' ')
}

test('kept writes are recognized only by their exact names', (t) => {
  t.deepEqual(
    [keptPath('/m'), keptPath('/m', 12), unnumberedPath('/m', '7-1')],
    ['/m/kept-', '/m/kept-0000000012', '/m/kept-by-7-1'],
  )
  for (const [name, kept, number] of [
    ['kept-10000000000', true, 1e10],
    ['kept--2147483648', true],
    ['kept-by-7', true],
    ['kept-000000001', false],
    ['xkept-0000000001', false],
    ['kept-0000000001x', false],
  ] as const)
    t.deepEqual([isKept(name), keptNumber(name)], [kept, number])
})

test('a line has valid Base64 or JSON of at most 512 KiB', (t) => {
  t.deepEqual(fromLine('bAQ==\r'), Buffer.from([1]))
  for (const line of ['bAQ', 'b AQ==', 'bad line'])
    t.throws(() => fromLine(line), { name: 'SyntaxError' })
  for (const value of [Buffer.alloc(524_289), `${'€'.repeat(174_762)}x`])
    t.throws(() => toLine(value), {
      code: 'DATA_TOO_LARGE',
      message: 'a message may have at most 524288 bytes, not 524289',
    })
})

test('a reader gets the writes in their order, and after a gap only those that follow it', (t) => {
  // The third column has the czxids of the kept writes by their numbers, and 0 for a missing one.
  const rows: [Position | undefined, Position | undefined, number[], string, number?][] = [
    [at(1, 2), at(1, 2), [], ''],
    [at(1, 2), undefined, [], ''],
    [undefined, at(1, 4, 2), [3, 5], '3 set 5'],
    [at(0, 1), at(2, 4, 2), [3, 5], 'gap set 5'],
    [at(0, 1), at(1, 4, 4), [2, 0, 5, 6], 'gap 5 6'],
    [at(0, 1), at(1, 4, 1), [], 'gap'],
    [at(0, 1, 1, 3), at(0, 1, 2), [3, 5], '5'],
    [at(0, 1, 1, 2), at(0, 1, 2), [3, 5], RESTORED],
    [at(0, 1, 2), at(0, 1, 1), [], RESTORED],
    [at(2, 3), at(1, 3), [], RESTORED],
    [at(1, 2), at(1, 3), [], RESTORED],
    [at(5, 2), at(1, 9, 0, 1, { czxid: 8 }), [], 'set'],
    [at(0, 1), at(1, 9, 0, 1, { ctime: 8 }), [], RESTORED],
    [at(2 ** 31 - 1, 2), at(-(2 ** 31), 3), [], 'set'],
    [at(-3, 2), at(-2, 3), [], 'set'],
    [at(-2, 2), at(0, 3), [], 'set'],
    [at(-1, 2), at(0, 3), [], 'set'],
    // `subscribers`, with the czxid of the last column, takes one number.
    [undefined, at(0, 1, 1, 4), [], '', 4],
    [at(0, 1), at(0, 1, 3, 5), [3, 0, 5], '3 5', 4],
    [at(0, 1), at(0, 1, 3, 5), [0, 0, 5], 'gap 5', 4],
    [at(0, 1), at(0, 1, 3, 5), [3, 0, 5], 'gap 5', 2],
    [at(0, 1), at(0, 1, 2, 5), [0, 5], 'gap 5', 1],
    [at(0, 1), at(0, 1, 2, 5), [0, 5], 'gap 5', 6],
  ]
  for (const [before, now, kept, expected, subscribers] of rows) {
    const fake = new ScriptedSession().put('/m', {}, ' set\n')
    for (const [number, czxid] of kept.entries())
      if (czxid > 0) fake.put(keptPath('/m', number), { czxid }, String(czxid))
    if (subscribers) fake.put('/m/subscribers', { czxid: subscribers })
    t.is(
      reported(fake, (reader) => reportWrites(reader, before, now, 'gap', false)),
      expected,
    )
  }
  const fake = Object.assign(new ScriptedSession().put('/m', {}, 'set'), { isZooKeeper: true })
  const read = (now: Position | undefined, isGap = false): string =>
    reported(fake, (reader) => reportWrites(reader, at(-2, 2), now, 'gap', isGap))
  t.deepEqual(
    [read(at(0, 3)), read(at(-1, 3), true), read(undefined, true)],
    ['gap set', 'gap set', 'gap'],
  )
  for (const [code, expected] of [
    ['BAD_DATA', 'a write was not UTF-8'],
    ['NO_AUTH', 'Error: NO_AUTH'],
  ] as const) {
    fake.local.getDataSync = () => {
      throw failure(code)
    }
    t.is(read(at(-1, 3)), expected)
  }
})

test('without sequence numbers, the version shows whether a write is missing', (t) => {
  const [marker, asLong] = ['kept without a number', 'x'.repeat(21)]
  const kept = [
    { path: '/m/kept-by-a', zxid: 5 },
    { path: keptPath('/m', 1), zxid: 3 },
  ]
  for (const [data, version, mzxid, created, isGap, expected] of [
    [marker, 2, 5, 3, false, '3 5'],
    [marker, 2, 5, 3, true, 'gap 3 5'],
    [marker, 2, 5, 4, false, 'gap 5'],
    [marker, 3, 6, 3, false, 'gap'],
    [asLong, 3, 6, 3, false, `3 5 ${asLong}`],
    ['set', 4, 6, 3, false, 'gap set'],
    ['set', 0, 1, 3, false, RESTORED],
    ['set', 1, 2, 2, false, '3'],
  ] as const) {
    const fake = new ScriptedSession().put('/m', {}, data)
    for (const { path, zxid } of kept) fake.put(path, {}, String(zxid))
    const now = at(version, mzxid, created, 1, { dataLength: data.length })
    t.is(
      reported(fake, (reader) =>
        reportListedWrites(
          reader,
          at(1, 2, 1),
          now,
          kept.slice(Number(version === 1)),
          'gap',
          isGap,
        ),
      ),
      expected,
    )
  }
})

test('a topic counts as idle only for a time in which it has certainly had no message', async (t) => {
  for (const [stat, idleMs] of [
    [undefined, 30_000],
    [{ cversion: 1, numChildren: 1 }, 30_000],
    [{ cversion: 2 }, 0],
    [{ cversion: -1 }, 0],
    [{ numChildren: 2 }, 0],
    [{ version: 1 }, 1500],
    [{ mzxid: 2 }, 1500],
  ] as const) {
    const fake = new ScriptedSession([{ kind: 'create', stat: { ctime: 3000 } }])
    if (stat) fake.put('/t/topic-messages', { ...stat, mtime: 1000 })
    t.is(await fetchIdleMs(fake.session, '/t'), idleMs)
    t.is(
      fake.sent().join(),
      idleMs === 1500 ? 'create /t/vivarium-time ephemeral, delete /t/vivarium-time' : '',
    )
  }
})

test('a registration creates what is missing, and tolerates only races', async (t) => {
  const register = 'create /t/m/subscribers container acl, create /t/m/subscribers/7-1 ephemeral'
  for (const [before, request, isZooKeeper] of [
    [[], register, false],
    [[NO_NODE], 'create /t/m ttl=30000 acl', false],
    [[NO_NODE], 'create /t/m container acl', true],
  ] as const) {
    for (const reply of [[], EXISTS, NO_NODE, UNKNOWN, NO_AUTH]) {
      const fake = Object.assign(new ScriptedSession(...before, OPEN, reply), { isZooKeeper })
      const registration = new TopicRegistration(fake.session, '/t/m')
      t.is(await outcomeOf(registration.create()), reply === NO_AUTH ? 'NO_AUTH' : undefined)
      t.deepEqual([fake.sent().at(-1), registration.exists], [request, false])
    }
    await t.throwsAsync(
      new TopicRegistration(new ScriptedSession(...before, MASKED).session, '/t/m').create(),
      { message: /ADMIN/ },
    )
  }
})

async function registered(): Promise<[ScriptedSession, TopicRegistration]> {
  const fake = new ScriptedSession(OPEN).put('/m').put('/m/subscribers')
  const registration = new TopicRegistration(fake.session, '/m')
  await registration.create()
  fake.put('/m/subscribers/7-1', { czxid: 5, ephemeralOwner: 7 }).sent()
  return [
    fake
      .put('/m/kept-by-b', { czxid: 9, ctime: 500 })
      .put('/m/kept-by-a', { czxid: 8, ctime: 400 }),
    registration,
  ]
}

test('the oldest subscriber deletes the kept writes beyond 10 s or 32 MiB', async (t) => {
  const [fake, registration] = await registered()
  const [bytesMax, older] = [2 ** 25 - 2 * 640, 'delete /m/kept-by-a']
  for (const [laterMs, dataLength, czxid, expected] of [
    [0, bytesMax, 6, ''],
    [0, bytesMax + 1, 6, older],
    [9900, 0, 6, ''],
    [1, 0, 6, older],
    [100, 0, 4, ''],
    [0, 0, 6, `${older}, delete /m/kept-by-b`],
  ] as const) {
    fake
      .put('/m/subscribers/8-1', { czxid })
      .put('/m/kept-by-b', { czxid: 9, ctime: 500, dataLength })
      .clock.advance(laterMs)
    await registration.sweep()
    t.is(fake.sent().join(), expected)
  }
  fake.reply(NO_NODE, UNKNOWN, NO_AUTH)
  for (const expected of [undefined, undefined, 'NO_AUTH'])
    t.is(await outcomeOf(registration.sweep()), expected)
})

test('only the last subscriber deletes all kept writes when it leaves', async (t) => {
  for (const isLast of [true, false]) {
    const [fake, registration] = await registered()
    if (!isLast) fake.put('/m/subscribers/8-1')
    t.true(registration.exists)
    await registration.remove()
    t.deepEqual(fake.sent(), [
      'delete /m/subscribers/7-1',
      ...(isLast ? ['delete /m/kept-by-a, delete /m/kept-by-b'] : []),
    ])
  }
})

test('a client publishes in the form that its subscribers and its server need', async (t) => {
  const [set, kept] = ['setData /t/m 1', 'create /t/m/kept- 1 sequential acl']
  const withTtl = 'create /t/m/kept- 1 sequential ttl=30000 acl'
  const unnumbered = 'setData /t/m kept without a number, create /t/m/kept-by-7-1 1 acl'
  const worn = { acl: [], stat: statOf({ cversion: 2 * ZOOKEEPER_SEQUENCE_HIGH }) }
  const named = (number: number | string): string => `/t/m/kept-${number}`
  // Each row publishes twice.
  const rows: [
    isZooKeeper: boolean,
    subscribers: number,
    replies: unknown[],
    writes: string[],
    code?: string,
  ][] = [
    [false, 0, [OPEN], [set, set]],
    [false, 1, [MASKED], [set, set]],
    [false, 1, [NO_AUTH], [set, set]],
    [false, 1, [worn], [withTtl, withTtl]],
    [false, 1, [OPEN, EXISTS], [withTtl, withTtl], 'NODE_EXISTS'],
    [false, 0, [UNKNOWN, OPEN], [set], 'OUTCOME_UNKNOWN'],
    [
      false,
      0,
      [OPEN, NO_NODE, NO_NODE, OPEN, [], OPEN],
      [set, 'create /t/m ttl=30000 acl', set, set],
    ],
    [true, 0, [NO_NODE, NO_NODE], [set, set]],
    [true, 1, [OPEN, NO_AUTH], [kept, kept], 'NO_AUTH'],
    [true, 1, [OPEN, named(0)], [kept, kept]],
    [true, 1, [OPEN, named(ZOOKEEPER_SEQUENCE_HIGH - 2)], [kept, kept]],
    [true, 1, [OPEN, named(ZOOKEEPER_SEQUENCE_HIGH - 1)], [kept, unnumbered]],
    [true, 1, [OPEN, named(-5)], [kept, unnumbered]],
    [true, 1, [OPEN, named('??????????'), EXISTS], [kept, kept, unnumbered]],
    [true, 1, [worn, EXISTS], [unnumbered, unnumbered.replace('7-1', '7-2')], 'NODE_EXISTS'],
  ]
  for (const [isZooKeeper, numChildren, replies, writes, code] of rows) {
    const fake = Object.assign(
      new ScriptedSession(...replies).put('/t/m/subscribers', { numChildren }),
      { isZooKeeper },
    )
    for (const expected of [code, undefined])
      t.is(await outcomeOf(publish(fake.session, '/t/m', '1', {})), expected)
    t.deepEqual(
      fake.sent().filter((text) => !text.startsWith('getACL')),
      writes,
    )
    await fake.advance(9999)
    t.is(fake.watches, 1)
    await fake.advance(1)
    t.is(fake.watches, 0)
  }
})

test('messages share a write only up to its size, and if they can only end together', async (t) => {
  const [{ signal }, timeout] = [new AbortController(), 5]
  for (const [first, second, units, state, writes] of [
    [{}, {}, 97, 'suspended', 1],
    [{}, {}, 98, 'connected', 2],
    [{ signal }, { signal }, 1, 'connected', 1],
    [{ signal }, {}, 1, 'connected', 2],
    [{ timeout }, {}, 1, 'connected', 2],
    [{ timeout }, { timeout, signal }, 1, 'connected', 1],
    [{ timeout }, { timeout }, 1, 'suspended', 2],
  ] as const) {
    const fake = Object.assign(new ScriptedSession(OPEN), { state })
    fake.origin.requestBytesMax = 400
    await Promise.all([
      publish(fake.session, '/t/m', '1', first),
      publish(fake.session, '/t/m', '2'.repeat(units), second),
    ])
    t.is(fake.sent().length, 1 + writes)
  }
})

test('a message is not sent after a later one has overtaken it, or after its abort', async (t) => {
  const fake = new ScriptedSession(OPEN, NO_NODE)
  const ending = new AbortController()
  const options = [
    {},
    { timeout: 5 },
    { timeout: 5, signal: ending.signal },
    { signal: AbortSignal.abort('early') },
  ]
  const calls = options.map((one, index) =>
    outcomeOf(publish(fake.session, '/t/m', String(index), one)),
  )
  ending.abort('late')
  t.deepEqual(await Promise.all(calls), ['NO_NODE', undefined, 'late', 'early'])
  t.deepEqual(fake.sent().slice(1), ['setData /t/m 0', 'setData /t/m 1'])
})
