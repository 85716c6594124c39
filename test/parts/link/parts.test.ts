// The parts of a link without a network: its errors, its pauses, and the watches that it sets
// again.
import test from 'ava'
import { refusalOf } from '../../../lib/client/link/client-error.js'
import { parseConnectString } from '../../../lib/client/link/connect-string.js'
import { GatewayWatch } from '../../../lib/client/link/gateway-watch.js'
import { ServerRotation } from '../../../lib/client/link/server-rotation.js'
import { ServerWatches, setWatchesRequests } from '../../../lib/client/link/server-watches.js'
import { VirtualClock } from '../session/virtual-clock.js'

test('a wrong connect string is refused with its one fault', (t) => {
  const example = "such as 'a:2181,b:2181/app'"
  const forms =
    'expected HOST, HOST:PORT or [IPV6]:PORT with a port from 1 to 65535, and commas between servers, not'
  for (const [text, fault] of [
    ['zk://a', `expected no scheme, but servers ${example}`],
    ['a//', 'its chroot is "//", but a path must not have an empty component'],
    ['a/x,b:1', `the chroot must come once, after the last server, ${example}`],
    [' ,/x', 'it has no server'],
    ['a:1, b:0 ', `${forms} "b:0"`],
    ['a:65536', `${forms} "a:65536"`],
  ])
    t.throws(() => parseConnectString(text), {
      code: 'BAD_ARGUMENTS',
      message: `the connect string "${text}" is invalid: ${fault}`,
    })
  t.throws(() => parseConnectString(' '), {
    message: `the connect string must be a text ${example}, not " "`,
  })
  t.deepEqual(parseConnectString('a :1,[::1]:65535/x/ '), {
    chroot: '/x',
    servers: [
      { host: 'a', port: 1, name: 'a:1' },
      { host: '::1', port: 65_535, name: '[::1]:65535' },
    ],
  })
})

test('a refusal names its request, its path and the number of the error', (t) => {
  for (const [errno, request, code, message] of [
    [
      -101,
      { kind: 'createTTL', path: '/a' },
      'NO_NODE',
      'create /a: NO_NODE (-101), its parent is missing',
    ],
    [-110, { kind: 'create2', path: '/a' }, 'NODE_EXISTS', 'create /a: NODE_EXISTS (-110)'],
    [-101, { kind: 'delete', path: '/a' }, 'NO_NODE', 'delete /a: NO_NODE (-101)'],
    [-999, { kind: 'auth', path: undefined }, 'UNKNOWN_ERROR', 'auth: error (-999)'],
  ] as const)
    t.like(refusalOf(errno, request as never), {
      name: 'ClientError',
      code,
      errno,
      message,
      path: request.path,
    })
})

test('the pause after each round of servers doubles, up to a tenth of the session timeout or 1 s', (t) => {
  for (const [timeoutMs, random, expected] of [
    [3000, undefined, [0, 50, 100, 200, 300, 300, 300]],
    [60_000, undefined, [0, 50, 100, 200, 400, 800, 1000]],
    [60_000, { next: () => 0.5 }, [0, 38, 75, 150, 300, 600, 750]],
  ] as const) {
    const clock = new VirtualClock()
    const times = [clock.mono()]
    const network = { resolve: (host: string, done: (found: string[]) => void) => done([host]) }
    const { servers } = parseConnectString('a,b')
    const rotation = new ServerRotation(
      { servers, network: network as never, clock, random },
      {
        onTarget: () => times.push(clock.mono()) < 15 && rotation.next(timeoutMs, 100),
        onUnresolved: () => t.fail(),
      },
    )
    rotation.next(timeoutMs, 100)
    clock.advance(10_000)
    t.deepEqual(
      times.slice(1).map((at, index) => at - times[index]!),
      expected.flatMap((ms) => [ms, 0]),
    )
  }
})

test('a name that has no address, or is resolved too late, is reported with the reason', (t) => {
  const clock = new VirtualClock()
  const reasons: string[] = []
  const answers: Record<string, Error | string[]> = { failing: new Error('ENOTFOUND'), empty: [] }
  const resolve = (host: string, done: (found: unknown) => void): unknown =>
    answers[host] && done(answers[host])
  const { servers } = parseConnectString('failing,empty,slow')
  const rotation = new ServerRotation(
    { servers, network: { resolve } as never, clock },
    {
      onTarget: () => t.fail(),
      onUnresolved: (_, { code, message }) =>
        reasons.push(`${code} ${message}`) < 3 && rotation.next(1000, 100),
    },
  )
  rotation.next(1000, 100)
  clock.advance(100)
  t.deepEqual(
    reasons,
    [
      'failing:2181: ENOTFOUND',
      'empty:2181: the name has no address',
      'slow:2181: the name was not resolved within 100 ms',
    ].map((reason) => `CONNECTION_LOSS ${reason}`),
  )
})

test('the watches of a new connection are split at the limit of a request', (t) => {
  const lists = { data: ['/é'], exist: ['/bb'], child: ['/cc'], persistent: [], recursive: ['/dd'] }
  const kinds = (bytesMax: number): string[] =>
    setWatchesRequests(lists, 5, bytesMax).map(({ kind }) => kind)
  // A request has 36 bytes, and each of these paths takes 7.
  t.deepEqual(
    [kinds(64), kinds(63), kinds(49).length],
    [['setWatches2'], ['setWatches', 'setWatches2'], 4],
  )
})

test('a one-shot watch is set again until an event of its kind has consumed it', (t) => {
  const connection = {
    send: ({ path }: { path: string }, receiver: (reply: object) => void) =>
      pending.push(() => receiver({ err: path === '/a' ? 0 : -101 })),
  } as never
  const pending: (() => void)[] = []
  for (const [type, dataWatches, childWatches] of [
    ['NodeDataChanged', [], ['/a']],
    ['NodeChildrenChanged', ['/a'], []],
    ['NodeDeleted', [], []],
  ] as const) {
    const watches = new ServerWatches(1000, () => undefined)
    for (const [kind, path] of [
      ['getData', '/a'],
      ['getChildren2', '/a'],
      ['exists', '/absent'],
      ['getData', '/failed'],
    ] as const)
      watches.read(connection, { kind, path, watch: true }, () => undefined)
    for (const answer of pending.splice(0)) answer()
    t.false(watches.fire({ type, path: '/a' } as never))
    const sent: unknown[] = []
    watches.restore(connection, 5, (request) => sent.push(request))
    t.deepEqual(sent, [
      { kind: 'setWatches', relativeZxid: 5, dataWatches, existWatches: ['/absent'], childWatches },
    ])
  }
})

test('a gateway is silent after half an election timeout, and is left when the lease has run out', (t) => {
  const clock = new VirtualClock()
  const [asked, ends]: [number[], string[]] = [[], []]
  const connection = { heardMono: 0, end: ({ message }: Error) => ends.push(message) } as never
  const watch = new GatewayWatch({
    connection,
    clock,
    timeoutMs: 6000,
    electionTimeoutMs: 3000,
    ask: () => asked.push(clock.mono()),
    onTrouble: () => undefined,
  })
  watch.onAnswer(0)
  clock.advance(600 + 1499)
  t.deepEqual([asked, watch.health], [[1600], 'healthy'])
  clock.advance(1)
  t.is(watch.health, 'silent')
  // The lease is overdue after a heartbeat's interval of 1 s and 1.5 s more, counted from the first
  // steady answer.
  const healths = Array.from({ length: 13 }, () => {
    watch.onAnswer(Infinity)
    const { health } = watch
    clock.advance(500)
    return health[0]
  })
  t.deepEqual([healths.join(''), ends], ['hhhhhhooooooo', []])
  watch.onAnswer(Infinity)
  t.deepEqual(ends, ['the server has not renewed the lease of the session'])
})
