// The numbers of snapshots begin again before the ids of their rows outgrow a safe integer.
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { SNAPSHOT_NUMBER_MAX as MAX } from '../../../lib/core/protocol/snapshot-number.js'
import { Random } from '../../../lib/core/base/random.js'
import { SnapshotTaker } from '../../../lib/core/replica/snapshots/snapshot-taker.js'
import type { Storage } from '../../../lib/shell/storage/storage.js'
import { append, sqliteIn, tailOf, temporaryDirectory, znodes } from './support.js'

function writeSnapshot(storage: Storage, snapshot: number, rows: number): void {
  for (let row = 0; row < rows; row++)
    storage.write([{ kind: 'snapshotNodes', snapshot, nodes: znodes(row, 1) }])
  const tail = tailOf(makeZxid(1, 1), makeZxid(1, 1))
  storage.write([{ kind: 'snapshotComplete', snapshot, tail }])
}

// 0.4.0 gets above the maximum, and with snapshots of one row even above 2²¹.
for (const [first, rows] of [
  [MAX - 2, 3],
  [MAX + 5, 3],
  [2 ** 21 + 5, 1],
] as const) {
  test(`snapshots go on after number ${first}, also beside an unfinished one`, (t) => {
    const directory = temporaryDirectory(t)
    let storage = sqliteIn(directory)
    storage.open()
    storage.write([append(1, 1, 1)])
    writeSnapshot(storage, first, rows)
    for (let round = 0; round < 6; round++) {
      storage.close()
      storage = sqliteIn(directory)
      const { damage, snapshot, nextSnapshot } = storage.open()
      t.is(damage, undefined)
      t.deepEqual([...(snapshot?.nodes ?? [])].flat(), znodes(0, round < 2 ? rows : 3))
      if (round % 2 === 1) writeSnapshot(storage, nextSnapshot, 3)
      else storage.write([{ kind: 'snapshotNodes', snapshot: nextSnapshot, nodes: znodes(9, 1) }])
    }
    storage.close()
  })
}

test('the numbers above the maximum, which 0.4.0 takes after a rollback, still work', (t) => {
  const storage = sqliteIn(temporaryDirectory(t))
  storage.open()
  storage.write([append(1, 1, 1)])
  for (const snapshot of [MAX + 1, MAX + 500_000])
    t.notThrows(() => writeSnapshot(storage, snapshot, 3))
  storage.close()
})

test('a running replica numbers its snapshots from 1 again', (t) => {
  const taker = new SnapshotTaker({} as never, new Random(1), {} as never, MAX - 1, 0)
  t.deepEqual([taker.reserve(), taker.reserve(), taker.reserve()], [MAX - 1, MAX, 1])
})
