/** The bytes of txns: their format does not change, and each txn is encoded only once. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import type { SessionRequest } from '../../../lib/core/protocol/request.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Txn, TxnBody } from '../../../lib/core/tree/txn.js'
import { entryOf } from '../../../lib/shell/wire/entry.js'
import { pack } from '../../../lib/shell/wire/pack.js'
import {
  packSnapshotTail,
  packZnodes,
  unpackSnapshotTail,
  unpackZnodes,
} from '../../../lib/shell/wire/snapshot.js'
import { decodeTxn, encodeTxn, storeTxn } from '../../../lib/shell/wire/txn.js'
import { WireError } from '../../../lib/shell/wire/wire-error.js'
import { tail, times, txn, znode } from './arbitrary.js'
import { assertEqual } from './equal.js'
import { plain } from './plain.js'
import { requestOf } from './requests.js'

const ORIGIN = { replica: 2, incarnationKey: 0xfedcba98, view: 1, number: 7 }
const SESSION = makeZxid(3, 9)

/** The bytes before the body, the same in each golden txn. */
const HEAD = '94cb4278bcfe5687b000cb432000000000000293cb42080000004800000403'

/**
 * One body of each kind, and its bytes. Users have such bytes on their disks, so a change needs a
 * new format version.
 */
const GOLDEN: readonly (readonly [TxnBody, string])[] = [
  [
    {
      kind: 'create',
      path: '/a/é',
      data: Uint8Array.of(1, 2, 255),
      owner: SESSION,
      parentCreated: 300,
    },
    '9501a52f612fc3a9c4030102ffcb4208000000480000cd012c',
  ],
  [{ kind: 'create', path: '/', data: undefined, owner: 0, parentCreated: 0 }, '9501a12fc00000'],
  [{ kind: 'delete', path: '/a' }, '9202a22f61'],
  [
    { kind: 'setData', path: '/a', data: new Uint8Array(0), version: 70_000 },
    '9403a22f61c400ce00011170',
  ],
  [
    { kind: 'multi', operations: [{ kind: 'check' }, { kind: 'delete', path: '/b' }] },
    '92059291049202a22f62',
  ],
  [{ kind: 'error', code: 'NO_NODE' }, '9406d09bc0c0'],
  [{ kind: 'error', code: 'NODE_EXISTS', index: 1, count: 2 }, '9406d0920102'],
  [{ kind: 'sync' }, '9107'],
  [
    { kind: 'createSession', timeoutMs: 10_000, origin: ORIGIN, password: undefined },
    '9408cd27109402cefedcba980107c0',
  ],
  [
    {
      kind: 'createSession',
      timeoutMs: 10_000,
      origin: ORIGIN,
      password: new Uint8Array(16).fill(7),
    },
    `9408cd27109402cefedcba980107c410${'07'.repeat(16)}`,
  ],
  [
    { kind: 'attachSession', session: SESSION, origin: ORIGIN },
    '930bcb42080000004800009402cefedcba980107',
  ],
  [
    {
      kind: 'create',
      path: '/a',
      data: undefined,
      owner: 0,
      parentCreated: 1,
      acl: [
        { perms: 31, scheme: 'digest', id: 'u:h' },
        { perms: 1, scheme: 'world', id: 'anyone' },
      ],
      retention: undefined,
    },
    '9701a22f61c00001961fa6646967657374a3753a6801a5776f726c64a6616e796f6e65c0',
  ],
  [
    {
      kind: 'create',
      path: '/a',
      data: undefined,
      owner: 0,
      parentCreated: 1,
      acl: undefined,
      retention: -1,
    },
    '9701a22f61c00001c0ff',
  ],
  [
    {
      kind: 'setAcl',
      path: '/a',
      acl: [{ perms: 2, scheme: 'ip', id: '10.0.0.0/8' }],
      aversion: 3,
    },
    '940ca22f619302a26970aa31302e302e302e302f3803',
  ],
  [
    { kind: 'closeSession', session: SESSION, paths: ['/a', '/b'] },
    '9309cb420800000048000092a22f61a22f62',
  ],
  [
    {
      kind: 'register',
      replica: 2,
      incarnation: { databaseId: 'd0', incarnation: 5, incarnationKey: 6 },
      process: { bootId: 'b', pidNamespace: 'n', pid: 1234, startTime: 5_000_000_000 },
      vote: true,
      closed: [{ kind: 'closeSession', session: SESSION, paths: [] }],
    },
    '960a0293a26430050694a162a16ecd04d2cb41f2a05f20000000c3919309cb420800000048000090',
  ],
  [
    {
      kind: 'reconfigure',
      voterIds: [1, 2, 4],
      removed: undefined,
      data: new Uint8Array([0x73, 0x65]),
    },
    '940d93010204c0c4027365',
  ],
  [{ kind: 'reconfigure', voterIds: [1], removed: 2, data: new Uint8Array(0) }, '940d910102c400'],
]

function golden(body: TxnBody): Txn {
  const origin = { session: SESSION, cxid: 4, settled: 3 }
  return { time: 1_700_000_000_123, origin, digest: 2 ** 51 + 1, body }
}

for (const [index, [body, hex]] of GOLDEN.entries()) {
  test(`the bytes of a ${body.kind} txn are the same as in the last release (${index})`, (t) => {
    t.is(Buffer.from(encodeTxn(golden(body))).toString('hex'), HEAD + hex)
    t.deepEqual(plain(decodeTxn(Buffer.from(HEAD + hex, 'hex'))), golden(body))
  })
}

test('a txn is decoded as it was encoded', (t) => {
  const random = new Random(1)
  for (let round = 0; round < 500; round++) {
    const sent = txn(random)
    assertEqual(t, plain(decodeTxn(Uint8Array.from(encodeTxn(sent)))), sent)
  }
})

test('a txn in the log is never encoded again', (t) => {
  const sent = golden({ kind: 'sync' })
  for (const stored of [storeTxn(sent), decodeTxn(encodeTxn(sent))]) {
    t.deepEqual(plain(stored), sent)
    t.is(encodeTxn(stored).buffer, encodeTxn(stored).buffer)
    t.is(encodeTxn(stored).byteOffset, encodeTxn(stored).byteOffset)
  }
})

test('a common txn with a negative count is refused like any other txn', (t) => {
  const negative = -(2 ** 40)
  for (const fields of [
    [1, negative, null, [2, '/a']],
    [1, 1, [negative, 1, 0], [2, '/a']],
    [1, 1, null, [3, '/a', null, negative]],
    [1, 1, null, [1, '/a', null, negative, 1]],
  ])
    t.throws(() => decodeTxn(pack(fields)), { instanceOf: WireError })
})

test('the cached bytes of a txn do not change with the frame from which it was decoded', (t) => {
  const frame = Uint8Array.from(encodeTxn(golden({ kind: 'delete', path: '/a' })))
  const before = Uint8Array.from(frame)
  const received = decodeTxn(frame)
  frame.fill(0)
  t.deepEqual(Uint8Array.from(encodeTxn(received)), before)
})

test('a changed copy of a txn has bytes of its own', (t) => {
  const sent = golden({ kind: 'sync' })
  encodeTxn(sent)
  t.is(decodeTxn(encodeTxn({ ...sent, digest: 1 })).digest, 1)
})

test('only the entries of txns that register a member or change the voters have a registration', (t) => {
  const incarnation = { databaseId: 'd0', incarnation: 5, incarnationKey: 6 }
  const register = golden({
    kind: 'register',
    replica: 2,
    incarnation,
    process: undefined,
    vote: false,
    closed: [],
  })
  t.deepEqual(entryOf(9, register).registration, { replica: 2, ...incarnation, vote: false })
  t.is(entryOf(9, golden({ kind: 'sync' })).registration, undefined)
  const change = { voterIds: [1, 2], removed: 3 }
  const reconfigure = golden({ kind: 'reconfigure', ...change, data: new Uint8Array(0) })
  t.deepEqual(entryOf(9, reconfigure).registration, change)
})

test('a batch of znodes and the tail of a snapshot are decoded as they were encoded', (t) => {
  const random = new Random(5)
  for (let round = 0; round < 60; round++) {
    const nodes = times(random.integer(20), () => znode(random))
    assertEqual(t, unpackZnodes(packZnodes(nodes)), nodes)
    const end = tail(random)
    assertEqual(t, unpackSnapshotTail(packSnapshotTail(end)), end)
  }
})

test('decoding invalid bytes throws a WireError', (t) => {
  for (const hex of ['', 'c0', '90', '94', '9400000000', '940100c09104', 'ff', '81a16101']) {
    t.throws(() => decodeTxn(Buffer.from(hex, 'hex')), { instanceOf: WireError }, hex)
  }
})

test('the data of znodes shares its buffers with no requests and no other copies', (t) => {
  const create = { kind: 'create', path: '/a', owner: 0, parentCreated: 1 } as const
  for (const isMulti of [false, true]) {
    const kept = times(400, () => {
      const { body } = requestOf([1, 1, 1, 0, [3, '/a', new Uint8Array(900), -1]]) as SessionRequest
      const operation = { ...create, data: 'data' in body ? body.data : undefined }
      const txn = isMulti
        ? decodeTxn(encodeTxn(golden({ kind: 'multi', operations: [operation] })))
        : storeTxn(golden(operation))
      const decoded = txn.body.kind === 'multi' ? txn.body.operations[0]! : txn.body
      return (decoded as typeof operation).data!.buffer
    })
    const bytes = [...new Set(kept)].reduce((sum, { byteLength }) => sum + byteLength, 0)
    t.true(bytes < 1.25 * 400 * 900, `${bytes} bytes`)
  }
})

test('a change of the voters is recognized in each encoding that MessagePack allows', (t) => {
  for (const head of ['940d', '94cc0d', '94d00d', 'dc00040d']) {
    const txn = decodeTxn(Buffer.from(`${HEAD}${head}9101c0c400`, 'hex'))
    t.deepEqual(entryOf(SESSION, txn).registration, { voterIds: [1], removed: undefined })
  }
})
