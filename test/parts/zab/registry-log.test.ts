/** Which database holds each vote after the changes in a log, and when a disk counts as behind. */
import test from 'ava'
import { DiskLag } from '../../../lib/core/zab/disk-lag.js'
import { RegistryLog } from '../../../lib/core/zab/registry-log.js'

function row(replica: number, databaseId: string, incarnation: number, incarnationKey = 1) {
  return { replica, databaseId, incarnation, incarnationKey }
}

const BASE = { asOf: 10, voters: [row(2, 'a', 5)] }

test('a registration moves a vote only if it grants it, or is a later start of its holder', (t) => {
  for (const [zxid, change, vote, voters] of [
    [11, row(2, 'a', 6), false, [row(2, 'a', 6)]],
    [10, row(2, 'a', 6), false, BASE.voters],
    [11, row(2, 'a', 4), false, BASE.voters],
    [11, row(2, 'a', 5, 9), false, BASE.voters],
    [11, row(2, 'b', 6), false, BASE.voters],
    [11, row(2, 'a', 4), true, [row(2, 'a', 4)]],
    [11, row(1, 'b', 1), true, [row(1, 'b', 1), row(2, 'a', 5)]],
  ] as const) {
    const log = new RegistryLog(BASE)
    log.add(zxid, { ...change, vote })
    t.deepEqual([log.snapshot(9), log.snapshot(11)], [BASE, { asOf: 11, voters }])
    t.is(log.grantedAt(change.replica), vote ? 11 : 10)
  }
})

test('an old copy of a database is told the newer incarnation, and another database is not', (t) => {
  const log = new RegistryLog(BASE)
  const newest = { databaseId: 'a', incarnation: 5, incarnationKey: 1 }
  for (const [own, matches, newer] of [
    [row(2, 'a', 5), true, undefined],
    [row(2, 'a', 6, 9), true, undefined],
    [row(2, 'a', 5, 9), false, newest],
    [row(2, 'a', 4), false, newest],
    [row(2, 'b', 4), false, undefined],
    [row(3, 'a', 5), false, undefined],
  ] as const)
    t.deepEqual([log.matches(own.replica, own), log.newerThan(own.replica, own)], [matches, newer])
})

test('a truncated change of the voters is undone, and a folded one stays', (t) => {
  const log = new RegistryLog(BASE)
  const state = () => [log.voterIds, log.has(2), log.changedAt, log.isChangedAfter(11)]
  log.add(11, { voterIds: [1, 2], removed: undefined })
  log.add(12, { voterIds: [1], removed: 2 })
  t.deepEqual(state(), [[1], false, 12, true])
  log.truncate(11)
  t.deepEqual(state(), [[1, 2], true, 11, false])
  log.fold(11)
  log.truncate(0)
  t.deepEqual(state(), [[1, 2], true, 0, false])
  log.add(12, { voterIds: [1], removed: 2 })
  log.replace({ ...BASE, asOf: 12 })
  t.deepEqual(state(), [undefined, true, 0, false])
})

test('a disk counts as behind after two late writes in a row, if that does harm', (t) => {
  const lag = new DiskLag()
  for (const [durableZxid, logBytes, wasInBackground, hasBlocked, isBehind] of [
    [4, 0, true, true, false],
    [4, 0, false, true, false],
    [4, 0, true, true, true],
    [4, 96 * 2 ** 20, true, false, false],
    [4, 96 * 2 ** 20 + 1, true, false, true],
    [5, 0, true, true, false],
    [4, 0, true, true, false],
  ] as const) {
    const history = { committed: 5, durableZxid, logBytes } as never
    t.is(lag.record(history, wasInBackground, hasBlocked), isBehind)
  }
})
