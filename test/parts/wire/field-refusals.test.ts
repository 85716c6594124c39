/** The range of each kind of field, and the messages for values and bytes outside it. */
import test from 'ava'
import * as field from '../../../lib/shell/wire/field.js'
import { voterIdsOf } from '../../../lib/shell/wire/identity.js'
import { pack } from '../../../lib/shell/wire/pack.js'
import { Reader } from '../../../lib/shell/wire/reader.js'
import { endOfValue } from '../../../lib/shell/wire/shape.js'
import { viewOf } from '../../../lib/shell/wire/slab.js'

type Row = [read: (value: unknown) => unknown, good: unknown[], bad: unknown[], expected: string]

const RANGES: Row[] = [
  [field.booleanOf, [false, true], [0, null], 'a boolean'],
  [field.countOf, [0, 2 ** 53 - 1], [-1, 0.5, 2 ** 53, '1'], 'a non-negative integer'],
  [field.uint32Of, [2 ** 32 - 1], [2 ** 32], 'a uint32'],
  [field.int32Of, [-(2 ** 31), 2 ** 31 - 1], [-(2 ** 31) - 1, 2 ** 31, 0.5], 'an int32'],
  [field.finiteOf, [-0.5], [Infinity, NaN, '1'], 'a finite number'],
  [field.txnZxidOf, [1, 2 ** 32 + 1], [0, 2 ** 32], 'a zxid whose counter is above 0'],
  [field.epochOf, [2 ** 21 - 1], [2 ** 21], 'an epoch below 2097152'],
  [field.digestOf, [2 ** 52 - 1], [2 ** 52], 'a state digest below 2^52'],
  [
    field.retentionOf,
    [-1, 0, 1, 2 ** 40 - 1],
    [-2, 0.5, 2 ** 40, '1'],
    'a TTL in ms, 0 (no TTL) or -1 (container)',
  ],
  [field.nameOf, [''], [1], 'a string'],
  [field.bytesOf, [new Uint8Array(0)], ['', new Uint16Array(1)], 'bytes'],
  [field.txnErrorCodeOf, [], [0, -4], 'a known error number in a failed txn'],
  [field.aclOf, [], [[]], 'an ACL with at least one entry'],
  [field.askedAclOf, [[]], [1], 'an ACL'],
  [field.codeOf, [], [1], 'a list of fields'],
  [(value) => field.fieldsOf(value, 1), [[1]], ['a'], 'a list of fields'],
  [(value) => field.listOf(value, 1, Number), [[1]], ['a'], 'a list'],
  [(value) => field.wordOf([0, 1], value), [0, 1], [2], 'an enum index below 2'],
  [voterIdsOf, [[1, 2]], [[], [0], [1, 1], [1, 3, 2]], 'ascending ids of voters'],
]

test('each field takes the ends of its range, and names what it has found beyond them', (t) => {
  for (const [read, good, bad, expected] of RANGES) {
    for (const value of good) t.deepEqual(read(value), value)
    for (const value of bad) {
      const found = typeof value === 'number' ? value : value === null ? 'nil' : typeof value
      const message = `expected ${expected}, found ${found}`
      t.throws(() => read(value), { name: 'WireError', message })
    }
  }
})

test('each field with a length takes its limit, and refuses one more', (t) => {
  const text = (length: number) => 'x'.repeat(length)
  const bytes = (length: number) => new Uint8Array(length)
  const list = (length: number) => Array.from({ length }, (_, index) => (index % 3 ? 'x' : 1))
  const readData = (value: unknown) => {
    const packed = pack(field.bytesOf(value))
    return new Reader(packed, 0, packed.length).data(viewOf)
  }
  const rows: [Row[0], (length: number) => unknown, limit: number, expected: string][] = [
    [field.pathOf, text, 4106, 'a string of at most 4106 UTF-16 units, found 4107'],
    [field.nameOf, text, 256, 'a string of at most 256 UTF-16 units, found 257'],
    [field.textOf, text, 65_536, 'a string of at most 65536 UTF-16 units, found 65537'],
    [field.passwordOf, bytes, 16, 'a session password of 16 bytes, found 17'],
    [readData, bytes, 4_194_304, 'at most 4194304 bytes, found 4194305'],
    [(value) => field.fieldsOf(value, 2), list, 2, '2 fields, found 3'],
    [(value) => field.listOf(value, 2, String), list, 2, 'a list of at most 2 items, found 3'],
    [
      field.aclOf,
      (entries) => list(3 * entries),
      128,
      'an ACL of at most 128 entries with 3 fields each, found 387 fields',
    ],
  ]
  for (const [read, make, limit, expected] of rows) {
    t.notThrows(() => read(make(limit)))
    t.throws(() => read(make(limit + 1)), { name: 'WireError', message: `expected ${expected}` })
  }
})

test('bytes that are no whole value of the format are refused with the reason', (t) => {
  const foreign = (hex: string) =>
    [hex, `the MessagePack type 0x${hex} is not part of the format that Vivarium uses`] as const
  t.is(endOfValue(Buffer.from(`${'91'.repeat(16)}00`, 'hex'), 0), 17)
  for (const [hex, message] of [
    ['', 'a MessagePack value is incomplete'],
    ['a261', 'a MessagePack value is incomplete'],
    ['9200', 'a MessagePack array is incomplete'],
    ['c500', 'the length field of a MessagePack value is incomplete'],
    [`${'91'.repeat(17)}00`, 'MessagePack arrays are nested too deeply'],
    ...['80', '8f', 'c1', 'c7', 'c8', 'c9', 'cf', 'd3', 'd4', 'de'].map(foreign),
  ])
    t.throws(() => endOfValue(Buffer.from(hex, 'hex'), 0), { name: 'WireError', message })
})
