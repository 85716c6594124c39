// What a client must know before it reads or writes a key set.
import test from 'ava'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import { ZOOKEEPER_SEQUENCE_HIGH } from '../../../../lib/core/protocol/sequence.js'
import type { Stat } from '../../../../lib/recipes/common/persistent-watch.js'
import { ClientSequence } from '../../../../lib/recipes/log/client-sequence.js'
import { ClientSource } from '../../../../lib/recipes/log/client-source.js'
import { breakHold } from '../../../../lib/recipes/log/compaction.js'
import { LogMirror } from '../../../../lib/recipes/log/log-mirror.js'
import type { LogRef } from '../../../../lib/recipes/log/log-znodes.js'
import { errorWith, fakeSession } from '../fake-session.js'

const HALF = 2 ** 30
const statOf = (next: number, czxid = 1): Stat =>
  ({ cversion: 2 * next, numChildren: 0, czxid, aversion: 0 }) as Stat
const keySetOf = (session: LogRef['session']): LogRef => ({
  session,
  path: '/s',
  kind: 'store',
})
const sequenceOf = (isZooKeeper: boolean, members?: object): ClientSequence =>
  new ClientSequence(
    keySetOf(fakeSession({ origin: { isZooKeeper: () => isZooKeeper }, ...members })),
  )

test('sequence numbers run out only at ZooKeeper, and only for that znode', (t) => {
  const stats = [
    undefined,
    statOf(ZOOKEEPER_SEQUENCE_HIGH - 1),
    statOf(ZOOKEEPER_SEQUENCE_HIGH),
    statOf(0),
    statOf(0, 2),
  ]
  for (const isZooKeeper of [true, false]) {
    const sequence = sequenceOf(isZooKeeper)
    t.deepEqual(
      stats.map((stat) => sequence.isExhausted(stat)),
      [false, false, isZooKeeper, isZooKeeper, false],
    )
    sequence.markExhausted(undefined)
    sequence.markExhausted(statOf(0, 2))
    sequence.checkPosition(5, statOf(0, 2))
    t.is(sequence.unconfirmed === undefined, isZooKeeper)
  }
})

test('only a current answer of the server confirms a low sequence number', async (t) => {
  for (const stat of [undefined, statOf(6)]) {
    const sequence = sequenceOf(true)
    sequence.checkPosition(5, stat)
    t.is(sequence.unconfirmed, undefined)
  }
  for (const [position, next, nextPosition] of [
    [5, 5, 5],
    [5, 6, Infinity],
    [HALF, 1, 1],
    [2 ** 48, ZOOKEEPER_SEQUENCE_HIGH, Infinity],
  ] as const) {
    const sequence = sequenceOf(true)
    sequence.checkPosition(position, statOf(5))
    await sequence.confirm(statOf(0), { ...sequence.unconfirmed! })
    t.like(sequence, { nextPosition: Infinity, unconfirmed: { position } })
    await sequence.confirm(statOf(next), sequence.unconfirmed)
    t.like(sequence, { nextPosition, unconfirmed: undefined })
  }
})

test('a confirmed sequence number holds for its znode and session, unless an import runs', async (t) => {
  const isAskedAgain = async (answer: Stat, later = statOf(5), id = 1): Promise<boolean> => {
    const session = fakeSession({ origin: { isZooKeeper: () => true }, id: 1 })
    const sequence = new ClientSequence(keySetOf(session))
    sequence.checkPosition(5, statOf(5))
    await sequence.confirm(answer, sequence.unconfirmed)
    Object.assign(session, { id })
    sequence.checkPosition(9, later)
    return sequence.unconfirmed !== undefined
  }
  t.false(await isAskedAgain(statOf(6)))
  t.true(await isAskedAgain(statOf(5)))
  t.true(await isAskedAgain(statOf(6, 2)))
  t.true(await isAskedAgain(statOf(6), statOf(5, 2)))
  t.true(await isAskedAgain(statOf(6), statOf(5), 2))
  t.true(await isAskedAgain({ ...statOf(6), cversion: 6, numChildren: 6 }))
})

test('a reload that finds no later position voids a confirmed sequence number', async (t) => {
  for (const position of [-1, 5]) {
    const sequence = sequenceOf(true)
    sequence.checkPosition(5, statOf(5))
    await sequence.confirm(statOf(6), sequence.unconfirmed)
    sequence.checkPosition(position, statOf(5))
    sequence.checkPosition(9, statOf(5))
    t.like(sequence.unconfirmed, { position: 9 })
  }
})

test("a probe finds a gateway's sequence number that may have wrapped", async (t) => {
  const deleted: string[] = []
  const probe = async (
    answer: number | string,
    { position = HALF, next = 3, resumes = true } = {},
  ): Promise<unknown> => {
    const patient = {
      create: async (stem: string, ...rest: unknown[]) => {
        t.deepEqual(rest, ['', { ephemeral: true, sequential: true }])
        if (typeof answer === 'string') throw errorWith(answer)
        return `${stem}${answer}`
      },
      delete: (path: string) => deleted.push(path),
    }
    const sequence = sequenceOf(false, { ...patient, resumes })
    sequence.checkPosition(position, statOf(0))
    await sequence.confirm(statOf(next), sequence.unconfirmed)
    return sequence.unconfirmed === undefined ? sequence.nextPosition : 'again'
  }
  t.is(await probe(8, { position: HALF - 1 }), 3)
  t.is(await probe(8, { next: HALF + 1 }), Infinity)
  t.is(await probe(8, { next: HALF }), 9)
  t.deepEqual(deleted, ['/s/store-compacting-probe-8'])
  for (const answer of [HALF, 'NO_AUTH', 'QUOTA_EXCEEDED']) t.is(await probe(answer), Infinity)
  for (const code of ['NO_NODE', 'SESSION_EXPIRED']) t.is(await probe(code), 'again')
  await t.throwsAsync(probe('SESSION_EXPIRED', { resumes: false }), { code: 'SESSION_EXPIRED' })
  await t.throwsAsync(probe('SESSION_CLOSED'), { code: 'SESSION_CLOSED' })
})

test('a client fetches the ACL once, and again when it may have changed', async (t) => {
  const acl = [{ scheme: 'digest', id: 'ada:x', perms: 31 }]
  let [stat, fetches] = [statOf(3), 0]
  const session = fakeSession(
    {
      mirror: () => ({}),
      origin: { isZooKeeper: () => true },
      local: { existsSync: () => stat },
      patient: { getACL: async () => ({ acl, stat, fetches: ++fetches }) },
    },
    { auth: [] },
  )
  const source = new ClientSource(keySetOf(session))
  const fetchesAfter = async (change: Partial<Stat>): Promise<number> => {
    stat = { ...stat, ...change }
    fetches = 0
    await Promise.all([source.prepare(), source.prepare()])
    return fetches
  }
  t.deepEqual([await fetchesAfter({}), await fetchesAfter({})], [1, 0])
  t.throws(() => source.childAcl(), { code: 'NO_AUTH' })
  acl[0]!.id = 'ada:hash'
  // New credentials matter only while the passwords are masked.
  for (const expected of [1, 0]) {
    Object.assign(session.scope, { auth: [] })
    t.is(await fetchesAfter({}), expected)
  }
  t.is(source.childAcl(), acl)
  t.deepEqual([await fetchesAfter({ czxid: 2 }), await fetchesAfter({ aversion: 1 })], [1, 1])
  source.checkPosition(3)
  t.deepEqual([await fetchesAfter({}), source.nextPosition], [1, 3])
  t.deepEqual([source.isExhausted, source.markExhausted(), source.isExhausted], [false, true, true])
  t.deepEqual([source.hasSession(7), source.hasSession(8)], [true, undefined])
})

test('a client that cannot catch up holds the compaction lock for three round trips', async (t) => {
  const sent: string[] = []
  const cache = {
    isExact: false,
    onState: (): void => undefined,
    release: () => sent.push('release'),
  }
  let answer = new Deferred<object>()
  const send = (name: string): Promise<object> => {
    sent.push(name)
    return (answer = new Deferred()).promise
  }
  const session = fakeSession({
    mirror: (_path: string, _extent: string, callbacks: object) => Object.assign(cache, callbacks),
    exists: () => send('wait'),
    multi: () => send('unlock'),
    create: (...args: unknown[]) => {
      t.deepEqual(args, ['/s/store-compacting', 'hold', { ephemeral: true, stat: true }])
      return send('lock')
    },
  })
  const reply = async (codes: string): Promise<string> => {
    for (const code of codes.split(' ')) {
      if (code === 'ok') answer.resolve({ stat: { czxid: 1 } })
      else answer.reject(errorWith(code))
      await session.clock.advance(0)
    }
    return sent.splice(0).join(' ')
  }
  session.clock.now = 5000
  const mirror = new LogMirror(keySetOf(session))
  t.true(mirror.isOutrun)
  const waits = Promise.all([mirror.whenExact(), mirror.whenExact()])
  t.is(
    await reply('ok NODE_EXISTS ok ok ok ok ok ok NO_AUTH'),
    'wait lock lock wait wait wait unlock wait lock',
  )
  mirror.seekExact()
  t.is(await reply('ok ok'), 'wait lock wait')
  Object.assign(cache, { isExact: true }).onState()
  await waits
  t.is(await reply('ok ok'), 'unlock')
  mirror.seekExact()
  for (const ms of [1999, 1]) {
    session.clock.now += ms
    t.is(mirror.isOutrun, ms > 1)
  }
  Object.assign(cache, { firing: [] })
  const last = mirror.whenExact()
  t.is(await reply('ok'), 'wait lock')
  mirror.release()
  await last
  t.is(await reply('NODE_EXISTS'), 'release')
  mirror.seekExact()
  t.deepEqual(sent, [])
})

test("a writer breaks only a reader's lock, after 3 s or a tenth of the state", async (t) => {
  for (const [dataLength, ageMs, logBytes, isBroken] of [
    [4, 3000, 100, false],
    [4, 3001, 0, true],
    [4, 0, 101, true],
    [0, 3001, 101, false],
  ] as const) {
    const sent: object[] = []
    const session = fakeSession({
      local: { existsSync: () => ({ dataLength, ctime: 500, czxid: 1 }) },
      origin: { stateLimitBytes: () => 1000 },
      multi: (ops: object[]) => sent.push(...ops),
    })
    await breakHold(
      keySetOf(session) as never,
      { table: { time: 700 + ageMs, shiftMs: 200 }, logBytes } as never,
    )
    t.is(sent.length, isBroken ? 2 : 0)
  }
})
