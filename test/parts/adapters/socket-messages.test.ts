// The messages between socket.io servers, which workers of two releases must both understand.
import test from 'ava'
import { TYPE, fromText, toText } from '../../../lib/adapters/packet-text.js'
import type { Message } from '../../../lib/adapters/packet-text.js'
import { SharedNamespace } from '../../../lib/adapters/socket-namespace.js'
import { Outbox } from '../../../lib/adapters/socket-outbox.js'
import { PartJoiner, splitMessage } from '../../../lib/adapters/socket-parts.js'
import type { Part } from '../../../lib/adapters/socket-parts.js'
import { Requests } from '../../../lib/adapters/socket-requests.js'

const HOUR_MS = 3_600_000

function from(uid: string, type: Message['type'], data: object = {}): Message {
  return { uid, nsp: '/', type, data }
}

/**
 * A namespace whose other servers give `answers`. `sent` has each message, with its receiver or
 * timeout.
 */
function namespaceWith(
  answers: Message[],
  missing = 0,
  builtIn: object = {},
): { shared: SharedNamespace; sent: unknown[] } {
  const sent: unknown[] = []
  const servers = {
    newId: () => 'me',
    add: () => undefined,
    countOthers: () => Promise.resolve(2),
    send: (message: Message, to?: string) => sent.push([message, to]),
    ask: (message: Message, timeoutMs: number, onAnswer: (answer: Message) => void) => {
      sent.push([message, timeoutMs])
      for (const answer of answers) onAnswer(answer)
      return Promise.resolve(missing)
    },
  }
  return {
    shared: new SharedNamespace(
      { name: '/', ...builtIn } as never,
      {} as never,
      builtIn as never,
      servers as never,
    ),
    sent,
  }
}

test('bytes at any depth, and texts that look like them, survive as text', (t) => {
  const bytes = Buffer.from('-ab-').subarray(1, 3)
  const data = {
    buffer: bytes,
    list: [bytes, null],
    view: new Uint8Array([97, 98]),
    raw: new Uint8Array([97, 98]).buffer,
    text: '\0a',
  }
  const text = toText(from('a', TYPE.broadcast, data))
  t.is(
    text,
    String.raw`{"uid":"a","nsp":"/","type":3,"data":{"buffer":"\u0000YWI=","list":["\u0000YWI=",null],"view":"\u0000YWI=","raw":"\u0000YWI=","text":"\u0000\u0000a"}}`,
  )
  t.deepEqual(fromText(text).data, { ...data, view: bytes, raw: bytes })
  t.deepEqual(Object.values(TYPE), [3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 'part', 'gone'])
})

test('a request has the timeout of its flags, or else that of socket.io', async (t) => {
  const { shared, sent } = namespaceWith([
    from('a', TYPE.fetched, { sockets: [1, 2] }),
    from('b', TYPE.gone),
  ])
  const rooms = new Set(['r'])
  for (const [flags, timeoutMs] of [
    [undefined, 5000],
    [{}, 5000],
    [{ timeout: 7 }, 7],
  ] as const) {
    const [options, opts] = [{ rooms, flags } as never, { rooms: ['r'], except: [], flags }]
    t.deepEqual(await shared.fetchSockets(options), [1, 2])
    shared.broadcastWithAck(
      'p',
      options,
      () => undefined,
      () => undefined,
    )
    shared.forward(TYPE.join, options, { rooms: ['s'] })
    t.deepEqual(sent.splice(0), [
      [from('me', TYPE.fetch, { opts }), timeoutMs],
      [from('me', TYPE.broadcast, { packet: 'p', opts }), timeoutMs === 7 ? 7 : undefined],
      [from('me', TYPE.join, { rooms: ['s'], opts }), undefined],
    ])
  }
  await t.throwsAsync(namespaceWith([], 2).shared.fetchSockets({ rooms }), {
    message: 'timeout reached: missing 2 responses',
  })
})

test('each other server is counted once for a broadcast, also one that has left or was not asked', async (t) => {
  const answers = [
    from('a', TYPE.clientCount, { clientCount: 2 }),
    from('a', TYPE.clientAck, { packet: 'yes' }),
    from('a', TYPE.gone),
    from('b', TYPE.gone),
  ]
  for (const [local, expected] of [
    [false, [2, 'yes', 0]],
    [true, [0, 0]],
  ] as const) {
    const { shared, sent } = namespaceWith(answers)
    const calls: unknown[] = []
    const options = { rooms: new Set<string>(), flags: { local } }
    shared.broadcastWithAck(
      'p',
      options,
      (count) => calls.push(count),
      (value) => calls.push(value),
    )
    shared.forward(TYPE.leave, options, {})
    await shared.fetchSockets(options)
    t.deepEqual([calls, sent.length], [[...expected], local ? 0 : 3])
  }
})

test('a server answers an event once, and describes its sockets without their session store', async (t) => {
  const socket = {
    id: 's',
    handshake: { url: '/', sessionStore: {} },
    rooms: new Set(['r']),
    data: 1,
    conn: {},
  }
  const { shared, sent } = namespaceWith([], 0, {
    fetchSockets: () => Promise.resolve([socket]),
    _onServerSideEmit: ([, ack]: [string, ((value: number) => void)?]) =>
      [1, 2].map((value) => ack?.(value)),
  })
  shared.onMessage(from('a', TYPE.serverEvent, { packet: ['event'] }))
  shared.onMessage(from('a', TYPE.serverEvent, { packet: ['event'], requestId: 'x' }))
  shared.onMessage({ ...from('a', 'later' as never), data: undefined })
  shared.onMessage(from('b', TYPE.fetch, { opts: {}, requestId: 'y' }))
  await Promise.resolve()
  t.deepEqual(sent, [
    [from('me', TYPE.serverAck, { requestId: 'x', packet: 1 }), 'a'],
    [
      from('me', TYPE.fetched, {
        requestId: 'y',
        sockets: [
          { id: 's', handshake: { url: '/', sessionStore: undefined }, rooms: ['r'], data: 1 },
        ],
      }),
      'b',
    ],
  ])
})

test('a request waits for the count of each server, and then for that many acknowledgements', async (t) => {
  const requests = new Requests()
  const heard: string[] = []
  t.is(await requests.wait('none', [], HOUR_MS, () => undefined), 0)
  const ended = requests.wait('x', ['a', 'b'], HOUR_MS, ({ uid }) => heard.push(uid))
  const rows = [
    ['c', TYPE.clientCount, 0, 'x x'],
    ['a', TYPE.clientCount, 2, 'x x'],
    ['a', TYPE.clientAck, undefined, 'x x'],
    ['a', TYPE.clientAck, undefined, ' x'],
    ['a', TYPE.clientAck, undefined, ' x'],
    ['b', TYPE.clientCount, 5, ' x'],
    ['b', TYPE.gone, undefined, ' '],
    ['b', TYPE.clientAck, undefined, ' '],
  ] as const
  for (const [uid, type, clientCount, waiting] of rows) {
    requests.onAnswer(from(uid, type, { requestId: 'x', clientCount }))
    t.is(['a', 'b'].map((each) => requests.waitingFor(each).join()).join(' '), waiting)
  }
  t.deepEqual([await ended, heard.join('')], [0, 'aaabb'])
  t.is(await requests.wait('late', ['a', 'b'], 1, () => undefined), 2)
  t.deepEqual(requests.waitingFor('a'), [])
})

test('parts make a message only if all come in order, without a pause of five minutes', (t) => {
  const text = 'the quick brown fox jumps'
  const messages = splitMessage(from('a', TYPE.fetched), text, 'b', 32).map(
    (part) => JSON.parse(part) as Message,
  )
  t.like(
    messages,
    [0, 1, 2].map((index) => from('a', 'part', { index, count: 3, to: 'b' })),
  )
  const timers = new Map<() => void, number>()
  const clock = {
    setTimer: (ms: number, run: () => void) => timers.set(run, ms) && run,
    clearTimer: (run: () => void) => timers.delete(run),
  }
  const errors: unknown[] = []
  const joiner = new PartJoiner(clock as never, (error) => errors.push(error))
  const add = (...indexes: number[]): string =>
    indexes.map((index) => joiner.add(messages[index]!.data as Part)).join()
  t.deepEqual(
    [add(1, 2), add(0, 2, 1, 2), add(0, 1, 2), timers.size, errors],
    [',', ',,,', `,,${text}`, 0, []],
  )
  add(0)
  t.deepEqual([...timers.values()], [300_000])
  for (const run of timers.keys()) run()
  t.deepEqual([add(1, 2), errors.length], [',', 1])
  t.like(errors, [
    {
      code: 'MESSAGES_MISSED',
      message: 'a server has paused for more than 300000 ms in the middle of a message',
    },
  ])
  add(0, 1)
  joiner.close()
  t.deepEqual([timers.size, add(2)], [0, ''])
})

test('texts wait while 2 Mi units are in flight, and a drain waits for them', async (t) => {
  const commits: (() => void)[] = []
  const jobs = new Set<{ onClose: () => void }>()
  const begin = (job: { onClose: () => void }): (() => boolean) =>
    jobs.add(job) && ((): boolean => jobs.delete(job))
  const topic = {
    path: '/t',
    publish: () => new Promise<void>((resolve) => void commits.push(resolve)),
  }
  const outbox = new Outbox({ jobs: { begin } } as never, topic as never)
  const large = 'x'.repeat(2 ** 21 - 1)
  const [first] = [large, 'x', large, 'x', 'x'].map((text) => outbox.publish(text))
  t.deepEqual([commits.length, jobs.size], [2, 1])
  t.like([...jobs], [{ name: 'a message to /t', isPipeline: true }])
  commits[0]?.()
  await first
  t.deepEqual([commits.length, jobs.size], [3, 1])
  for (const { onClose } of jobs) onClose()
  t.deepEqual([commits.length, jobs.size], [5, 0])
})
