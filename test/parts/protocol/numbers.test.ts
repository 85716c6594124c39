/** The rules for zxids, sequence numbers, snapshot numbers and stats, at their boundaries. */
import test from 'ava'
import { IMPLICIT_PARENT, isStillImplicitParent } from '../../../lib/core/protocol/retention.js'
import { nextNumberOf, unwrapNumber } from '../../../lib/core/protocol/sequence.js'
import { isLaterSnapshot, snapshotAfter } from '../../../lib/core/protocol/snapshot-number.js'
import { isSameData, isSameZnode } from '../../../lib/core/protocol/stat.js'
import { follows, isToken, makeZxid } from '../../../lib/core/protocol/zxid.js'

test('a log goes on with the next counter or a new epoch, and may begin anywhere in an epoch of the clock', (t) => {
  const late = 2 ** 16
  for (const [last, next, expected] of [
    [makeZxid(1, 5), makeZxid(1, 6), true],
    [makeZxid(1, 5), makeZxid(1, 7), false],
    [makeZxid(1, 5), makeZxid(3, 1), true],
    [makeZxid(3, 5), makeZxid(1, 1), false],
    [makeZxid(1, 5), makeZxid(late, 2), false],
    [0, makeZxid(late - 1, 2), false],
    [0, makeZxid(late, 2), true],
    [0, makeZxid(late, 0), false],
  ] as const)
    t.is(follows(last, next), expected, `${last} ${next}`)
})

test('a token is an integer that leaves 65,536 epochs', (t) => {
  const end = makeZxid(2 ** 21 - 2 ** 16, 0)
  t.deepEqual([0, end - 1, end, -1, 0.5, '1'].filter(isToken), [0, end - 1])
})

test('a sequence number is restored from the 32 bits of a stat, and is never negative', (t) => {
  const wrap = 2 ** 31
  t.is(nextNumberOf({ cversion: 7, numChildren: 3 }), 5)
  t.is(nextNumberOf({ cversion: -4, numChildren: 2 }), wrap - 1)
  for (const [number, near, expected] of [
    [0, 5, 0],
    [5, wrap - 5, wrap + 5],
    [wrap - 5, 3 * wrap + 5, 3 * wrap - 5],
    [wrap - 5, 5, wrap - 5],
  ] as const)
    t.is(unwrapNumber(number, near), expected)
})

test('snapshot numbers wrap around to 1, and the nearer direction tells which is later', (t) => {
  const [last, half] = [2 ** 20, 2 ** 19]
  t.deepEqual([last - 1, last, last + 1].map(snapshotAfter), [last, 1, 1])
  for (const [number, earlier, expected] of [
    [0, 0, false],
    [last, 0, true],
    [5, 5, false],
    [half, 1, true],
    [half + 1, 1, false],
    [1, half + 1, false],
    [1, half + 2, true],
  ] as const)
    t.is(isLaterSnapshot(number, earlier), expected, `${number} ${earlier}`)
})

test('the identity of a znode, of its data and of an implicit parent each depend on their own fields', (t) => {
  const stat = { czxid: 1, ctime: 2, mzxid: 1, mtime: 2, version: 0, aversion: 0 }
  const decisive = (holds: (changed: never) => boolean): string[] =>
    Object.keys(stat).filter((key) => !holds({ ...stat, [key]: 9 } as never))
  t.deepEqual(
    decisive((changed) => isSameZnode(stat as never, changed)),
    ['czxid', 'ctime'],
  )
  t.deepEqual(
    decisive((changed) => isSameData(stat as never, changed)),
    ['mzxid', 'mtime'],
  )
  const isImplicit = (changed: never) => isStillImplicitParent(IMPLICIT_PARENT, changed)
  t.deepEqual(decisive(isImplicit), ['czxid', 'mzxid', 'version', 'aversion'])
  t.false(isStillImplicitParent(IMPLICIT_PARENT - 1, stat))
})
