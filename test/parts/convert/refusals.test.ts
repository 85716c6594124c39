// The code and the whole reason with which the conversion refuses each kind of wrong file.
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { readLog } from '../../../lib/app/convert/log-file.js'
import { decodeTxn } from '../../../lib/app/convert/logged-txn.js'
import { recordsOf } from '../../../lib/app/convert/records.js'
import { unpackSnappy } from '../../../lib/app/convert/snappy.js'
import { parseSnapshot, readSnapshot } from '../../../lib/app/convert/snapshot-file.js'
import { recoverTree } from '../../../lib/app/convert/zookeeper-directory.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'
import { bytesOf, creation, emptyTree, logOf, sealed, snapshotOf, txnOf } from './files.js'

const EMPTY = snapshotOf(emptyTree().znodes)
const OTHER_FILES = 'check that all logs are there, or use the files of another server'

// Windows would fill the file.
onUnix('a snapshot of 2 GiB is refused as too large, not as damaged', (t) => {
  const path = join(temporaryDirectory(t), 'snapshot.0')
  writeFileSync(path, '')
  truncateSync(path, 2 ** 31)
  t.throws(() => readSnapshot(path), {
    code: 'STORAGE',
    message: `${path} has 2147483648 bytes; the limit is 2147483647`,
  })
})

test('a wrong snapshot or txn is refused with its fault', (t) => {
  const [root, ...others] = emptyTree().znodes
  for (const [bytes, message] of [
    [Buffer.from('ZKLG'), 'it does not begin like a snapshot of ZooKeeper'],
    [Buffer.of(0x1f, 0x8b, 0, 0), /^it cannot be unpacked: \w/],
    [snapshotOf(others), 'its root is not its first znode'],
    [snapshotOf([root!, root!]), 'its root is not its first znode'],
    [Buffer.concat([EMPTY.subarray(0, -1), Buffer.from('x')]), 'its checksum is wrong'],
    [
      snapshotOf([['/', { ...root![1], mtime: (2n ** 53n) as never }]]),
      'the time 0x20000000000000 is too great: it must have at most 53 bits',
    ],
  ] as const)
    t.throws(() => parseSnapshot(bytes), { code: 'BAD_VALUE', message })
  const txn = (type: number, ttlMs: number) => () =>
    decodeTxn(
      bytesOf((to) => [
        to.long(1),
        to.int(1),
        to.long(1),
        to.long(1),
        to.int(type),
        to.ustring('/a'),
        to.buffer(undefined),
        to.int(0),
        to.int(1),
        to.long(ttlMs),
      ]),
    )
  t.throws(txn(99, 1), { message: 'it has a txn of the unknown type 99' })
  for (const ms of [0, 2 ** 40])
    t.throws(txn(21, ms), { message: `it has a txn with a time to live of ${ms} ms` })
  for (const ms of [1, 2 ** 40 - 1]) t.notThrows(txn(21, ms))
})

test('the trailer of a snapshot gives its end, and a digest only for that end', (t) => {
  const tree = emptyTree()
  tree.replay(txnOf(5, creation('/a')))
  const read = (zxid: number, version: number, last?: number): unknown[] => {
    const first = sealed(
      Buffer.concat([
        snapshotOf(tree.znodes),
        bytesOf((to) => [to.long(zxid), to.int(version), to.long(77)]),
      ]),
    )
    const { end, digest } = parseSnapshot(
      last === undefined ? first : sealed(Buffer.concat([first, bytesOf((to) => to.long(last))])),
    )
    return [end, digest]
  }
  t.deepEqual(
    [read(4, 2), read(5, 2), read(6, 1), read(6, 2, 6), read(6, 2, 7), read(6, 2, 2 ** 32)],
    [
      [5, undefined],
      [5, 77],
      [6, undefined],
      [6, 77],
      [7, undefined],
      [6, 77],
    ],
  )
})

test('a damaged log is refused with the place, and a torn one only loses its last txn', (t) => {
  const path = join(temporaryDirectory(t), 'log.1')
  const log = logOf([txnOf(1, creation('/a'))])
  const read = (bytes: Buffer): string => {
    writeFileSync(path, bytes)
    let torn = ''
    const txns = [...readLog(path, () => (torn = ' and a torn one'))]
    return `${txns.length}${torn}`
  }
  const changed = (at: number, value: number): Buffer => Buffer.from(log).fill(value, at, at + 1)
  t.deepEqual([log, log.subarray(0, 4), log.subarray(0, 24), log.subarray(0, -1)].map(read), [
    '1',
    '0',
    '0 and a torn one',
    '0 and a torn one',
  ])
  for (const [bytes, reason] of [
    [changed(0, 1), 'it does not begin like a log of ZooKeeper'],
    [
      changed(24, 4),
      `the txn at byte 16 has ${2 ** 26 + log.length - 29} bytes; the limit is 67108864`,
    ],
    [changed(25, 1), 'the checksum of the txn at byte 16 is wrong'],
    [changed(30, 99), 'the checksum of the txn at byte 16 is wrong'],
    [changed(log.length - 1, 1), 'the checksum of the txn at byte 16 is wrong'],
  ] as const)
    t.throws(() => read(bytes), { code: 'DAMAGED', message: `${path} is damaged: ${reason}` })
})

test('a directory that lacks a file is refused with what to give instead', (t) => {
  const dir = temporaryDirectory(t)
  const warnings: string[] = []
  const recover = (): unknown => recoverTree({ dir }, (text) => warnings.push(text))
  t.throws(recover, {
    code: 'STORAGE',
    message: `${dir} has no snapshot of ZooKeeper: expected the dataDir of its zoo.cfg, with files such as version-2/snapshot.0`,
  })
  writeFileSync(join(dir, 'snapshot.0'), EMPTY)
  t.throws(recover, {
    code: 'STORAGE',
    message: `${dir} has no log of ZooKeeper, so the writes after the snapshot would be lost: give the dataLogDir of its zoo.cfg with --log-dir, or add --without-logs if there are none`,
  })
  writeFileSync(join(dir, 'log.1'), logOf([txnOf(1), txnOf(3)]))
  t.throws(recover, {
    code: 'DAMAGED',
    message: `${join(dir, 'log.1')} has the txn 0x3, but the one before it is 0x1: ${OTHER_FILES}`,
  })
  writeFileSync(join(dir, 'log.1'), logOf([txnOf(1), txnOf(2)]).subarray(0, -1))
  writeFileSync(join(dir, 'snapshot.2'), 'nonsense')
  t.throws(recover, {
    code: 'DAMAGED',
    message: `the logs in ${dir} end at 0x1, but a snapshot shows txns up to 0x2: ${OTHER_FILES}`,
  })
  t.deepEqual(warnings, [
    `${join(dir, 'snapshot.2')} is damaged: it does not begin like a snapshot of ZooKeeper; an older snapshot is tried`,
    `${join(dir, 'log.1')} ends with an incomplete txn, which is left out`,
  ])
})

test('znodes that cannot be converted are named, ten at most', (t) => {
  const warnings: string[] = []
  const convert =
    (more: object, ...paths: string[]) =>
    (): unknown => {
      const tree = emptyTree()
      for (const path of paths) tree.put(path, { ...tree.znodes.get('/')!, ...more })
      return recordsOf(tree, 1, (text) => warnings.push(text))
    }
  const acl = (length: number, id: string): object => ({
    acl: Array.from({ length }, () => ({ perms: 1, scheme: 'own', id })),
  })
  for (const [more, reason] of [
    [{ data: { length: 4_194_305 } }, 'its data has 4194305 bytes, and the limit is 4194304'],
    [acl(129, 'i'), 'its ACL has 129 entries, and the limit is 128'],
    [acl(1, 'i'.repeat(257)), 'an id in its ACL has 257 characters, and the limit is 256'],
    [acl(1, '\ufeffi'), 'an id in its ACL begins with a byte order mark'],
  ] as const)
    t.throws(convert(more, '/a'), {
      code: 'STORAGE',
      message: `vivarium cannot hold these znodes: /a: ${reason}. Change them in ZooKeeper, then convert again`,
    })
  convert({ data: { length: 4_194_304 }, ...acl(128, 'i'.repeat(256)) }, '/a')()
  t.deepEqual(warnings, [
    'some ACL entries are kept, but will match no client: /a has the scheme own',
  ])
  const unfit = (list: string): object => ({
    code: 'DAMAGED',
    message: `the snapshot and the logs do not fit together: ${list}. Use the files of another server`,
  })
  const ten = Array.from({ length: 10 }, (_, index) => `/a/${index}`)
  const named = ten.map((path) => `${path} has no parent`).join('; ')
  t.throws(convert({}, ...ten), unfit(named))
  t.throws(convert({}, ...ten, '/a/b'), unfit(`${named}; and 1 more`))
  t.throws(
    convert({ acl: undefined }, '/\n'.padEnd(201, 'x')),
    unfit(`the ACL of ${'/?'.padEnd(200, 'x')}… is missing`),
  )
})

test('a Snappy block must fill its size exactly, from bytes that it has', (t) => {
  const unpack = (block: number[], bytesMax = 9): string =>
    unpackSnappy(
      Buffer.concat([Buffer.alloc(16), bytesOf((to) => to.buffer(Buffer.from(block)))]),
      bytesMax,
    ).toString()
  const ab = [4, 0x61, 0x62]
  t.deepEqual(
    [
      [6, ...ab, 1, 2],
      [3, ...ab, 2, 1, 0],
      [3, ...ab, 3, 2, 0, 0, 0],
      [1, 240, 0, 0x61],
    ].map((block) => unpack(block)),
    ['ababab', 'abb', 'aba', 'a'],
  )
  for (const block of [
    [],
    [1, ...ab],
    [3, ...ab],
    [2, 4, 0x61],
    [6, ...ab, 1, 0],
    [6, ...ab, 1, 3],
    [5, ...ab, 1, 2],
    [6, ...ab, 1],
    [23],
    [5, 0xfc, 0xfa, 0xff, 0xff, 0xff],
    [128, 128, 128, 128, 128, 0],
  ])
    t.throws(() => unpack(block), { message: 'a block of its Snappy compression is invalid' })
  t.is(unpack([2, ...ab], 2), 'ab')
  t.throws(() => unpack([2, ...ab], 1), { message: 'it unpacks to more than 1 bytes' })
})
