// Which of a session's puts are sent together, which wait, and which are merged.
import { getEventListeners } from 'node:events'
import test from 'ava'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import {
  changeInOrder,
  putInOrder,
  readInOrder,
} from '../../../../lib/recipes/old-queue/producing/call-order.js'
import { checkPut } from '../../../../lib/recipes/queue/options/put-options.js'
import type { PutOnceOptions } from '../../../../lib/recipes/queue/options/put-options.js'
import { failure, outcomeOf } from '../scripted-session.js'
import { ScriptedQueue } from './scripted-queue.js'

type Options = Partial<PutOnceOptions> & { isTemporary?: boolean }

const A = { id: 'a' }
const NEW_A = { id: 'a', replace: true }
const K = { key: 'k' }

/** A replacement finds that the item with its id has just gone. */
function put(zk: ScriptedQueue, data: string, options: Options = {}): Promise<unknown> {
  const { isTemporary = false, signal, replace } = options
  const item = checkPut(data, options, { isTemporary, signal })
  return outcomeOf(putInOrder(zk.session, '/q', item, replace ? async () => undefined : undefined))
}

function change(zk: ScriptedQueue, data: string, signal?: AbortSignal): Promise<unknown> {
  const target = { session: zk.session, queue: '/q', signal }
  return outcomeOf(changeInOrder(target, 'id=a,', () => zk.setData('/q', data)))
}

/** The data of each request. A `?` follows if it checks the previous put of its key. */
async function round(zk: ScriptedQueue): Promise<string> {
  const dataOf = (text: string): string =>
    (/ (\d)\b/.exec(text)?.[1] ?? '-') + (text.includes('check temporary/key') ? '?' : '')
  return (await zk.sentAfter()).map(dataOf).join(' ')
}

async function producer(): Promise<ScriptedQueue> {
  const zk = new ScriptedQueue('items')
  await put(zk, '', K)
  zk.sent()
  return zk
}

test('a call on a queue waits only for the calls that it could overtake', async (t) => {
  const cases: [roundTrips: string, ...calls: (Options | 'cancel')[]][] = [
    ['0 1 2', A, A, NEW_A],
    ['0 2|1', A, 'cancel', {}],
    ['0|1 2 3', 'cancel', A, A, {}],
    ['0|1 2', 'cancel', NEW_A, {}],
    ['0|1|2 3', A, 'cancel', NEW_A, {}],
    ['0 2|1', NEW_A, A, {}],
    ['0|1|2 3', NEW_A, 'cancel', A, {}],
    ['0 3|1|2', NEW_A, 'cancel', NEW_A, {}],
    ['0 3|1 2', NEW_A, { ...A, ...K }, K, {}],
    ['0 1', { ...A, ...K }, K],
    ['0 1? 2? 3', { ...NEW_A, ...K }, K, K, { key: 'other' }],
    ['0 1? 2?', { ...NEW_A, ...K }, { id: 'b', ...K }, { id: 'b', ...K }],
    ['0 1?|2', { ...NEW_A, ...K }, { id: 'b', ...K }, { id: 'b' }],
    ['0 1?|2', { ...NEW_A, ...K }, { id: 'b', ...K }, { id: 'b', ...K, replace: true }],
    ['0|3', NEW_A, NEW_A, NEW_A, NEW_A],
    ['0|1 2', NEW_A, A, NEW_A],
    ['0|1|2', NEW_A, NEW_A, A],
    ['0|2', NEW_A, { ...NEW_A, delay: 1 }, { ...NEW_A, delay: 2 }],
    ['0|1|2', NEW_A, { ...NEW_A, delay: 0 }, { ...NEW_A, delay: 1 }],
  ]
  for (const other of [K, { priority: 1 }, { isTemporary: true }, { delay: 0 }])
    cases.push(['0|1|2', NEW_A, NEW_A, { ...NEW_A, ...other }])
  for (const [expected, ...calls] of cases) {
    const zk = await producer()
    const replies = calls.map(() => zk.hold())
    const results = calls.map((call, at) =>
      call === 'cancel' ? change(zk, `${at}`) : put(zk, `${at}`, call),
    )
    const rounds: string[] = []
    for (let sent; (sent = await round(zk)); rounds.push(sent))
      for (const reply of replies.splice(0, sent.split(' ').length)) reply.resolve()
    t.is(rounds.join('|'), expected, JSON.stringify(calls))
    await Promise.all(results)
  }
})

test('merged replacements fall back to older data, unless the newer may be stored', async (t) => {
  for (const [code, expected] of [
    ['NO_AUTH', '0 3 2'],
    ['OUTCOME_UNKNOWN', '0 3 3'],
  ] as const) {
    const zk = await producer()
    const [{ signal }, aborting] = [new AbortController(), new AbortController()]
    zk.reply([], failure(code))
    const puts = ['0', '1', '2', '3'].map((data) => put(zk, data, { ...NEW_A, signal }))
    puts.push(put(zk, '4', { ...NEW_A, signal: aborting.signal }))
    aborting.abort('aborted')
    const path = '/q/items/item-0100-id=a,'
    t.deepEqual(await Promise.all(puts), [path, path, path, code, 'aborted'])
    t.deepEqual([await round(zk), getEventListeners(signal, 'abort')], [expected, []])
  }
})

test('an aborted call stops blocking others, and a read still waits for earlier ones', async (t) => {
  const zk = await producer()
  const [reply, aborting] = [zk.hold(), new AbortController()]
  const { signal } = aborting
  void [change(zk, '0'), put(zk, '1', { ...A, signal }), change(zk, '2', signal), put(zk, '3')]
  const target = { session: zk.session, queue: '/q', signal: undefined }
  void readInOrder(target, 'id=a,', () => zk.setData('/q', '4'))
  aborting.abort()
  t.is(await round(zk), '0 3')
  void put(zk, '5', A)
  t.is(await round(zk), '')
  reply.resolve()
  t.regex(await round(zk), /^(4 5|5 4)$/)
})

test("after a failed check, a key's puts are resent together once all are answered", async (t) => {
  for (const refusal of [failure('NO_NODE', { index: 2 }), failure('DATA_TOO_LARGE')]) {
    const zk = await producer()
    const [first, second, third] = [zk.hold(), zk.hold(), zk.hold()]
    void [put(zk, '0', { ...NEW_A, ...K }), put(zk, '1', K), put(zk, '2', K)]
    t.is(await round(zk), '0 1? 2?')
    second.reject(refusal)
    first.reject(failure('NODE_EXISTS'))
    t.is(await round(zk), '')
    void put(zk, '3', K)
    zk.hold()
    third.reject(refusal)
    t.is(await round(zk), '0 1? 2? 3?')
  }
})

test("a client's later puts wait until it knows that the folder exists", async (t) => {
  const zk = new ScriptedQueue()
  const [reading, aborting, { signal }] = [
    new Deferred<void>(),
    new AbortController(),
    new AbortController(),
  ]
  Object.assign(zk.local, { existsSync: () => undefined })
  zk.onRead = () => reading.promise
  zk.reply(failure('NO_NODE'))
  const puts = [put(zk, '0'), put(zk, '1', { signal }), put(zk, '2', { signal: aborting.signal })]
  aborting.abort('aborted')
  t.deepEqual([await round(zk), await puts[2], zk.running.size], ['0', 'aborted', 1])
  reading.resolve()
  t.deepEqual([await round(zk), zk.reads, zk.running.size], ['0 1', ['items'], 0])
  t.deepEqual([getEventListeners(signal, 'abort'), zk.clock.timers], [[], 0])
})

test('a put renews a lost keep-alive node, and fails if that is refused', async (t) => {
  const zk = await producer()
  zk.reply(failure('NO_NODE', { index: 0 }), [], failure('NO_AUTH'))
  t.is(await put(zk, '0'), 'NO_AUTH')
  t.deepEqual(await zk.sentAfter(), [
    'check temporary/anchor-7-1, create items/# 0 sequential',
    'delete temporary/anchor-7-1',
    'create temporary/anchor-7-2 ephemeral',
  ])
})
