// The parts of a client's session, each against a server whose answers the test chooses.
import test from 'ava'
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import { ClientWatches } from '../../../lib/client/session/client-watches.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import { Ephemerals } from '../../../lib/client/session/ephemerals.js'
import { findResults } from '../../../lib/client/session/lost-results.js'
import { getChildren, multiRead } from '../../../lib/client/session/reads.js'
import { Receipts } from '../../../lib/client/session/receipts.js'
import { isBackedUp, survivesReconnect } from '../../../lib/client/session/reconnect-cost.js'
import { SeenState } from '../../../lib/client/session/seen-state.js'
import { ServerAccess } from '../../../lib/client/session/server-access.js'
import { BulkStatReader } from '../../../lib/client/session/stat-reader.js'
import { checkNumbers, refusedOutcome, wireOperation } from '../../../lib/client/session/wire.js'
import { IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import { warningsOf } from '../recipes/fake-session.js'
import { VirtualClock } from '../session/virtual-clock.js'

interface Sent {
  readonly kind: string
  readonly path: string
  readonly watch?: boolean
  readonly operations: readonly Sent[]
}

const STAT = {
  czxid: 1,
  mzxid: 1,
  pzxid: 1,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  numChildren: 0,
  dataLength: 0,
}
const found = (more: object = {}): object => ({
  body: { kind: 'exists', stat: { ...STAT, ...more } },
})

/** A link that answers at once. An answer of `undefined` stands for a broken connection. */
class ScriptedLink {
  readonly sent: Sent[] = []
  readonly server = { isGateway: false }
  readonly watches = { add: (): void => undefined, remove: (): void => undefined }
  readonly sessionId = 26
  readonly isConnected = true
  lastZxid = 5
  answer: (request: Sent) => object | undefined

  constructor(answer: (request: Sent) => object | undefined) {
    this.answer = answer
  }

  send(request: Sent, receiver: (reply: object | undefined) => void): void {
    this.sent.push(request)
    const reply = this.answer(request)
    receiver(reply && { err: 0, ...reply })
  }
}

test('receipts are tried in /zookeeper, the root and the top of a deep path, and again after 10 s', (t) => {
  for (const [chroot, path, parents] of [
    ['', '/a/b', ['/zookeeper', '/']],
    ['', '/a/b/c', ['/zookeeper', '/', '/a']],
    ['/app', '/app/a/b', ['/zookeeper', '/app']],
    ['/app', '/app/a/b/c', ['/zookeeper', '/app', '/app/a']],
  ] as const) {
    const [link, clock] = [new ScriptedLink(() => ({ err: -102 })), new VirtualClock()]
    const receipts = new Receipts(link as never, clock, chroot, () => undefined)
    const warnings = warningsOf(() => [...parents, 'once more'].map(() => receipts.take(path)))
    const tried = link.sent.map(
      ({ operations }) => operations[0]!.path.replace(/\/vivarium-receipt-1a-\d+$/, '') || '/',
    )
    t.deepEqual(tried, [...parents])
    t.deepEqual(warnings, [])
    clock.advance(10_000)
    t.like(receipts.take(path), { code: 'NO_AUTH', path: path.slice(chroot.length) })
    t.is(link.sent.length, parents.length)
    clock.advance(1)
    receipts.take(path)
    t.is(link.sent.length, parents.length + 1)
  }
})

test('the number of receipts doubles up to 32, and a worn receipt is replaced', (t) => {
  const link = new ScriptedLink(() => ({}))
  const receipts = new Receipts(link as never, new VirtualClock(), '', () => undefined)
  const taken = Array.from({ length: 50 }, () => receipts.take('/a')).filter(
    (one) => typeof one === 'object' && 'version' in one,
  )
  t.deepEqual(
    link.sent.splice(0).map(({ operations }) => operations.length),
    [2, 2, 4, 8, 16],
  )
  t.is(new Set(taken.map(({ path }) => path)).size, 32)
  const first = taken[0]!
  receipts.giveBack(first, 2 ** 30 - 1)
  t.is(receipts.take('/a'), first)
  receipts.giveBack(first, 2 ** 30)
  t.is(receipts.take('/a'), 'later')
  t.like(link.sent, [
    { kind: 'delete', path: first.path, version: -1 },
    { operations: { length: 1 } },
  ])
})

test('the version of a receipt tells whether its write was applied', async (t) => {
  const verdict = (err: number, version: number): Promise<unknown> => {
    const link = new ScriptedLink(({ kind }) => (kind === 'multi' ? { err } : found({ version })))
    return new Receipts(link as never, new VirtualClock(), '', () => undefined).fence({
      path: '/r',
      version: 4,
    })
  }
  t.is(await verdict(0, 5), 'void')
  t.like(await verdict(-103, 5), { version: 5 })
  t.is(await verdict(-103, 6), 'void')
  for (const err of [-1, -101, -102, -103]) t.is(await verdict(err, 7), 'unknown')
  await t.throwsAsync(verdict(-112, 4), { message: 'the connection has ended' })
})

test('a client may change its server unless a request in flight would fail', (t) => {
  const sync = (body: object, isPatient = false): object => ({
    request: { body: { kind: 'sync', ...body }, isPatient },
  })
  const plain = { request: { body: { kind: 'create' } } }
  const [read, proved] = [sync({ read: {} }), { ...plain, receipt: {} }]
  const rows = [
    [],
    [proved],
    [proved, read],
    [sync({}), proved],
    [sync({ read: {} }, true), proved],
    [read, proved],
    [plain],
    [proved, plain],
  ]
  t.deepEqual(
    rows.map((sent) => survivesReconnect(sent as never)),
    [true, true, true, true, true, false, false, false],
  )
  const backedUp = (length: number, bytes: number): boolean =>
    isBackedUp(Array.from({ length }, () => ({ bytes })) as never)
  t.deepEqual(
    [backedUp(500, 1), backedUp(501, 1), backedUp(2, 131_072), backedUp(2, 131_073)],
    [false, true, false, true],
  )
})

function watching(link: ScriptedLink): {
  watches: ClientWatches
  events: string[]
  watcher: never
  session: never
} {
  const events: string[] = []
  const notify = ({ type }: { type: string }): void => void events.push(type.slice('Node'.length))
  const session = {
    link,
    inFlight: { inOrder: (run: () => void) => run(), isCaughtUp: true },
  } as never
  const watches = new ClientWatches()
  watches.attach(session)
  return {
    watches,
    events,
    watcher: { isBuffer: true, owner: { auth: [] }, notify } as never,
    session,
  }
}

test('in a new session, each kind of watch reports what it has missed', (t) => {
  const rows: [object, string, string, string][] = [
    // The answer, and the events of a data watch, a child watch and a persistent watch.
    [found({ czxid: 5, mzxid: 5, pzxid: 5 }), '', '', ''],
    [found({ mzxid: 6 }), 'DataChanged', '', 'DataChanged'],
    [found({ pzxid: 6 }), '', 'ChildrenChanged', 'ChildrenChanged'],
    [found({ czxid: 6, mzxid: 6, pzxid: 6 }), 'Deleted', 'Deleted', 'Deleted,Created'],
    [{ err: -101 }, 'Deleted', 'Deleted', 'Deleted'],
    [{ err: -102 }, '', '', ''],
  ]
  for (const [answer, ...expected] of rows) {
    for (const [index, kind] of (['data', 'child', 'persistent'] as const).entries()) {
      const link = new ScriptedLink(() => found())
      const { watches, events, watcher, session } = watching(link)
      watches.add('/a', kind, watcher)
      watches.onDisconnected()
      watches.attach(session)
      Object.assign(link, { answer: () => answer, lastZxid: 9 })
      watches.onConnected()
      t.is(events.join(), expected[index]!, kind)
      t.like(link.sent.at(-1), {
        kind: kind === 'child' ? 'getChildren2' : 'exists',
        path: '/a',
        watch: kind !== 'persistent',
      })
      t.is(watches.has('/a', kind, watcher), kind === 'persistent' || events.length === 0)
    }
  }
})

test('a child watch reports a deletion although another watch of the path knows the znode as absent', (t) => {
  const { watches, events, watcher, session } = watching(new ScriptedLink(() => ({ err: -101 })))
  watches.add('/a', 'persistent', watcher)
  watches.add('/a', 'child', watcher)
  watches.onDisconnected()
  watches.attach(session)
  watches.onConnected()
  t.deepEqual(events, ['Deleted'])
})

test('missed events are looked for until all reads are answered, and then no longer', (t) => {
  const link = new ScriptedLink(() => ({ err: -101 }))
  const { watches, events, watcher } = watching(link)
  watches.add('/a', 'persistent', watcher)
  const reconnect = (answer: object | undefined, lastZxid: number): string => {
    watches.onDisconnected()
    Object.assign(link, { answer: () => answer, lastZxid })
    watches.onConnected()
    return events.splice(0).join()
  }
  t.is(reconnect({ err: -101 }, 6), '')
  t.is(reconnect(found({ czxid: 7, mzxid: 7 }), 7), 'Created')
  t.is(reconnect(undefined, 9), '')
  t.is(reconnect(found({ mzxid: 8 }), 9), 'DataChanged')
  t.is(reconnect(found({ mzxid: 8 }), 9), '')
  // After a restore, every znode counts as new.
  t.is(reconnect(found(), 2), 'Deleted,Created')
})

test('a write whose answer was lost gets its number from its siblings, and reads no more than it needs', async (t) => {
  const create = (path: string, sequential: boolean): object => ({
    kind: 'create',
    path,
    sequential,
  })
  const pathsOf = async (
    czxids: Record<number, number>,
    next: number,
    operations: object[],
    isGateway = false,
  ): Promise<string[]> => {
    const children = Object.keys(czxids).map((number) => `n${number.padStart(10, '0')}`)
    const stat = { ...STAT, numChildren: children.length, cversion: 2 * next - children.length }
    const link = new ScriptedLink(({ kind, path }) =>
      kind === 'exists'
        ? found({ czxid: czxids[Number(path.slice(-10))] })
        : { body: { kind, children, stat } },
    )
    link.server.isGateway = isGateway
    const [results] = await findResults(
      link as never,
      [{ operations, stamp: { mzxid: 50, mtime: 0 } }] as never,
      undefined,
    )
    t.true(link.sent.every(({ path }) => path.startsWith('/q')))
    return results!.map((result) => (result.kind === 'create' ? result.path : result.kind))
  }
  const one = [create('/q/n', true)]
  t.deepEqual(
    await pathsOf({ 3: 49, 4: 50, 5: 51 }, 6, [
      create('/other/a', false),
      { kind: 'check' },
      ...one,
    ]),
    ['/other/a', 'check', '/q/n0000000004'],
  )
  // The znode is deleted already.
  t.deepEqual(await pathsOf({ 3: 49, 5: 51 }, 6, one), ['/q/n0000000004'])
  t.deepEqual(await pathsOf({ 3: 49 }, 5, one), ['/q/n0000000004'])
  t.deepEqual(await pathsOf({ 3: 49 }, 6, one), ['/q/n??????????'])
  t.deepEqual(await pathsOf({ 3: 49, 5: 50 }, 6, [...one, create('/q/n', true)]), [
    '/q/n0000000004',
    '/q/n0000000005',
  ])
  // A gateway's stat lacks the high bits. Only a name shortly before the next number gives them.
  const wrap = 2 ** 31
  t.deepEqual(await pathsOf({ [wrap + 3]: 49 }, 5, one, true), [`/q/n${wrap + 4}`])
  for (const unrelated of [wrap + 5, wrap + 6, wrap + 4 - 2 ** 26])
    t.deepEqual(await pathsOf({ 3: 49, [unrelated]: 9 }, 5, one, true), ['/q/n0000000004'])
})

test('a setData whose answer was lost gets the version that it has written, or the nearest guess', async (t) => {
  for (const [expected, given, answer] of [
    [7, -1, found({ mzxid: 50, version: 7 })],
    [6, -1, found({ mzxid: 51, version: 7 })],
    [3, 2, found({ mzxid: 51, version: 7 })],
    [-8, -1, found({ mzxid: 51, version: -7 })],
    [1, -1, found({ czxid: 51, version: 7 })],
    [1, -1, { err: -101 }],
  ] as const) {
    const operations = [
      { kind: 'setData', path: '/a', data: Buffer.of(1, 2), version: given },
    ] as const
    const [results] = await findResults(
      new ScriptedLink(() => answer) as never,
      [{ operations, stamp: { mzxid: 50, mtime: 9 } }],
      undefined,
    )
    t.like(results![0], {
      kind: 'setData',
      stat: { version: expected, mzxid: 50, mtime: 9, dataLength: 2 },
    })
  }
})

test('the reads of a recipe on a server pass their signal on, and hide only missing znodes', async (t) => {
  const { signal } = new AbortController()
  const signals: unknown[] = []
  const access = (results: object[] | Error): ServerAccess => {
    const answering = (answer: object | Error) => (_: unknown, options?: { signal: unknown }) => {
      signals.push(options?.signal)
      return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer)
    }
    const getData = answering(new ZooKeeperError('NO_NODE', ''))
    return new ServerAccess({
      patient: {
        getData,
        getChildren: answering({ children: ['alone'] }),
        multiRead: answering(results),
      },
    } as never)
  }
  const missing = { kind: 'error', code: 'NO_NODE' }
  t.is(await access([]).fetchZnode('/a', signal), undefined)
  t.deepEqual(await access([]).fetchChildren('/a', signal), ['alone'])
  t.deepEqual(await access([missing]).fetchTexts(['/a'], signal), [undefined])
  t.deepEqual(
    signals.map((each) => each === signal),
    [true, true, true],
  )
  t.deepEqual(await access([missing, { children: ['b'] }]).list(['/a', '/b']), [[], ['b']])
  t.deepEqual(await access(new ZooKeeperError('BAD_ARGUMENTS', '')).list(['/a']), [['alone']])
  await t.throwsAsync(access(new ZooKeeperError('SESSION_EXPIRED', '')).list(['/a']), {
    code: 'SESSION_EXPIRED',
  })
  t.like(await t.throwsAsync(access([{ kind: 'error', code: 'NO_AUTH' }]).list(['/a'])), {
    code: 'NO_AUTH',
    message: 'cannot read /a: NO_AUTH',
    path: '/a',
  })
  t.deepEqual(
    (['OUTCOME_UNKNOWN', 'NO_NODE'] as const).map((code) =>
      access([]).isAnswerLost(new ZooKeeperError(code, '')),
    ),
    [true, false],
  )
})

test('stats are read together only after 500 small znodes, and until a large one is met', async (t) => {
  const batches: number[] = []
  const exists = (path: string) => Promise.resolve({ dataLength: Number(path) })
  const together = (reads: Sent[]) => {
    batches.push(reads.length)
    return Promise.resolve(
      reads.map(({ path }) => ({ kind: 'getData', stat: { dataLength: Number(path) } })),
    )
  }
  const reader = new BulkStatReader({ patient: { exists, multiRead: together } } as never)
  const read = async (length: number, bytes: number): Promise<number[]> => {
    const sizes: unknown[] = []
    await Promise.all(
      Array.from({ length }, () =>
        reader.withStat(String(bytes), (stat) => sizes.push(stat?.dataLength)),
      ),
    )
    t.true(sizes.length === length && sizes.every((size) => size === bytes))
    return batches.splice(0)
  }
  t.deepEqual(
    [
      await read(498, 2048),
      await read(2, 1),
      await read(19, 1),
      await read(17, 1),
      await read(3, 2049),
      await read(3, 1),
    ],
    [[], [], [15, 2], [15], [], []],
  )
})

test('at Apache ZooKeeper, the ephemerals of a session stay below what a restart can read', (t) => {
  const clock = new VirtualClock()
  const paths: string[] = []
  const link = Object.assign(new ScriptedLink(() => ({ body: { kind: 'getEphemerals', paths } })), {
    requestBytesMax: 4300,
    optionsForSameServer: () => ({ clock, requestBytesMax: 4300 }),
  })
  // Twice the buffer, without 32 receipts of 260 bytes, leaves 280 bytes. A path takes 4 more than
  // its length.
  const ephemerals = new Ephemerals(link as never, clock, '', () => undefined)
  const create = (length: number, more: object = {}): never =>
    ({ kind: 'create', path: '/'.padEnd(length, 'x'), ephemeral: true, ...more }) as never
  const admits = (...operations: never[]): boolean => ephemerals.admit(operations) === 'now'
  t.deepEqual(
    [admits(create(276)), admits(create(277)), admits(create(277, { ephemeral: false }))],
    [true, false, true],
  )
  t.deepEqual(
    [266, 267].map((length) => admits(create(length, { sequential: true }))),
    [true, false],
  )
  ephemerals.count([create(96)])!({ err: 0 } as never)
  ephemerals.count([create(20)])!({ err: -110 } as never)
  t.deepEqual(
    [admits(create(176)), admits(create(96, { kind: 'delete' }), create(276))],
    [true, true],
  )
  t.like(ephemerals.admit([create(177)]), {
    code: 'QUOTA_EXCEEDED',
    message:
      'this session has 1 ephemerals, such as locks, and with this write their paths would take 281 bytes. The limit is 280, because Apache ZooKeeper cannot start again after the end of a larger session. ' +
      "Hold fewer at once, or use shorter names. If all servers have a greater jute.maxbuffer, give it as 'maxRequestBytes'",
  })
  // Somebody else has deleted the ephemeral, which the next listing shows.
  clock.advance(1001)
  admits(create(177))
  t.true(admits(create(276)))
})

test('a new session is refused if it begins before what the client had seen', (t) => {
  const seen = new SeenState()
  const first = { lastZxid: 20 }
  t.is(seen.admit(first, seen.zxid), undefined)
  const earlier = seen.zxid
  first.lastZxid = 31
  t.is(seen.admit({ lastZxid: 25 }, earlier), undefined)
  seen.onEnded(first)
  t.regex(seen.admit({ lastZxid: 30 }, seen.zxid)?.message ?? '', /zxid 0x1e after 0x1f/)
  t.is(seen.admit({ lastZxid: 31 }, seen.zxid), undefined)
})

test('an error number of a server becomes a code and a message', (t) => {
  const namespace = { toTreePath: String } as never
  for (const [err, code, message] of [
    [-101, 'NO_NODE', 'no znode /a'],
    [-102, 'NO_AUTH', 'no permission to read /a'],
    [-8, 'BAD_ARGUMENTS', 'the answer to getChildren2 /a is too large'],
    [-127, 'OVERLOADED', 'getChildren2 /a: the server has answered with THROTTLED_OP'],
    [-999, 'RUNTIME_INCONSISTENCY', 'getChildren2 /a: the server has answered with error -999'],
  ] as const)
    t.like(
      t.throws(() => getChildren(namespace, '/a', undefined).convert({ err } as never)),
      { code, message, path: '/a' },
    )
  for (const [body, err, code, message] of [
    [
      { kind: 'delete' },
      -1,
      'OUTCOME_UNKNOWN',
      'the outcome of the request is unknown: the server had an internal error (SYSTEM_ERROR), and its log has the cause',
    ],
    [
      { kind: 'delete' },
      -2,
      'RUNTIME_INCONSISTENCY',
      'delete: the server has answered with RUNTIME_INCONSISTENCY',
    ],
    [
      { kind: 'create', retention: 0 },
      -6,
      'UNIMPLEMENTED',
      'create: the server has answered with UNIMPLEMENTED',
    ],
    [
      { kind: 'create', retention: 1 },
      -6,
      'UNIMPLEMENTED',
      "create: Apache ZooKeeper accepts the option 'ttl' only with zookeeper.extendedTypesEnabled=true",
    ],
  ] as const)
    t.like(refusedOutcome(body as never, err, undefined, 1), { code, message })
  for (const field of ['czxid', 'mzxid', 'pzxid', 'ctime', 'mtime'])
    t.throws(() => checkNumbers({ zxid: 1, ...found({ [field]: 2n ** 53n }) } as never), {
      code: 'BAD_VALUE',
      message: 'a zxid or a time above 2^53',
    })
  t.throws(() => multiRead(namespace, 1 as never), {
    message: 'multiRead needs an array of reads, not 1',
  })
  t.throws(() => multiRead(namespace, [undefined as never]), {
    message:
      'each read of a multiRead must be built with op.getData() or op.getChildren(), not undefined',
  })
})

test('an implicit parent is a container at Apache ZooKeeper, unless it is sequential', (t) => {
  for (const [retention, sequential, isGateway, kind, flags] of [
    [IMPLICIT_PARENT, false, false, 'createContainer', 4],
    [IMPLICIT_PARENT, false, true, 'createTTL', 5],
    [IMPLICIT_PARENT, true, false, 'createTTL', 6],
    [1000, false, false, 'createTTL', 5],
  ] as const)
    t.like(
      wireOperation(
        { kind: 'create', retention, sequential } as never,
        { server: { isGateway } } as never,
      ),
      { kind, flags },
    )
})

test('connect refuses a wrong option without showing a password', async (t) => {
  const auth = "option 'auth' must be 'user:password', { scheme, auth } or an array of these, not"
  for (const [options, message] of [
    [{ resume: 1 }, "option 'resume' must be a boolean, not 1"],
    [
      { maxRequestBytes: 16_383 },
      "option 'maxRequestBytes' must be an integer from 16384 to 2147483647, not 16383",
    ],
    [{ auth: 1 }, `${auth} 1`],
    [{ auth: { password: 'pw' } }, `${auth} another object`],
    [{ auth: [null] }, `${auth} another object`],
    [{ auth: { auth: 'a:b' } }, 'the scheme of a credential must be a string, not undefined'],
    [{ auth: { scheme: 'ip', auth: 1 } }, 'the proof of a credential must be a string or bytes'],
  ] as const)
    await t.throwsAsync(connectIn({} as never, 'localhost', options as never), {
      code: 'BAD_ARGUMENTS',
      message,
    })
})
